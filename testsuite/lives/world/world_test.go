package world_test

import (
	"bytes"
	"fmt"
	"io/fs"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/ichor-project/ichor/activities"
	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/clients/gitsource"
	"github.com/ichor-project/ichor/internal/clients/talos/imagefactory"
	"github.com/ichor-project/ichor/internal/cloud"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/cluster/live"
	"github.com/ichor-project/ichor/internal/secrets"
	"github.com/ichor-project/ichor/testsuite/lives/world"
)

// fixture is a ready cluster with the control planes cp0 to cp2 and the worker w0, which the test changes in Ichor's place.
type fixture struct {
	*world.World
	t         *testing.T
	rec       cluster.Record
	bundle    secrets.Value
	provider  cloud.Provider
	addresses map[string]string
}

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

func (f *fixture) ok(err error) {
	f.t.Helper()
	if err != nil {
		f.t.Fatal(err)
	}
	time.Sleep(time.Minute)
}

func newFixture(t *testing.T) *fixture {
	f := &fixture{World: world.New(t), t: t, addresses: map[string]string{}}
	ctx := t.Context()
	f.rec = cluster.Record{Ref: cluster.Ref{Name: "demo", UID: "u1"}, Phase: cluster.PhaseReady, Endpoint: "https://198.51.100.1:6443"}
	f.rec.Spec.Cloud, f.rec.Spec.Network.CIDR = cluster.Cloud{Provider: "cloudscale", Zone: "lpg1"}, "10.0.0.0/24"
	f.rec.Spec.Talos.Version, f.rec.Spec.Kubernetes.Version = "v1.13.5", "v1.35.2"
	f.rec.Spec.NodeGroups, f.rec.Spec.Network.AdminCIDRs = []cluster.NodeGroup{{Name: "w"}}, []string{"127.0.0.0/8"}
	f.rec.Pinned = must(f.Factory().Pin(ctx, f.rec.Spec.Talos, "v1.35.2", imagefactory.Target{Platform: "openstack", Arch: "amd64", Format: "qcow2"}))
	f.bundle = must(f.Configs().NewBundle(f.rec.Pinned.Contract))
	must(f.Store().PutRecord(ctx, f.rec, 0))
	f.provider, _, _ = f.Clouds().Open(ctx, f.rec.Spec.Cloud)
	image, err := f.provider.(cloud.Images).EnsureImage(ctx, cloud.EnsureImageRequest{
		Spec: cloud.ImageSpec{Name: f.rec.Pinned.Image, URL: f.rec.Pinned.ImageURL}, User: cloud.Owner{Cluster: f.rec.Ref}, Create: true,
	})
	f.ok(err)
	f.rec.Pinned.ImageID = image.Image.ID
	for _, name := range []string{"cp0", "cp1", "cp2", "w0"} {
		f.ok(f.create(name))
	}
	f.ok(f.Talos().Bootstrap(ctx, f.bundle, f.addresses["cp0"]))
	return f
}

func roleOf(name string) cluster.Role {
	if strings.HasPrefix(name, "cp") {
		return cluster.RoleControlPlane
	}
	return cluster.RoleWorker
}

func (f *fixture) config(name, patch string) secrets.Value {
	req := activities.UserDataRequest{
		Record: f.rec, Bundle: f.bundle, Base: must(f.Configs().Base(f.rec, f.bundle, roleOf(name))),
		Role: roleOf(name), Group: name[:len(name)-1], Machine: name,
	}
	if patch != "" {
		req.Bodies = []cluster.Patch{{Body: []byte(patch)}}
	}
	config, _, err := f.Configs().UserData(req)
	return must(config, err)
}

func (f *fixture) create(name string) error {
	made, err := f.provider.EnsureMachine(f.t.Context(), cloud.EnsureMachineRequest{
		Spec:   cloud.MachineSpec{ID: name, Name: name, Owner: cloud.Owner{Cluster: f.rec.Ref}, Role: roleOf(name), ImageID: f.rec.Pinned.ImageID},
		Create: true, UserData: f.config(name, ""),
	})
	if err == nil {
		f.addresses[name] = made.Machine.Public
	}
	return err
}

func (f *fixture) reboot(name string) error {
	return f.Talos().Reboot(f.t.Context(), f.bundle, f.addresses[name], live.RebootDefault)
}

func (f *fixture) ready() (names []string) {
	for _, m := range f.Machines() {
		if m.Ready {
			names = append(names, m.Name)
		}
	}
	return names
}

func (f *fixture) wantReady(want string) {
	f.t.Helper()
	if got := strings.Join(f.ready(), " "); got != want {
		f.t.Errorf("ready: %q, want %q", got, want)
	}
}

