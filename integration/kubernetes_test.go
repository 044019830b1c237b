//go:build linux

package integration_test

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"go.yaml.in/yaml/v3"

	"github.com/redquorum/go-redlock/internal/testkit/manual"
	"github.com/redquorum/go-redlock/internal/testkit/servers"
	"github.com/redquorum/go-redlock/redlock"
)

// A podTemplate has the fields that the tests look at.
type podTemplate struct {
	Spec struct {
		Security struct {
			NonRoot bool                  `yaml:"runAsNonRoot"`
			User    int                   `yaml:"runAsUser"`
			Seccomp struct{ Type string } `yaml:"seccompProfile"`
		} `yaml:"securityContext"`
		Containers []container
	}
}

type container struct {
	Command  []string
	Env      []podVariable
	Security struct {
		Escalation   *bool `yaml:"allowPrivilegeEscalation"`
		Capabilities struct{ Drop []string }
	} `yaml:"securityContext"`
	Probe struct {
		Exec    struct{ Command []string }
		Delay   int `yaml:"initialDelaySeconds"`
		Timeout int `yaml:"timeoutSeconds"`
	} `yaml:"readinessProbe"`
}

type podVariable struct {
	Name, Value string
	From        struct {
		Secret struct{ Name, Key string } `yaml:"secretKeyRef"`
	} `yaml:"valueFrom"`
}

func decode[T any](t *testing.T, text string) (value T) {
	t.Helper()
	require.NoError(t, yaml.Unmarshal([]byte(text), &value))
	return value
}

func manifest(t *testing.T) string {
	t.Helper()
	text, err := os.ReadFile("../deploy/kubernetes.yaml")
	require.NoError(t, err)
	return string(text)
}

// A workload is a StatefulSet or a Job.
type workload struct {
	Spec struct{ Template podTemplate }
}

// serverPod returns the template of the StatefulSet, which is the manifest's last object.
func serverPod(t *testing.T) podTemplate {
	t.Helper()
	_, last, _ := strings.CutLast(manifest(t), "\n---\n")
	return decode[workload](t, last).Spec.Template
}

func jobPod(t *testing.T) podTemplate {
	t.Helper()
	type cronJob struct {
		Spec struct {
			Job workload `yaml:"jobTemplate"`
		}
	}
	return decode[cronJob](t, manual.CronJob.Text(t)).Spec.Job.Spec.Template
}

func TestThePodsHaveWhatThePodSecurityLevelRestrictedDemands(t *testing.T) {
	for name, pod := range map[string]podTemplate{"a server": serverPod(t), "the job": jobPod(t)} {
		assert.True(t, pod.Spec.Security.NonRoot, name)
		assert.Positive(t, pod.Spec.Security.User, name)
		assert.Equal(t, "RuntimeDefault", pod.Spec.Security.Seccomp.Type, name)

		require.Len(t, pod.Spec.Containers, 1, name)
		assert.Equal(t, new(false), pod.Spec.Containers[0].Security.Escalation, name)
		assert.Equal(t, []string{"ALL"}, pod.Spec.Containers[0].Security.Capabilities.Drop, name)
	}
}

// The other tests run only what the page has for clients.
func TestTheManifestsHeaderAndTheCronJobAgreeWithThePage(t *testing.T) {
	header := regexp.MustCompile(`(?m)^#   `).ReplaceAllString(manifest(t), "")
	assert.Contains(t, header, manual.CreatingTheSecrets.Text(t))
	assert.Equal(t, decode[container](t, manual.VariablesOfAPod.Text(t)).Env, jobPod(t).Spec.Containers[0].Env)
}

func TestAPodIsReadyOnlyAfterThePauseTheDNSCacheAndATTL(t *testing.T) {
	const pause, dnsCache = redlock.DefaultTTL * 5 / 4, 30 * time.Second
	delay := time.Duration(serverPod(t).Spec.Containers[0].Probe.Delay) * time.Second
	assert.GreaterOrEqual(t, delay, pause+dnsCache+redlock.DefaultTTL)
}

// A kubernetes stands in for a cluster. Its pods are processes, and testdata/kubectl keeps its Secrets in folders.
type kubernetes struct {
	*fleet
	pods []*servers.Server
}

