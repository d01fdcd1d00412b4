//go:build systems

package install

import (
	"archive/tar"
	"bytes"
	"compress/gzip"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/ichor-project/ichor/internal/process/local"
	"github.com/ichor-project/ichor/testsuite/proc"
	"github.com/ichor-project/ichor/testsuite/stack"
)

var (
	cloud     stack.Cloud
	root, bin string
)

func TestMain(m *testing.M) {
	var err error
	if cloud, root, bin, err = stack.Suite(); err == nil {
		err = stack.Missing(bin, stack.Clouds...)
	}
	if err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
	os.Exit(m.Run())
}

// otherCloud is the cloud that was not chosen, so that one run covers both.
func otherCloud() stack.Cloud {
	return stack.Clouds[slices.IndexFunc(stack.Clouds, func(c stack.Cloud) bool { return c.Name != cloud.Name })]
}

func wantInstalled(t *testing.T, installed string) {
	t.Helper()
	for _, name := range []string{"ichor", "ichor-worker", "ichor-grpcprovider"} {
		if got := run(t, installed, nil, "./"+name, "--version"); !slices.Contains(strings.Fields(got), version) {
			t.Errorf("%s --version says %q, want %s", name, got, version)
		}
	}
}

// user has an empty home folder and an empty PATH, and runs the installed ichor.
type user struct {
	t             *testing.T
	home, program string
	// env are the variables that the user has exported.
	env    []string
	folder local.Folder
	// firstUp is ichor up with a mirror on loopback, and with a port that no other test takes.
	firstUp []string
}

func newUser(t *testing.T, installed string) *user {
	t.Helper()
	u := &user{t: t, home: t.TempDir(), program: filepath.Join(installed, "ichor")}
	u.folder = local.Folder(filepath.Join(u.home, ".local/share/ichor/local"))
	u.firstUp = append([]string{"up", "--port", strconv.Itoa(reservePorts(t))}, mirror(t)...)
	u.stopIfTestDies()
	t.Cleanup(func() {
		u.kill(local.Supervisor, local.Console, local.Worker, local.Temporal)
		logs, _ := filepath.Glob(filepath.Join(u.home, ".local/share/ichor/local*/logs/*.log"))
		for _, log := range logs {
			if t.Failed() {
				t.Logf("--- %s\n%s", filepath.Base(log), proc.Tail(log, 25))
			}
			if filepath.Base(log) != "temporal.log" {
				stack.WantNoCrashIn(t, log)
			}
		}
	})
	return u
}

// reservePorts returns a port for Temporal. It also reserves the next one and those of the console and the UI, with UDP sockets as proc.FreePort does.
func reservePorts(t *testing.T) int {
	t.Helper()
	reserve := func(port int) bool {
		claim, err := net.ListenPacket("udp", local.Address(port))
		if err == nil {
			t.Cleanup(func() { _ = claim.Close() })
		}
		return err == nil && local.PortFree(port)
	}
	for {
		free, err := proc.FreePort(netip.MustParseAddr("127.0.0.1"))
		if err != nil {
			t.Fatal(err)
		}
		if port := int(free); reserve(port+1) && reserve(port+500) && reserve(port+501) && reserve(port+1000) && reserve(port+1001) {
			return port
		}
	}
}

// stopIfTestDies starts a process that runs ichor down when its input ends, since the supervisor would outlive a killed test.
func (u *user) stopIfTestDies() {
	u.t.Helper()
	cmd := exec.Command("/bin/sh", "-c", `read -r line; exec "$0" down`, u.program)
	cmd.Env, cmd.SysProcAttr = []string{"HOME=" + u.home, "PATH=" + filepath.Join(u.home, "bin")}, &syscall.SysProcAttr{Setsid: true}
	_, err := cmd.StdinPipe() // cmd keeps it open until Wait
	if err == nil {
		err = cmd.Start()
	}
	if err != nil {
		u.t.Fatal(err)
	}
	u.t.Cleanup(func() { _, _ = cmd.Process.Kill(), cmd.Wait() })
}

// mirror serves an archive whose temporal is a script that runs the one of the checkout, and returns the flags that select it.
func mirror(t *testing.T) []string {
	t.Helper()
	script := fmt.Sprintf("#!/bin/sh\nexec '%s' \"$@\"\n", filepath.Join(bin, "tools", "temporal"))
	var archive bytes.Buffer
	zipped := gzip.NewWriter(&archive)
	files := tar.NewWriter(zipped)
	headerErr := files.WriteHeader(&tar.Header{Name: "temporal", Mode: 0o755, Size: int64(len(script))})
	_, err := files.Write([]byte(script))
	if err := errors.Join(headerErr, err, files.Close(), zipped.Close()); err != nil {
		t.Fatal(err)
	}
	mux := http.NewServeMux()
	mux.HandleFunc(fmt.Sprintf("/v%[1]s/temporal_cli_%[1]s_linux_%[2]s.tar.gz", local.TemporalVersion, runtime.GOARCH),
		func(w http.ResponseWriter, _ *http.Request) { _, _ = w.Write(archive.Bytes()) })
	server := httptest.NewServer(mux)
	t.Cleanup(server.Close)
	return []string{"--temporal-mirror", server.URL, "--temporal-sha256", fmt.Sprintf("%x", sha256.Sum256(archive.Bytes()))}
}

// try runs a program in the user's shell, and returns its exit code and all its output.
func (u *user) try(program string, args ...string) (int, string) {
	ctx, cancel := context.WithTimeout(u.t.Context(), stack.Patience)
	defer cancel()
	var out bytes.Buffer
	cmd := exec.CommandContext(ctx, program, args...)
	cmd.Env = append([]string{"HOME=" + u.home, "PATH=" + filepath.Join(u.home, "bin")}, u.env...)
	cmd.Dir, cmd.Stdout, cmd.Stderr = u.home, &out, &out
	began := time.Now()
	if err := proc.Run(cmd); err != nil {
		fmt.Fprintln(&out, err)
	}
	u.t.Logf("%s %s: %s", filepath.Base(program), args[0], time.Since(began).Round(100*time.Millisecond))
	return cmd.ProcessState.ExitCode(), out.String()
}

// ichor requires an exit code, and a text in the output.
func (u *user) ichor(code int, text string, args ...string) string {
	u.t.Helper()
	got, out := u.try(u.program, args...)
	if got != code || !strings.Contains(out, text) {
		u.t.Fatalf("ichor %s: exit code %d, want %d and %q:\n%s", strings.Join(args, " "), got, code, text, out)
	}
	return out
}

// workerFile is a file in /proc of the running worker.
func (u *user) workerFile(name string) string {
	return fmt.Sprintf("/proc/%d/%s", u.folder.State(local.Worker).PID, name)
}

// kill ends processes without warning, and leaves their lock files as a power failure does.
func (u *user) kill(processes ...local.Process) {
	u.t.Helper()
	for _, p := range processes {
		s := u.folder.State(p)
		if !s.Running || s.PID == 0 {
			continue
		}
		if err := syscall.Kill(s.PID, syscall.SIGKILL); err != nil && !errors.Is(err, syscall.ESRCH) {
			u.t.Error(err)
		}
		for range stack.Polls(stack.Patience) {
			if u.folder.State(p) != s {
				break
			}
		}
	}
}
