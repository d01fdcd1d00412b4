//go:build systems

package realcluster

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"k8s.io/client-go/kubernetes"

	"github.com/ichor-project/ichor/testsuite/devcloud/vm"
	"github.com/ichor-project/ichor/testsuite/proc"
	"github.com/ichor-project/ichor/testsuite/stack"
)

// What testdata/cluster.yaml says, and the newer version that assemble provides.
const (
	name                         = "real"
	kubernetesOld, kubernetesNew = "v1.33.4", "v1.34.3"
	controlPlanes, workers       = name + "-cp-", name + "-work-" // how the names of nodes begin
	workloadLabel, workloadTaint = "example.com/workload", "example.com/batch"
)

// The minor versions of Talos that assemble provides.
const previousMinor, newestMinor = "1.13", "1.14"

// chosenMinor is that of make's variable TALOS.
var chosenMinor = cmp.Or(os.Getenv("ICHOR_TEST_TALOS"), newestMinor)

// The versions of the chosenMinor; newCluster reads them. The built one is one of the other two.
var talosOld, talosNew, talosBuilt string

// timePatch is the file for machines without a time server.
func timePatch(minor string) string { return "time-v" + minor + ".yaml" }

// shelfLife is how long a saved cluster is used. The certificates of the machine API are valid for a day, and the
// timers that renew them stand still while a machine is saved.
const shelfLife = 12 * time.Hour

// settings give emulated machines on a busy host time, and leave them the processor.
var settings = map[string]string{
	"ICHOR_BOOTSTRAP_DEADLINE": "2h", "ICHOR_JOINED_DEADLINE": "2h", "ICHOR_PROVISION_DEADLINE": "4h", "ICHOR_DRAIN_DEADLINE": "1h",
	"ICHOR_POLL": "5s", "ICHOR_SETTLE": "6s", "ICHOR_ABSENCE_WINDOW": "12s", "ICHOR_BACKUP_EVERY": "off",
	"ICHOR_BOOT_DEADLINE": "8m",
}

// cluster is a running system: Temporal, devcloud with its machines, and a worker.
type cluster struct {
	t     *testing.T
	began time.Time
	root  string // of the repository
	// dir has the state: the spec, the store, Temporal's database, and the machines.
	dir      string
	machines vm.Options
	// rack has the machines of a scenario without a cloud; it is nil in the others.
	rack   *vm.Rack
	stack  *stack.Stack
	worker *proc.Process
	kube   *kubernetes.Clientset
	// patience is the limit of a wait.
	patience time.Duration
	// watch ends waits and commands early.
	watch watch
}

// newCluster has an empty folder, and runs nothing yet. Only logs and consoles stay in it after the test.
func newCluster(t *testing.T) *cluster {
	t.Helper()
	root, err := stack.Root()
	if err != nil {
		t.Fatal(err)
	}
	system := filepath.Join(root, "bin", "real-cluster")
	dir := filepath.Join(system, "runs", t.Name())
	c := &cluster{
		t: t, began: time.Now(), root: root, dir: dir, patience: patience,
		machines: vm.Options{System: system, Data: filepath.Join(dir, "devcloud")},
	}
	c.watch = &consoleWatch{c: c, told: map[string]bool{}}
	talosOld, talosNew, talosBuilt = c.versions(chosenMinor)
	c.must(os.RemoveAll(dir))
	c.must(os.MkdirAll(dir, 0o700))
	t.Cleanup(func() {
		c.stop()
		c.keepOnlyLogs()
		if t.Failed() {
			c.showConsoles()
			t.Logf("logs and consoles are in %s", dir)
		}
	})
	return c
}

// ready continues the saved cluster, which it creates first if there is none.
func ready(t *testing.T) *cluster {
	t.Helper()
	c := newCluster(t)
	if !c.haveSaved() {
		c.prepare()
	}
	c.must(os.RemoveAll(c.dir))
	c.copy(c.saved(), c.dir)
	c.start()
	c.connect()
	c.wantNodes(2, talosOld, kubernetesOld)
	c.startWorker()
	c.wantPreflight("--talos", talosNew)
	return c
}

// wantPreflight waits until all nodes answer in time. Emulated ones do not for a while after they boot or continue,
// though their Nodes are Ready.
func (c *cluster) wantPreflight(upgrade ...string) {
	c.t.Helper()
	c.eventually("the pre-flight checks pass", func(context.Context) error {
		return c.begin(append([]string{"upgrade", name, "--dry-run"}, upgrade...)...).wait()
	})
}

// assembled is the file that assemble writes at the end of a part.
func (c *cluster) assembled(part string) string {
	return filepath.Join(c.machines.System, "assembled-"+part)
}

// versions returns those that machines can boot of a minor version, and the one of them that was built.
func (c *cluster) versions(minor string) (older, newer, built string) {
	text, err := os.ReadFile(c.assembled(minor))
	if err == nil {
		_, err = fmt.Sscan(string(text), &older, &newer, &built)
	}
	if err != nil {
		c.t.Fatalf("make real-cluster assembles what is missing: %v", err)
	}
	return older, newer, built
}

// minorUpgrade returns the built versions of both minor versions.
func (c *cluster) minorUpgrade() (from, to string) {
	_, _, from = c.versions(previousMinor)
	_, _, to = c.versions(newestMinor)
	return from, to
}

func (c *cluster) saved() string { return filepath.Join(c.machines.System, "saved-"+chosenMinor) }

