//go:build systems

package install

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"net/url"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/ichor-project/ichor/internal/base/remedy"
	"github.com/ichor-project/ichor/internal/process/local"
	"github.com/ichor-project/ichor/internal/secrets/store"
	"github.com/ichor-project/ichor/testsuite/advice"
	"github.com/ichor-project/ichor/testsuite/e2e"
	"github.com/ichor-project/ichor/testsuite/gitserver"
	"github.com/ichor-project/ichor/testsuite/proc"
	"github.com/ichor-project/ichor/testsuite/promise"
	"github.com/ichor-project/ichor/testsuite/seaweedfs"
	"github.com/ichor-project/ichor/testsuite/stack"
)

// The addresses from which the lost machine and the next one reach the range of the simulated machines.
var (
	oldOffice = netip.MustParsePrefix("127.77.0.1/16")
	newOffice = netip.MustParsePrefix("127.77.0.2/16")
)

// TestLossOfTheMachine loses an installation with two clusters, one from Git, and its address. The recovery key, the bucket, the credentials
// and the file of the other cluster are left.
func TestLossOfTheMachine(t *testing.T) {
	t.Parallel()
	e2e.InNamespace(t, oldOffice, func() { loseTheMachine(t) })
}

func loseTheMachine(t *testing.T) {
	system := stack.Test(t, stack.Options{Bin: bin, CloudOnly: true, Speed: speed, LoopbackPrefix: "127.77", UIPort: -1, Settings: stack.Scaled(speed)})
	git, err := gitserver.Start(t.Context(), t.TempDir(), "git-token")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = git.Close() })
	bucket, exported := realBucket(t)
	exported = slices.Concat(exported, []string{"FLEET_TOKEN=" + git.Token},
		slices.DeleteFunc(system.Env(), regexp.MustCompile(`^(HOME=|PATH=|TEMPORAL_|ICHOR_STORE=|AWS_)`).MatchString))

	lost := newUser(t, bin)
	lost.env = exported
	lost.ichor(0, "Ichor is running.", append(lost.firstUp, "--env", "FLEET_TOKEN")...)
	c := stack.Clouds[slices.IndexFunc(stack.Clouds, func(c stack.Cloud) bool { return c.Name == "cloudscale" })] // the keys of AWS are the bucket's
	example, err := c.Spec(root, "shop")
	if err != nil {
		t.Fatal(err)
	}
	for _, name := range []string{"shop", "lab"} {
		lost.ichor(0, "Wrote", "init", name, "--yes", "--cloud", c.Name, "--zone", c.Zones[0], "--admin-cidrs", oldOffice.Addr().String(),
			"--talos", example.Spec.Talos.Version, "--kubernetes", example.Spec.Kubernetes.Version, "--share-credentials", "yes")
	}
	shop, lab := read(t, filepath.Join(lost.home, "shop.yaml")), read(t, filepath.Join(lost.home, "lab.yaml"))
	push := func(file string) {
		if _, err := git.Push(t.Context(), map[string]string{"lab.yaml": file}); err != nil {
			t.Fatal(err)
		}
	}
	push(lab)
	lost.ichor(0, "", "source", "add", "fleet", "--repository", git.URL, "--login", "env:FLEET_TOKEN", "--allow", "env:CLOUDSCALE_API_TOKEN", "--every", "2s")
	lost.ichor(0, "", "apply", "-f", "shop.yaml", "--yes")
	lost.ichor(1, string(remedy.SetMirror()), "doctor")
	key := filepath.Join(t.TempDir(), "recovery.key")
	lost.ichor(0, "is mirrored", "store", "mirror", bucket)
	lost.ichor(0, "", "store", "key", "--write", key, "--saved")
	lost.awaitHealthy("shop", "lab")
	lost.ichor(0, "", "backup", "lab")
	lost.awaitMirror()
	before, err := system.Births(t.Context(), "")
	lost.kill(local.Supervisor, local.Console, local.Worker, local.Temporal)
	older := filepath.Join(t.TempDir(), "ichor")
	if err := errors.Join(err, os.Rename(filepath.Join(lost.home, ".local/share/ichor"), older), proc.RaiseLoopback(newOffice)); err != nil {
		t.Fatal(err)
	}

	next := newUser(t, bin)
	next.env = exported
	next.ichor(2, "the recovery key is missing", append(next.firstUp, "--from", bucket)...)
	if code, out := next.try("/bin/sh", slices.Concat([]string{"-c", `exec "$@" <"$0"`, key, next.program}, next.firstUp, []string{"--from", bucket})...); code != 0 {
		t.Fatalf("exit code %d:\n%s", code, out)
	}
	next.await("the lock-out of shop", "probably locked out", "status", "shop")
	next.await("the lock-out of lab", `through its source "fleet"`, "status", "lab")
	moved := strings.NewReplacer(oldOffice.Addr().String(), newOffice.Addr().String())
	push(moved.Replace(lab))
	next.applyFile("shop.yaml", moved.Replace(shop))
	next.awaitHealthy("shop", "lab")
	awaitOnlyNewOffice(t, system)
	next.ichor(0, "asked-", "backups", "lab")
	next.ichor(0, "", "scale", "shop/general", "--to", "1", "--wait") // only a running group answers
	push(strings.Replace(moved.Replace(lab), "name: lab", "name: lab, labels: {moved: yes-it-has}", 1))
	next.await("the source applies a commit", "yes-it-has", "status", "lab", "-o", "json")
	next.ichor(0, "is mirrored", "doctor")
	next.putBack(older, bucket)

	if after, err := system.Births(t.Context(), ""); err != nil || after.Created != before.Created || after.Deleted != 0 || before.Created != 2*machines {
		promise.NoSurplus.Errorf(t, "machines before the loss %+v, after it %+v, %v", before, after, err)
	}
}

