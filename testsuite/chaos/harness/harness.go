// Package harness runs Temporal, devcloud and a worker that tests kill at exact
// moments, runs operations on a cluster, and checks the account. The checks read
// devcloud and the cluster's own API, never the product's answers.
package harness

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"go.temporal.io/sdk/client"

	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/secrets"
	"github.com/ichor-project/ichor/internal/secrets/store"
	"github.com/ichor-project/ichor/testsuite/chaos/temporalproxy"
	"github.com/ichor-project/ichor/testsuite/stack"
	"github.com/ichor-project/ichor/workflows/api"
)

// Speed is how many times faster than real time the cloud runs.
const Speed = 40

// Cluster is the name of every harness' cluster.
const Cluster = "demo"

// Options are the settings of a run.
type Options struct {
	// Settings replace those of Scaled.
	Settings map[string]string
	// SharedAPIServers runs one kube-apiserver per cluster instead of one per
	// control plane: cheaper, and enough where quorum is not the question.
	SharedAPIServers bool
	// Hook decides when the worker is killed; without one it never is.
	Hook func(h *Harness, t temporalproxy.Task, m temporalproxy.Moment) bool
}

// Harness is a running system.
type Harness struct {
	*stack.Stack
	Proxy    *temporalproxy.Proxy
	Temporal client.Client // not through the proxy
	Spec     cluster.Cluster
	Home     stack.Cloud // of the cluster
	// Most is how many machines a group once had, if more than the spec says: its placement groups stay until it ends.
	Most map[string]int

	root       string // of the repository
	dir        string
	bin        string
	cloud      cloudFacts
	pool       stack.MachinePool // as at the last check
	supervisor *supervisor
}

// Scaled are the waits that fit a cloud that runs Speed times faster. Heartbeats
// and Kubernetes do not get faster with it, so their waits shrink less.
func Scaled() map[string]string {
	s := stack.Scaled(Speed)
	s["ICHOR_HEARTBEAT"] = "3s"
	s["ICHOR_SETTLE"] = "1s"
	s["ICHOR_ABSENCE_WINDOW"] = "1s"
	s["ICHOR_BACKUP_EVERY"] = "off" // the first backup would take kills that are meant for the operation beside it
	return s
}

// Start runs everything with one worker and ends it with the test.
func Start(t *testing.T, o Options) *Harness {
	t.Helper()
	settings := Scaled()
	for k, v := range o.Settings {
		settings[k] = v
	}
	var args []string
	if o.SharedAPIServers {
		args = append(args, "--shared-apiservers")
	}
	home, root, bin, err := stack.Suite()
	if err != nil {
		t.Fatal(err)
	}
	h := &Harness{Home: home, cloud: clouds[home.Name], root: root, dir: folder(t), bin: bin}
	s := stack.Test(t, stack.Options{Bin: h.bin, Dir: h.dir, Speed: Speed, UIPort: -1, Settings: settings, CloudArgs: args})
	h.Stack = s
	h.Proxy, err = temporalproxy.Start(s.TemporalAddress, func(task temporalproxy.Task, m temporalproxy.Moment) bool {
		return o.Hook != nil && o.Hook(h, task, m)
	})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := h.Proxy.Close(); err != nil {
			t.Errorf("close the proxy: %v", err)
		}
	})
	if h.Temporal, err = s.Dial(t.Context()); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(h.Temporal.Close)
	h.Spec = h.demo(t)
	h.supervisor = &supervisor{stack: s, env: []string{"TEMPORAL_ADDRESS=" + h.Proxy.Address()}}
	t.Cleanup(h.supervisor.stop)
	if err := h.supervisor.start(t.Context()); err != nil {
		t.Fatalf("first worker: %v\n%s", err, s.Tail(30))
	}
	return h
}

// Kill ends the worker that an attempt belongs to, unless it is dead already,
// and starts the next one.
func (h *Harness) Kill(task temporalproxy.Task) { h.supervisor.kill(task.Worker) }

