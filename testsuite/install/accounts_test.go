//go:build systems

package install

import (
	"bytes"
	"cmp"
	"context"
	"encoding/base64"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/http/cookiejar"
	"net/netip"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing"

	"go.temporal.io/api/taskqueue/v1"
	"go.temporal.io/api/workflowservice/v1"
	"golang.org/x/sys/unix"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"

	"github.com/ichor-project/ichor/internal/base/remedy"
	"github.com/ichor-project/ichor/internal/process/local"
	"github.com/ichor-project/ichor/internal/process/owner"
	"github.com/ichor-project/ichor/testsuite/advice"
	"github.com/ichor-project/ichor/testsuite/proc"
	"github.com/ichor-project/ichor/testsuite/stack"
)

// nobody is the second account of the machine.
const nobody = 65534

// TestOnlyTheOwnerIsServed starts a workflow as the guide does, and lets a second account try the same installation.
func TestOnlyTheOwnerIsServed(t *testing.T) {
	t.Parallel()
	if os.Geteuid() != 0 {
		t.Fatal("only root can act as a second account; run make systems SUITES=install as root")
	}
	// In real time, so that the creation runs until it is cancelled.
	system := stack.Test(t, stack.Options{Bin: bin, CloudOnly: true, Speed: 1, UIPort: -1})
	u := newUser(t, bin)
	u.env = slices.DeleteFunc(system.Env(), regexp.MustCompile(`^(HOME=|PATH=|TEMPORAL_|ICHOR_STORE=)`).MatchString)
	// No mode that Ichor has not set itself keeps others out.
	if err := errors.Join(os.MkdirAll(string(u.folder), 0o755), os.Chmod(u.home, 0o755), os.Chmod(filepath.Dir(u.home), 0o755)); err != nil {
		t.Fatal(err)
	}
	started := u.ichor(0, "Ichor is running.", u.firstUp...)
	u.ichor(0, "Saving CLOUDSCALE_API_TOKEN, encrypted", "init", "demo", "--yes", "--cloud", "cloudscale", "--admin-cidrs", "127.0.0.0/8")
	address := u.folder.TemporalAddress()
	shell := func(script string) string {
		t.Helper()
		code, out := u.try("/bin/sh", "-ec", fmt.Sprintf("PATH='%[1]s:%[1]s/tools'; %s\n%s", bin, remedy.UseTemporal(address), script))
		if t.Logf("the owner: %s\n%s", script, out); code != 0 {
			t.Fatalf("exit code %d", code)
		}
		return out
	}
	advice.Look(t, advice.Person{
		Sees: func() string { return started }, Types: func([]string) string { return shell("temporal operator cluster health") },
	}, "For temporal and tctl", remedy.UseTemporal(address), "SERVING")
	guide := regexp.MustCompile("(?s)```sh\n(.*?)```").FindAllStringSubmatch(read(t, filepath.Join(root, "docs/guides/start-with-temporal-cli.md")), -1)
	if len(guide) != 3 {
		t.Fatalf("the guide has %d shell blocks, want those for temporal, tctl and the control of a run", len(guide))
	}
	shell(guide[0][1] + guide[1][1])

	u.wantOnlyGuardedPorts()
	refusesWorkflows(t, address)
	u.servesOnlyOwnBrowser(started)
	u.guardsOwnServers()

	if history := shell("temporal workflow show --workflow-id cluster/demo/lifecycle"); regexp.MustCompile(`Signaled|Cancel|Terminated`).MatchString(history) {
		t.Error("the second account has reached the workflow")
	}
	shell(strings.Join(regexp.MustCompile(`(?m)^temporal workflow (signal|cancel) .*\n`).FindAllString(guide[2][1], -1), ""))
}