func (c *cluster) haveSaved() bool {
	saved, err := os.Stat(filepath.Join(c.saved(), "devcloud", "project.json"))
	if err != nil || time.Since(saved.ModTime()) >= shelfLife {
		return false
	}
	return !slices.ContainsFunc([]string{chosenMinor, "kubernetes"}, func(part string) bool {
		system, err := os.Stat(c.assembled(part))
		c.must(err)
		return system.ModTime().After(saved.ModTime())
	})
}

// save ends the system, and keeps all its state for ready: also the memory of the machines, so that they need no boot.
func (c *cluster) save() {
	c.must(c.worker.Stop())
	c.must(c.stack.StopTemporal(false))
	// Not by the stack's client, whose time limit is too short for gigabytes.
	response, err := http.Post(c.stack.CloudURL+"_devcloud/save", "", nil)
	c.must(err)
	defer response.Body.Close()
	if response.StatusCode != http.StatusNoContent {
		c.t.Fatalf("devcloud does not save its machines: %s", response.Status)
	}
	next := c.saved() + ".new"
	c.must(errors.Join(os.RemoveAll(next), os.RemoveAll(c.saved())))
	c.copy(c.dir, next)
	c.must(os.Rename(next, c.saved()))
	c.stop()
	c.logf("the cluster is saved")
}

func (c *cluster) copy(from, to string) {
	c.t.Helper()
	if out, err := exec.Command("cp", "--archive", "--sparse=always", from, to).CombinedOutput(); err != nil {
		c.t.Fatalf("copy %s: %v: %s", from, err, out)
	}
}

// start runs Temporal and devcloud. Their ports are fixed, since machine configs name the Image Factory.
func (c *cluster) start() {
	c.must(os.RemoveAll(filepath.Join(c.dir, "logs"))) // the stack looks for devcloud's first line there
	o := stack.Options{
		Bin: filepath.Join(c.root, "bin"), Dir: c.dir, Speed: 5, Settings: settings,
		TemporalPort: 7233, UIPort: -1, CloudPort: 8899, FactoryPort: 8898,
		CloudArgs: []string{"--talos", c.machines.System, "--data", c.machines.Data},
	}
	if c.rack != nil { // devcloud is only the Image Factory
		o.CloudArgs, o.Settings = nil, maps.Clone(settings)
		for _, key := range []string{"CLOUDSCALE_API_URL", "CLOUDSCALE_API_TOKEN", "AWS_ACCESS_KEY_ID", "AWS_SECRET_ACCESS_KEY"} {
			o.Settings[key] = ""
		}
	}
	var err error
	c.stack, err = stack.Start(c.t.Context(), o)
	c.must(err)
}

func (c *cluster) startWorker() {
	var err error
	c.worker, err = c.stack.StartWorker(c.t.Context())
	c.must(err)
}

func (c *cluster) stop() {
	if c.stack == nil {
		return
	}
	if err := c.stack.Close(); err != nil {
		c.t.Error(err)
	}
	c.stack = nil
}

func (c *cluster) keepOnlyLogs() {
	err := filepath.WalkDir(c.dir, func(path string, entry fs.DirEntry, err error) error {
		if err != nil || entry.IsDir() || entry.Name() == "console" || filepath.Ext(path) == ".log" {
			return err
		}
		return os.Remove(path)
	})
	if err != nil {
		c.t.Error(err)
	}
}

// servers returns those whose names begin with a prefix.
func (c *cluster) servers(prefix string) []stack.Resource {
	c.t.Helper()
	account, err := c.stack.Account(c.t.Context())
	c.must(err)
	var out []stack.Resource
	for _, m := range account.Machines() {
		if strings.HasPrefix(m.Name, prefix) {
			out = append(out, m)
		}
	}
	return out
}

// server returns the only one whose name begins with a prefix.
func (c *cluster) server(prefix string) stack.Resource {
	c.t.Helper()
	all := c.servers(prefix)
	if len(all) != 1 {
		c.t.Fatalf("want one server %s…, have %v", prefix, all)
	}
	return all[0]
}

// printed counts a text on the console of a server, over all its boots.
func (c *cluster) printed(server stack.Resource, text string) int {
	c.t.Helper()
	lines, err := c.stack.Console(c.t.Context(), server)
	c.must(err)
	return strings.Count(strings.Join(lines, "\n"), text)
}

func (c *cluster) must(err error) {
	c.t.Helper()
	if err != nil {
		c.t.Fatal(err)
	}
}

// logf prints with the time since the test began.
func (c *cluster) logf(format string, args ...any) {
	fmt.Fprintf(c.t.Output(), "%7s  %s\n", time.Since(c.began).Round(time.Second), fmt.Sprintf(format, args...))
}

// patience ends a wait for what will never happen. It is many times what the longest one takes.
const patience = time.Hour

// eventually repeats a check until it holds. It prints each new reason, since waits are long.
func (c *cluster) eventually(what string, check func(context.Context) error) {
	c.t.Helper()
	for {
		if err := c.until(what, c.patience, c.watch.trouble, check); err == nil || !c.hold(err) {
			return
		}
	}
}

// until is one attempt of eventually, which ends at a limit or when there is trouble.
func (c *cluster) until(what string, limit time.Duration, trouble func() error, check func(context.Context) error) error {
	c.t.Helper()
	for last, end := "", time.Now().Add(limit); ; time.Sleep(3 * time.Second) {
		err := check(c.t.Context())
		switch {
		case err == nil:
			c.logf("%s", what)
			return nil
		case time.Now().After(end):
			return fmt.Errorf("waited in vain until %s: %w", what, err)
		case err.Error() != last:
			last = err.Error()
			c.logf("waiting until %s: %s", what, last)
		}
		if err := trouble(); err != nil {
			return fmt.Errorf("while waiting until %s: %w", what, err)
		}
	}
}
