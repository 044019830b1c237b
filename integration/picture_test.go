//go:build linux

package integration_test

import (
	"flag"
	"os"
	"testing"
	"time"

	"github.com/chromedp/chromedp"
	"github.com/stretchr/testify/require"

	"github.com/redquorum/go-redlock/internal/testkit/manual"
)

// go test . -run TestThePicture -args -screenshot ../docs/exporter.png
var screenshot = flag.String("screenshot", "", "write a picture of the exporter's page to this `file`")

func TestThePictureOfTheStatusPageShowsTheRecipeWithoutAFinding(t *testing.T) {
	if *screenshot == "" {
		t.Skip("it makes the picture for the manual, and needs -screenshot")
	}
	tab := browser(t)
	f := &fleet{recipe: readRecipe(t, manual.QuorumRecipe)}
	f.startThree()
	f.operate(manual.AwaitingThePause.Text(t))
	url := startRunning(t, f.command("exec redlock exporter --listen 127.0.0.1:0")).line()

	ask := func(owner, name string) *running {
		return startRunning(t, f.command("exec redlock run --owner "+owner+" "+name+" -- sh -c 'echo held; exec sleep 1000'"))
	}
	require.Equal(t, "held", ask("cron2:311", "job:nightly").line())
	require.Equal(t, "held", ask("ci1:5120", "deploy:shop").line())
	require.Equal(t, "held", ask("web1:2114", "order:4711").line())
	ask("web2:977", "order:4711")

	require.NoError(t, chromedp.Do(tab,
		chromedp.EmulateViewport(1160, 536),
		chromedp.Navigate(url),
		chromedp.WaitVisible(row("locks", "order:4711", "1")),
		chromedp.WaitNotPresent(row("findings")),
		chromedp.Sleep(5*time.Second), // The locks get an age.
	))
	picture, err := chromedp.Run(tab, chromedp.CaptureScreenshot())
	require.NoError(t, err)
	require.NoError(t, os.WriteFile(*screenshot, picture, 0o644))
}