func TestBrokenPromisesAreNoted(t *testing.T) {
	for _, c := range []struct {
		name, want string
		act        func(*fixture)
	}{
		{"one control plane reboots", "", func(f *fixture) { f.ok(f.reboot("cp0")) }},
		{"two reboot at once", "quorum", func(f *fixture) {
			must(0, f.reboot("cp0"))
			f.ok(f.reboot("cp1"))
		}},
		{"one reboots while another is dead", "quorum", func(f *fixture) {
			f.Kill("cp0")
			time.Sleep(time.Minute)
			f.ok(f.reboot("cp1"))
		}},
		{"a drained worker reboots", "", func(f *fixture) {
			api := must(f.Kube().Open(f.t.Context(), f.rec, f.bundle, ""))
			f.ok(api.HoldNode(f.t.Context(), "w0", "test", true))
			must(api.DrainRound(f.t.Context(), live.Drain{Node: live.NodeID{Name: "w0"}}))
			f.ok(f.reboot("w0"))
		}},
		{"a worker reboots with its pod", "budget", func(f *fixture) { f.ok(f.reboot("w0")) }},
		{"a create is repeated too soon", "second machine", func(f *fixture) {
			f.Set(world.CreatesUnanswered, true)
			_ = f.create("w1") // its answer is lost
			f.Heal()
			f.ok(f.create("w1"))
		}},
		{"an older Talos is installed", "Talos goes down", func(f *fixture) {
			const image = "factory.invalid/installer/abc:v1.13.4"
			f.ok(f.Talos().Pull(f.t.Context(), f.bundle, f.addresses["w0"], image, live.SystemImage, nil))
			must(f.Talos().Install(f.t.Context(), f.bundle, f.addresses["w0"], image, "", nil))
		}},
		{"an older kubelet is applied", "kubelet goes down", func(f *fixture) {
			older := bytes.ReplaceAll(f.config("w0", "").Reveal(), []byte("v1.35.2"), []byte("v1.35.1"))
			f.ok(f.Talos().Apply(f.t.Context(), f.bundle, f.addresses["w0"], secrets.NewValue(older), false))
		}},
	} {
		t.Run(c.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				f := newFixture(t)
				c.act(f)
				if got := strings.Join(f.Violations(), "\n"); (got == "") != (c.want == "") || !strings.Contains(got, c.want) {
					t.Errorf("violations: %q, want %q", got, c.want)
				}
			})
		})
	}
}

func TestAStagedConfigTakesEffectAtTheNextBoot(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFixture(t)
		bad := f.config("w0", fmt.Sprintf("machine: {env: {A: %s}}", world.Broken))
		if err := f.Talos().Apply(t.Context(), f.bundle, f.addresses["w0"], bad, false); !fault.Is(err, fault.Invalid) {
			t.Errorf("Talos 1.13 takes another environment at once: %v", err)
		}
		f.ok(f.Talos().Apply(t.Context(), f.bundle, f.addresses["w0"], bad, true))
		f.wantReady("cp0 cp1 cp2 w0")
		f.Crash("w0")
		time.Sleep(time.Minute)
		f.wantReady("cp0 cp1 cp2")
	})
}

func TestEtcdReturnsFromASnapshot(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFixture(t)
		var snapshot bytes.Buffer
		f.ok(f.Talos().Snapshot(t.Context(), f.bundle, f.addresses["cp0"], &snapshot))
		f.Vanish("cp0")
		f.Kill("cp1")
		f.ok(f.create("cp3"))
		f.wantReady("")
		f.ok(f.Talos().Recover(t.Context(), f.bundle, f.addresses["cp3"], &snapshot))
		if !f.Quorum("demo") || len(f.Objects("demo")) != 1 {
			t.Errorf("quorum: %t, objects: %v", f.Quorum("demo"), f.Objects("demo"))
		}
	})
}

func TestTheStoreIsAwayForAllButTheTest(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := world.New(t)
		w.Set(world.StoreAway, true)
		if err := w.Store().Ready(t.Context()); !fault.Is(err, fault.Unavailable) {
			t.Errorf("the store answers: %v", err)
		}
		if err := w.Observed().Ready(t.Context()); err != nil {
			t.Error(err)
		}
	})
}

func TestGitTellsACommitFromAForcePush(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		repo := world.New(t).Repository("clusters")
		branch := gitsource.Branch{URL: repo.URL, Name: "main"}
		first := repo.Commit(map[string]string{"a/one.yaml": "1", "two.yaml": "2"})
		second := repo.Commit(map[string]string{"a/one.yaml": "3"})
		c := must(branch.Read(t.Context(), first))
		if got := string(must(fs.ReadFile(c.Files, "a/one.yaml"))); got != "3" || c.ID != second {
			t.Errorf("commit %s has %q", c.ID, got)
		}
		repo.ForcePush(nil)
		if _, err := branch.Read(t.Context(), second); !fault.Is(err, fault.Conflict) {
			t.Errorf("the rewritten history is followed: %v", err)
		}
	})
}