// refusesWorkflows requires that the second account can neither control a workflow nor serve its task queue.
func refusesWorkflows(t *testing.T, address string) {
	t.Helper()
	program, err := os.Open(filepath.Join(bin, "tools", "temporal")) // the account may not reach the checkout
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = program.Close() }()
	for _, verb := range []string{
		"start --type DeleteCluster --task-queue ichor", "signal --name resume", "cancel", "terminate", "reset --type FirstWorkflowTask --reason test",
	} {
		var out bytes.Buffer
		cmd := exec.CommandContext(t.Context(), "/proc/self/fd/3", strings.Fields("workflow "+verb+" --workflow-id cluster/demo/lifecycle")...)
		cmd.Env, cmd.Dir, cmd.Stdout, cmd.Stderr = []string{"HOME=/nonexistent", "TEMPORAL_ADDRESS=" + address}, "/", &out, &out
		cmd.ExtraFiles, cmd.SysProcAttr = []*os.File{program}, &syscall.SysProcAttr{Credential: &syscall.Credential{Uid: nobody, Gid: nobody}}
		err := cmd.Run()
		t.Logf("the second account: temporal workflow %s: %v\n%s", verb, err, &out)
		if err == nil || !strings.Contains(out.String(), "connect: permission denied") {
			t.Error("it was not refused")
		}
	}
	conn, err := grpc.NewClient(address, grpc.WithTransportCredentials(insecure.NewCredentials()),
		grpc.WithContextDialer(func(ctx context.Context, address string) (net.Conn, error) {
			return dialAs(nobody)(ctx, "unix", strings.TrimPrefix(address, "unix://"))
		}))
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = conn.Close() }()
	_, err = workflowservice.NewWorkflowServiceClient(conn).PollWorkflowTaskQueue(t.Context(),
		&workflowservice.PollWorkflowTaskQueueRequest{Namespace: "default", TaskQueue: &taskqueue.TaskQueue{Name: "ichor"}})
	if t.Logf("the second account polls: %v", err); err == nil || !strings.Contains(err.Error(), "connect: permission denied") {
		t.Error("it was not refused")
	}
}

// dialAs connects as an account. The kernel takes that from the thread's id for file systems.
func dialAs(uid int) func(ctx context.Context, network, address string) (net.Conn, error) {
	return func(ctx context.Context, network, address string) (net.Conn, error) {
		runtime.LockOSThread()
		defer runtime.UnlockOSThread()
		if err := errors.Join(unix.Setfsgid(uid), unix.Setfsuid(uid)); err != nil {
			return nil, err
		}
		conn, err := new(net.Dialer).DialContext(ctx, network, address)
		return conn, errors.Join(err, unix.Setfsuid(0), unix.Setfsgid(0))
	}
}

// wantStatus sends a request of an account. It takes names and values of headers in turn.
func (u *user) wantStatus(want, uid int, jar http.CookieJar, method, url string, headers ...string) {
	u.t.Helper()
	req, err := http.NewRequestWithContext(u.t.Context(), method, url, nil)
	if err != nil {
		u.t.Fatal(err)
	}
	for pair := range slices.Chunk(headers, 2) {
		req.Header.Set(pair[0], pair[1])
	}
	req.Host = cmp.Or(req.Header.Get("Host"), req.Host)
	resp, err := (&http.Client{Jar: jar, Transport: &http.Transport{DialContext: dialAs(uid), DisableKeepAlives: true}}).Do(req)
	if err != nil {
		u.t.Fatal(err)
	}
	defer resp.Body.Close()
	if u.t.Logf("the account %d: %s %s %q: %s", uid, method, req.URL.Host+req.URL.Path, headers, resp.Status); resp.StatusCode != want {
		u.t.Errorf("want the status %d", want)
	}
}

func (u *user) servesOnlyOwnBrowser(started string) {
	u.t.Helper()
	ui := u.folder.State(local.Temporal).UI
	run := ui + "/api/v1/namespaces/default/workflows/cluster%2Fdemo%2Flifecycle"
	u.wantStatus(http.StatusOK, 0, nil, "GET", ui)
	u.wantStatus(http.StatusOK, 0, nil, "GET", run)
	u.wantStatus(http.StatusMisdirectedRequest, 0, nil, "GET", run, "Host", "example.com")
	u.wantStatus(http.StatusForbidden, 0, nil, "GET", run, "Origin", "https://example.com")
	u.wantStatus(http.StatusForbidden, nobody, nil, "GET", run)
	u.wantStatus(http.StatusForbidden, nobody, nil, "POST", run+"/terminate")

	// The second account has the owner's cookie, as after a visit to one of its ports.
	jar, err := cookiejar.New(nil)
	if err != nil {
		u.t.Fatal(err)
	}
	u.wantStatus(http.StatusOK, 0, jar, "GET", consoleLink.FindString(started))
	u.wantStatus(http.StatusForbidden, nobody, jar, "GET", u.folder.State(local.Console).UI)
}