// newKubernetes runs the page's first command, and gives the shells the variables of a client.
func newKubernetes(t *testing.T) *kubernetes {
	t.Helper()
	if _, err := exec.LookPath("openssl"); err != nil {
		servers.SkipUnlessStrict(t, "openssl is not here")
	}

	testdata, err := filepath.Abs("testdata")
	require.NoError(t, err)
	k := &kubernetes{fleet: &fleet{recipe: readRecipe(t, manual.QuorumRecipe)}}
	k.local = strings.NewReplacer()
	k.blocks["sh"][0] = fmt.Sprintf("kubectl() { cluster='%s' bash '%s/kubectl' \"$@\"; }\n", k.dir, testdata)
	k.operate("cd '" + testdata + "/../../deploy'\n" + manual.CreatingTheSecrets.Text(t))

	for range 3 {
		pod, err := k.lab.ServerFrom(filepath.Join(k.dir, "redlock", "redis.conf"))
		require.NoError(t, err)
		k.pods = append(k.pods, pod)
	}
	k.local = strings.NewReplacer("redlock-0.redlock:6379", k.pods[0].Addr(), "redlock-1.redlock:6379", k.pods[1].Addr(), "redlock-2.redlock:6379", k.pods[2].Addr())

	for _, v := range decode[container](t, manual.VariablesOfAPod.Text(t)).Env {
		if secret := v.From.Secret; secret.Name != "" {
			v.Value = k.file(secret.Name, secret.Key)
		}
		k.blocks["sh"][0] += "export " + v.Name + "='" + v.Value + "'\n"
	}
	return k
}

func (k *kubernetes) file(path ...string) string {
	text, err := os.ReadFile(filepath.Join(k.dir, filepath.Join(path...)))
	require.NoError(k.t, err)
	return string(text)
}

func TestEachKubernetesGetsAPasswordOfItsOwnAndKeepsItWhenItsSecretChanges(t *testing.T) {
	t.Parallel()
	k, other := newKubernetes(t), newKubernetes(t)
	password := k.file("redlock-clients", "password")
	assert.Regexp(t, `^[0-9a-f]{48}$`, password)
	assert.NotEqual(t, password, other.file("redlock-clients", "password"))

	before := k.file("redlock", "redis.conf")
	steps := manual.ChangingTheSecret.Blocks(t)["sh"]
	k.operate(steps[0] + "echo timeout 0 >>redis.conf\n" + steps[1])
	assert.Equal(t, before+"timeout 0\n", k.file("redlock", "redis.conf"))

	k.operate("password=NEW\n" + steps[2])
	assert.Equal(t, "NEW", k.file("redlock-clients", "password"), "a line break would be part of the password")
}

func TestTheProbePassesWithoutThePasswordAndFailsForAHungServer(t *testing.T) {
	t.Parallel()
	pod := newKubernetes(t).pods[0]
	probe := serverPod(t).Spec.Containers[0].Probe
	require.NotEmpty(t, probe.Exec.Command)
	run := func() error {
		ctx, cancel := context.WithTimeout(t.Context(), time.Duration(probe.Timeout)*time.Second)
		defer cancel()
		args := append([]string{"-u", "redis://" + pod.Addr()}, probe.Exec.Command[1:]...)
		return exec.CommandContext(ctx, probe.Exec.Command[0], args...).Run()
	}

	require.NoError(t, run())
	require.NoError(t, pod.Freeze())
	require.Error(t, run())
}

func TestARolloutStopsWhenClientsCannotUseAPod(t *testing.T) {
	t.Parallel()
	k := newKubernetes(t)
	k.operate(manual.AwaitingThePause.Text(t))
	rollOut := manual.RollingOutOnePod.Text(t)

	k.operate(rollOut)
	require.Equal(t, 1, strings.Count(k.file("calls"), "delete pod"))

	k.order(k.pods[2], "CONFIG SET requirepass mistaken")
	out, err := k.shell(rollOut)
	require.Error(t, err, out)
	assert.Equal(t, 1, strings.Count(k.file("calls"), "delete pod"))
}

func TestAServiceOnKubernetesStartsAfterAnOutageWithoutARestart(t *testing.T) {
	t.Parallel()
	k := newKubernetes(t)
	for _, pod := range k.pods[:2] {
		require.NoError(t, pod.Kill())
	}

	command := strings.Join(decode[container](t, manual.CommandOfAService.Text(t)).Command, " ")
	service := startWorker(t, k.command("exec "+strings.Replace(command, "billing-worker", "echo serving", 1)))
	time.Sleep(redlock.DefaultOutageTolerance + 2*time.Second)
	require.NoError(t, k.pods[0].Restart())

	service.expect("serving")
	service.finish()
}
