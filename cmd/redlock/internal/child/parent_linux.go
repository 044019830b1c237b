package child

import "syscall"

// dieWithParent lets the kernel kill the command when this process ends
// without having done so. It does not kill what the command has started, nor a
// command that changes its user on execution.
func dieWithParent(attr *syscall.SysProcAttr) { attr.Pdeathsig = syscall.SIGKILL }

// canAdopt says whether adoptOrphans works.
const canAdopt = true

// adoptOrphans lets this process reap what the command leaves behind. In a container, process 1 may not do so, and
// zombies would seem to run for ever.
func adoptOrphans() {
	const setChildSubreaper = 36 // PR_SET_CHILD_SUBREAPER
	_, _, _ = syscall.RawSyscall(syscall.SYS_PRCTL, setChildSubreaper, 1, 0)
}

// stopSelf returns when this process has been stopped and continued. The signal goes to the calling
// thread, which could otherwise run on for a moment. SIGTSTP would not do, because Go cannot give a signal
// that it has caught its usual effect again.
func stopSelf() { _ = syscall.Tgkill(syscall.Getpid(), syscall.Gettid(), syscall.SIGSTOP) }