// Republish stores the spec's manifests again, since deleting a cluster removes them.
func (h *Harness) Republish(t *testing.T) {
	t.Helper()
	h.Spec = h.demo(t)
}

// Kills counts the workers killed so far.
func (h *Harness) Kills() int {
	n, _ := h.supervisor.state()
	return n
}

// Explain returns the progress, the machines and the logs for the message of a failing test. stack.Test adds the workflows.
func (h *Harness) Explain(ctx context.Context) string {
	var b strings.Builder
	if v, err := h.Temporal.QueryWorkflow(ctx, cluster.LifecycleID(Cluster), "", api.QueryProgress); err == nil {
		var p api.Progress
		if v.Get(&p) == nil {
			b.WriteString(fmt.Sprintf("progress: %+v\n", p))
		}
	}
	if s, err := h.State(ctx); err == nil {
		b.WriteString(s.String())
		for _, v := range s.Machines() {
			if console, err := h.Console(ctx, v); err == nil {
				b.WriteString(v.Name + ":\n  " + strings.Join(console[max(0, len(console)-8):], "\n  ") + "\n")
			}
		}
	}
	b.WriteString(h.Tail(40))
	return b.String()
}

// folder is a temporary one, or one below ICHOR_KEEP that is kept with its logs.
func folder(t *testing.T) string {
	t.Helper()
	keep := os.Getenv("ICHOR_KEEP")
	if keep == "" {
		return t.TempDir()
	}
	dir := filepath.Join(keep, strings.NewReplacer("/", "-", " ", "-").Replace(t.Name()))
	if err := errors.Join(os.RemoveAll(dir), os.MkdirAll(dir, 0o750)); err != nil {
		t.Fatal(err)
	}
	return dir
}

// Manifest stores a further manifest for the cluster.
func (h *Harness) Manifest(t *testing.T, name, body string) cluster.Manifest {
	t.Helper()
	st, err := store.Open(t.Context(), store.Options{URL: "file://" + filepath.Join(h.dir, "store")})
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = st.Close() }() // nothing is buffered
	return stored(t, st, name, []byte(body))
}

// Addon stores a rendered addon of the cluster.
func (h *Harness) Addon(t *testing.T, name, body string) cluster.Addon {
	t.Helper()
	m := h.Manifest(t, name, body)
	return cluster.Addon{
		Name: name, Namespace: name, Chart: cluster.Chart{Name: name, Version: "1.0.0"}, Rendered: cluster.Rendering{Manifest: m.Source, From: m.SHA256},
	}
}

func stored(t *testing.T, st *store.Store, name string, body []byte) cluster.Manifest {
	t.Helper()
	ref, sum, err := st.PutBody(t.Context(), Cluster, secrets.NewValue(body))
	if err != nil {
		t.Fatal(err)
	}
	return cluster.Manifest{Name: name, Source: cluster.Source{Ref: ref, SHA256: sum}}
}

// demo is the demo's cluster with three control planes and one group of two workers.
func (h *Harness) demo(t *testing.T) cluster.Cluster {
	t.Helper()
	c, err := h.Home.Spec(h.root, Cluster)
	if err != nil {
		t.Fatal(err)
	}
	st, err := store.Create(t.Context(), store.Options{URL: "file://" + filepath.Join(h.dir, "store")})
	if err != nil {
		t.Fatal(err)
	}
	defer func() {
		if err := st.Close(); err != nil {
			t.Errorf("close the store: %v", err)
		}
	}()
	for i, m := range c.Spec.Manifests {
		body, err := os.ReadFile(m.File)
		if err != nil {
			t.Fatal(err)
		}
		c.Spec.Manifests[i] = stored(t, st, m.Name, body)
	}
	c.Spec.NodeGroups = c.Spec.NodeGroups[:1]
	c.Spec.NodeGroups[0].Count = new(2)
	c.Spec.NodeGroups[0].Extensions = h.cloud.extensions
	return c
}
