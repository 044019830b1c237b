//go:build linux

package integration_test

import (
	"debug/buildinfo"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/redquorum/go-redlock/integration/nodes"
	"github.com/redquorum/go-redlock/internal/testkit/certs"
	"github.com/redquorum/go-redlock/internal/testkit/port"
	"github.com/redquorum/go-redlock/internal/testkit/servers"
)

func TestTheImageOfTheCommandVerifiesCertificatesWithoutRoot(t *testing.T) {
	t.Parallel()
	nodeImage := nodes.Image(t)
	if nodeImage == "" {
		t.Skip("the nodes of this run are not containers")
	}
	trusted, trustedCA := startTLSServer(t)
	untrusted, _ := startTLSServer(t)
	image := buildCommandImage(t, trustedCA)

	user, err := docker("image", "inspect", "--format", "{{.Config.User}}", image)
	require.NoError(t, err, user)
	assert.Regexp(t, `^[1-9]\d*:`, user)

	// The image has no other program, so redlock is also the job.
	run := func(url string) (string, error) {
		return docker("run", "--rm", "--read-only", "--network=host", image,
			"run", "--nodes", url, "--no-guard", "--node-timeout=5s", "--try", "job", "--", "redlock", "--help")
	}
	out, err := run(trusted)
	require.NoError(t, err, out)
	assert.Contains(t, out, "run a command under a lock")
	out, err = run(untrusted)
	require.Error(t, err)
	assert.Contains(t, out, "unknown authority")

	assertLicences(t, image)
}

// assertLicences asserts that an image has our licence, and that of each module in its command.
func assertLicences(t *testing.T, image string) {
	t.Helper()
	container, err := docker("create", image)
	require.NoError(t, err, container)
	container = strings.TrimSpace(container)
	t.Cleanup(func() {
		out, removeErr := docker("rm", container)
		assert.NoError(t, removeErr, out)
	})
	usr := filepath.Join(t.TempDir(), "usr")
	out, err := docker("cp", container+":/usr", usr)
	require.NoError(t, err, out)

	built, err := buildinfo.ReadFile(filepath.Join(usr, "local/bin/redlock"))
	require.NoError(t, err)
	require.NotEmpty(t, built.Deps)
	for _, dep := range built.Deps {
		assert.FileExists(t, filepath.Join(usr, "share/doc/redlock/licenses", dep.Path+"@"+dep.Version, "LICENSE"))
	}
	assert.FileExists(t, filepath.Join(usr, "share/doc/redlock/LICENSE"))
}

func docker(args ...string) (string, error) {
	out, err := exec.Command("docker", args...).CombinedOutput()
	return string(out), err
}

// buildCommandImage builds deploy/Dockerfile without a registry. In place of the first stage, its command
// runs on the host, and ca stands for the public certificates.
func buildCommandImage(t *testing.T, ca []byte) (image string) {
	t.Helper()
	text, err := os.ReadFile("../deploy/Dockerfile")
	require.NoError(t, err)
	parts := regexp.MustCompile(`(?ms)^RUN ([^\n]*).*^(FROM scratch.*)`).FindStringSubmatch(string(text))
	require.NotNil(t, parts)
	buildCommand, lastStage := parts[1], parts[2]

	dir := t.TempDir()
	build := exec.CommandContext(t.Context(), "sh", "-c", strings.ReplaceAll(buildCommand, " /out/", ` "$0"/out/`), dir)
	build.Dir = ".."
	built, err := build.CombinedOutput()
	require.NoError(t, err, string(built))
	certificates := filepath.Join(dir, "etc/ssl/certs")
	require.NoError(t, os.MkdirAll(certificates, 0o755))
	require.NoError(t, os.WriteFile(filepath.Join(certificates, "ca-certificates.crt"), ca, 0o644))
	require.NoError(t, os.WriteFile(filepath.Join(dir, "Dockerfile"), []byte("FROM scratch AS build\nCOPY . /\n"+lastStage), 0o644))

	image = fmt.Sprint("go-redlock-test/command:", os.Getpid())
	out, err := docker("build", "--tag", image, dir)
	require.NoError(t, err, out)
	t.Cleanup(func() {
		out, err := docker("image", "rm", image)
		assert.NoError(t, err, out)
	})
	return image
}

// startTLSServer returns the URL of a server, and the certificate of the new authority that has signed its own.
func startTLSServer(t *testing.T) (url string, ca []byte) {
	t.Helper()
	const host = "127.0.0.1"
	authority, err := certs.New(host)
	require.NoError(t, err)
	dir := t.TempDir()
	for name, content := range authority.Files {
		require.NoError(t, os.WriteFile(filepath.Join(dir, name), content, 0o600))
	}
	number, err := port.Reserve(host)
	require.NoError(t, err)
	_, err = servers.For(t).Server(fmt.Sprint("tls-port ", number), "tls-auth-clients no",
		"tls-cert-file "+filepath.Join(dir, certs.CertFile), "tls-key-file "+filepath.Join(dir, certs.KeyFile))
	require.NoError(t, err)
	return fmt.Sprintf("rediss://%s:%d", host, number), authority.Files[certs.CAFile]
}
