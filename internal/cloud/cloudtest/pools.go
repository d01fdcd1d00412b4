package cloudtest

import (
	"context"
	"fmt"
	"net/netip"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/cloud"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/cluster/live"
	"github.com/ichor-project/ichor/internal/secrets"
)

// Stocked is implemented by a Cloud whose provider has Capabilities.Pool. Its UserData is the config of its machines.
type Stocked interface {
	// Target is one that its machines can run.
	Target() cloud.Target
	// Size is the number of its machines, and Configs that of the configs which they have accepted in maintenance mode.
	Size() int
	Configs() int
}

// installRequest passes the names of its callbacks to called.
func installRequest(w Cloud, ref cloud.MachineRef, called func(string)) cloud.InstallRequest {
	return cloud.InstallRequest{
		Ref: ref, Target: w.(Stocked).Target(),
		Record: func(_ context.Context, name string, _ cluster.NodeRecord) error {
			called("record " + name)
			return nil
		},
		Config: func(_ context.Context, name string, _ bool) (secrets.Value, error) {
			called("config " + name)
			return w.UserData(), nil
		},
		MissingLink: func(secrets.Value, netip.Prefix, []live.Link, bool) (string, error) { return "", nil },
	}
}

// install does what a machine of a pool needs in order to run. One of a cloud needs nothing.
func install(t *testing.T, w Cloud, ref cloud.MachineRef, called func(string)) {
	t.Helper()
	until(t, "the machine is installed", func() (bool, error) {
		pool, ok := w.Open(t).(cloud.Pool)
		if !ok {
			return true, nil
		}
		waits, err := pool.InstallMachine(t.Context(), installRequest(w, ref, called))
		return waits == "", err
	})
}

// testInstall takes each step of an installation in another process, and repeats it afterwards.
func testInstall(t *testing.T, w Cloud) {
	if !settings(t, w).Pool {
		return
	}
	m := create(t, w, w.Machine(owner("u1"), "m1"))
	if n := w.(Stocked).Configs(); m.State != cloud.MachineCreating || n != 0 {
		t.Errorf("a machine that was only taken is %s, after %d configs", m.State, n)
	}
	var calls []string
	called := func(what string) { calls = append(calls, what) }
	install(t, w, m.Ref, called)
	install(t, w, m.Ref, called)
	runs(t, w, m.Ref)
	remove(t, w.Open(t), m.Ref)
	install(t, w, m.Ref, called)
	if diff := cmp.Diff([]string{"record " + m.Name, "config " + m.Name}, calls); diff != "" || w.(Stocked).Configs() != 1 {
		t.Errorf("%d configs were sent; calls (-want +got):\n%s", w.(Stocked).Configs(), diff)
	}
}

// testRunsOut takes all machines. One that is given back serves again, but only when it has been reset.
func testRunsOut(t *testing.T, w Cloud) {
	if !settings(t, w).Pool {
		return
	}
	var last cloud.Machine
	for i := range w.(Stocked).Size() {
		last = create(t, w, w.Machine(owner("u1"), fmt.Sprint("m", i)))
	}
	runs(t, w, last.Ref)
	p, other := w.Open(t), w.Machine(owner("u2"), "late")
	if gone, err := p.DeleteMachine(t.Context(), last.Ref); gone || err != nil {
		t.Fatalf("the first DeleteMachine of a machine that runs = %t, %v", gone, err)
	}
	_, err := ensureMachine(p, w, other)(t.Context(), true)
	wantKind(t, err, fault.Capacity)
	remove(t, p, last.Ref)
	if again := create(t, w, other); again.Name != last.Name {
		t.Errorf("after %s was given back, the next machine is %s", last.Name, again.Name)
	}
}