// putBack replaces the store by that of the lost folder, as one does by habit with an archive, and returns to the mirror.
func (u *user) putBack(older, bucket string) {
	u.ichor(0, "", "down")
	current := filepath.Join(u.home, ".local/share/ichor/store")
	if err := errors.Join(os.RemoveAll(current), os.Rename(filepath.Join(older, "store"), current)); err != nil {
		u.t.Fatal(err)
	}
	u.ichor(4, "another copy of the store", "store", "mirror")
	person := u.reading(remedy.UpFromMirror(bucket), "doctor")
	advice.Follow(u.t, person, "another copy of the store", remedy.UpFromMirror(bucket))
	u.awaitHealthy("shop", "lab")
}

func (u *user) applyFile(name, spec string) {
	u.t.Helper()
	if err := os.WriteFile(filepath.Join(u.home, name), []byte(spec), 0o600); err != nil {
		u.t.Fatal(err)
	}
	u.ichor(0, "", "apply", "-f", name, "--yes")
}

// awaitOnlyNewOffice waits until all machines and load balancers refuse the address of the lost machine, and no listener has been added.
func awaitOnlyNewOffice(t *testing.T, system *stack.Stack) {
	t.Helper()
	stack.Eventually(t, "the former address is closed", func(ctx context.Context) error {
		account, err := system.Account(ctx)
		balancers := account.Kind(stack.LoadBalancers)
		if listeners := account.Kind("load balancer listeners"); err != nil || len(listeners) != len(balancers) {
			return errors.Join(err, fmt.Errorf("the listeners are %v", listeners))
		}
		for _, r := range slices.Concat(balancers, account.Machines()) {
			server := "https://" + r.Address + ":50000"
			if r.Kind == stack.LoadBalancers {
				server = "https://" + r.Address + ":6443"
			}
			if err := stack.Knock(ctx, newOffice.Addr().String(), server); err != nil {
				return err
			}
			if stack.Knock(ctx, oldOffice.Addr().String(), server) == nil {
				return fmt.Errorf("%s answers it", r)
			}
		}
		return nil
	})
}

// realBucket starts SeaweedFS, and returns the URL of a store in it with the variables that lead there.
func realBucket(t *testing.T) (bucket string, env []string) {
	t.Helper()
	const secret = "bucket-secret"
	server, err := seaweedfs.New(t.Context(), filepath.Join(bin, "tools", "weed"), t.TempDir(), secret)
	if err != nil {
		t.Fatalf("%v; make systems SUITES=install gets the program", err)
	}
	t.Cleanup(func() { _ = server.Stop() })
	gateway, err := server.Gateway("127.0.0.1")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = gateway.Close() })
	ca := filepath.Join(t.TempDir(), "ca.pem")
	u, err := url.Parse(gateway.URL(seaweedfs.Writer, ""))
	if err := errors.Join(err, os.WriteFile(ca, gateway.CA, 0o600)); err != nil {
		t.Fatal(err)
	}
	return "s3://" + u.Host + "?prefix=mirror&" + u.RawQuery,
		[]string{"AWS_ACCESS_KEY_ID=" + seaweedfs.Writer, "AWS_SECRET_ACCESS_KEY=" + secret, "AWS_CA_BUNDLE=" + ca, "AWS_EC2_METADATA_DISABLED=true"}
}

// await repeats a command until it prints a text.
func (u *user) await(what, text string, args ...string) {
	u.t.Helper()
	stack.Eventually(u.t, what, func(context.Context) error {
		if _, out := u.try(u.program, args...); !strings.Contains(out, text) {
			return errors.New(out)
		}
		return nil
	})
}

func (u *user) awaitHealthy(clusters ...string) {
	u.t.Helper()
	for _, name := range clusters {
		u.await(name+" is ready", `"phase": "ready"`, "status", name, "-o", "json")
		u.await(name+" is healthy", `"health": "ok"`, "status", name, "-o", "json")
	}
}

// awaitMirror waits until the worker, and no command, has made a copy that began after the call.
func (u *user) awaitMirror() {
	u.t.Helper()
	st, err := store.Open(u.t.Context(), store.Options{URL: "file://" + filepath.Join(u.home, ".local/share/ichor/store")})
	if err != nil {
		u.t.Fatal(err)
	}
	defer func() { _ = st.Close() }() // nothing is buffered
	since := time.Now()
	stack.Eventually(u.t, "the worker's copy", func(ctx context.Context) error {
		m, err := st.Mirror().Status(ctx)
		if !m.Copied.After(since) {
			return errors.Join(err, fmt.Errorf("the mirror: %+v", m))
		}
		return nil
	})
}