// guardsOwnServers starts the servers that people add to an installation, without credentials.
func (u *user) guardsOwnServers() {
	u.t.Helper()
	start := func(program string, args ...string) string {
		port, err := proc.FreePort(netip.MustParseAddr("127.0.0.1"))
		if err != nil {
			u.t.Fatal(err)
		}
		address := local.Address(int(port))
		server, err := proc.Start(proc.Spec{
			Path: filepath.Join(bin, program), Args: append(args, "--listen", address), Log: filepath.Join(u.home, program+".log"),
			Env: []string{"HOME=" + u.home, "TEMPORAL_ADDRESS=" + u.folder.TemporalAddress(), "KEY=" + base64.StdEncoding.EncodeToString(make([]byte, 32))},
		})
		if err != nil {
			u.t.Fatal(err)
		}
		u.t.Cleanup(func() { _ = server.Kill() })
		stack.Eventually(u.t, program+" listens", func(ctx context.Context) error {
			conn, err := dialAs(0)(ctx, "tcp", address)
			if err != nil {
				return fmt.Errorf("%w\n%s", err, proc.Tail(server.LogFile(), 5))
			}
			return conn.Close()
		})
		return "http://" + address
	}
	decode := start("ichor", "codec-server", "--codec-keys", "env:KEY") + "/decode"
	u.wantStatus(http.StatusNoContent, 0, nil, "OPTIONS", decode, "Origin", u.folder.State(local.Temporal).UI)
	u.wantStatus(http.StatusForbidden, nobody, nil, "POST", decode)
	u.wantStatus(http.StatusForbidden, nobody, nil, "GET", start("ichor-grpcprovider", "--insecure", "--cluster", "demo", "--metrics-listen="))
}

// wantOnlyGuardedPorts requires that the processes of the installation listen on no TCP port of the machine but those of the console and the UI.
func (u *user) wantOnlyGuardedPorts() {
	u.t.Helper()
	listeners := map[string]string{}
	for line := range strings.Lines(read(u.t, "/proc/net/tcp") + read(u.t, "/proc/net/tcp6")) {
		if f := strings.Fields(line); f[3] == "0A" {
			_, hex, _ := strings.Cut(f[1], ":")
			port, _ := strconv.ParseUint(hex, 16, 16)
			listeners["socket:["+f[9]+"]"] = "http://" + local.Address(int(port))
		}
	}
	var got []string
	processes, _ := filepath.Glob("/proc/[0-9]*")
	for _, p := range processes {
		if dir, _ := os.Readlink(p + "/cwd"); dir != string(u.folder) {
			continue
		}
		files, _ := filepath.Glob(p + "/fd/*")
		for _, file := range files {
			if target, _ := os.Readlink(file); listeners[target] != "" {
				got = append(got, listeners[target])
			}
		}
	}
	want := []string{u.folder.State(local.Console).UI, u.folder.State(local.Temporal).UI}
	slices.Sort(got)
	slices.Sort(want)
	if u.t.Logf("the installation listens on %v", got); !slices.Equal(got, want) {
		u.t.Errorf("want only %v", want)
	}
}

// TestWithoutNamespaces runs ichor in a user namespace that allows no further ones.
func TestWithoutNamespaces(t *testing.T) {
	t.Parallel()
	stack.TakeSlot(t)
	u := newUser(t, bin)
	limited := filepath.Join(t.TempDir(), "ichor")
	writeScript(t, limited, fmt.Sprintf(`exec /usr/bin/unshare -Ur /bin/sh -ec 'echo 0 >/proc/sys/user/max_user_namespaces; exec "$0" "$@"' '%s' "$@" %s`,
		u.program, strings.Join(u.firstUp[1:], " ")))
	u.program = limited
	u.follow("every account of this machine could delete your clusters", remedy.SetVariable(owner.TrustVariable, "true"), "up")
	u.program = filepath.Join(bin, "ichor")
	u.ichor(0, "No clusters", "list")
	u.wantStatus(http.StatusOK, 0, nil, "GET", u.folder.State(local.Temporal).UI+"/api/v1/namespaces")
	const warning = owner.TrustVariable + " is set, so every account"
	if _, out := u.try(u.program, "doctor"); !strings.Contains(out, warning) {
		t.Errorf("ichor doctor does not warn:\n%s", out)
	}
	u.ichor(0, warning, "up")
	u.ichor(0, "stopped", "down") // the supervisor has the limit
	if out := u.ichor(0, "Ichor is running.", "up", "--unset", owner.TrustVariable); strings.Contains(out, warning) {
		t.Errorf("the warning stays:\n%s", out)
	}
	u.wantOnlyGuardedPorts()
}
