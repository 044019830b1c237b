//go:build unix

package integration_test

import (
	"context"
	"fmt"
	"os/exec"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/chromedp/chromedp"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/redquorum/go-redlock/integration/nodes"
	"github.com/redquorum/go-redlock/internal/testkit/servers"
)

// browser returns the context of a tab.
func browser(t *testing.T) context.Context {
	t.Helper()
	options := append(chromedp.DefaultExecAllocatorOptions[:], chromedp.NoSandbox) // root has none
	for _, name := range []string{"chromium", "chromium-browser", "google-chrome"} {
		path, err := exec.LookPath(name)
		if err != nil {
			continue
		}
		ctx, cancel := chromedp.NewExecAllocator(t.Context(), append(options, chromedp.ExecPath(path))...)
		t.Cleanup(cancel)
		ctx, cancel = context.WithTimeout(ctx, 10*time.Minute) // on a busy machine; usually it takes seconds
		t.Cleanup(cancel)
		ctx, cancel = chromedp.NewContext(ctx)
		t.Cleanup(cancel)
		return ctx
	}
	servers.SkipUnlessStrict(t, "no chromium here")
	return nil
}

// row is the XPath of a row of a table of the page that has these cells.
func row(table string, cells ...string) string {
	path := fmt.Sprintf("//tbody[@id='%s']/tr", table)
	for _, cell := range cells {
		path += fmt.Sprintf("[td='%s']", cell)
	}
	return path
}

func TestThePageOfTheExporterFollowsALock(t *testing.T) {
	t.Parallel()
	tab := browser(t)
	c := nodes.Start(t, 5)
	exporter := startRunning(t, redlockCommand(t, c, "exporter", "--listen", "127.0.0.1:0"))
	url := exporter.line()
	hold := func(name, owner, ttl string) *running {
		return startRunning(t, redlockCommand(t, c, "run", "--ttl", ttl, "--owner", owner, name, "--", "sh", "-c", "echo held; exec sleep 1000"))
	}
	const markup = "report <b>2026</b>"
	assert.Equal(t, "held", hold(markup, "web2:977", "1m").line())
	first := hold("deploy", "ann", "1m")
	assert.Equal(t, "held", first.line())
	require.NoError(t, chromedp.Do(tab,
		chromedp.EmulateViewport(1160, 660),
		chromedp.Navigate(url),
		chromedp.WaitVisible(row("locks", "deploy", "ann")),
		chromedp.WaitVisible(row("locks", markup)),
		chromedp.WaitNotPresent(chromedp.CSS("b")),
	))

	second := hold("deploy", "bob", "10s")
	require.NoError(t, chromedp.Do(tab, chromedp.WaitVisible(row("locks", "deploy", "ann", "1")))) // it waits
	require.NoError(t, first.cmd.Process.Signal(syscall.SIGTERM))
	assert.Equal(t, "held", second.line())
	require.NoError(t, chromedp.Do(tab, chromedp.WaitVisible(row("locks", "deploy", "bob"))))

	require.NoError(t, second.cmd.Process.Kill())
	require.NoError(t, chromedp.Do(tab,
		chromedp.WaitVisible(row("events", "expired", "deploy", "bob")),
		chromedp.WaitNotPresent(row("locks", "deploy")),
	))

	require.NoError(t, chromedp.Do(tab,
		chromedp.SendKeys(chromedp.CSS("input"), "nobody"),
		chromedp.WaitNotPresent(row("locks", markup)),
	))
	require.NoError(t, exporter.cmd.Process.Signal(syscall.SIGTERM))
	assert.Empty(t, exporter.line())
	_ = exporter.cmd.Wait() // the state says more
	assert.Equal(t, 0, exporter.cmd.ProcessState.ExitCode(), exporter.errs.String())
}

func TestThePageOfTheExporterStaysReadable(t *testing.T) {
	t.Parallel()
	tab := browser(t)
	c := nodes.Start(t, 1)
	url := startRunning(t, redlockCommand(t, c, "exporter", "--listen", "127.0.0.1:0")).line()
	name := strings.Repeat("long", 150)
	assert.Equal(t, "held", startRunning(t, redlockCommand(t, c, "run", name, "--", "sh", "-c", "echo held; exec sleep 1000")).line())
	require.NoError(t, chromedp.Do(tab,
		chromedp.EmulateViewport(1160, 660),
		chromedp.Navigate(url),
		chromedp.WaitVisible(row("locks", name)),
		chromedp.WaitVisible(row("findings", "persistence")),
	))
	measure := func(script string) float64 {
		value, err := chromedp.Run(tab, chromedp.Evaluate[float64](script))
		require.NoError(t, err)
		return value
	}
	const lineHeight = 22
	assert.Less(t, measure(`document.querySelector('#locks tr').offsetHeight`), 3.0*lineHeight)
	assert.Negative(t, measure(`document.querySelector('#findings').getBoundingClientRect().top - document.querySelector('main').offsetTop`))

	// The script returns the most lines that one host of a long URL is spread over.
	assert.InDelta(t, 1, measure(`{
		const hosts = Array.from({length: 9}, (_, i) => '10.0.0.' + i + ':26379')
		fill('nodes', [['ok', 'redis+sentinel://' + hosts + '/locks', 'up']])
		const texts = document.createTreeWalker(document.querySelector('#nodes td'), NodeFilter.SHOW_TEXT)
		const lines = []
		while (texts.nextNode()) for (const host of texts.currentNode.data.matchAll(/[0-9.]+:26379/g)) {
			const range = new Range()
			range.setStart(texts.currentNode, host.index)
			range.setEnd(texts.currentNode, host.index + host[0].length)
			lines.push(range.getClientRects().length)
		}
		Math.max(...lines)
	}`), 0)
}
