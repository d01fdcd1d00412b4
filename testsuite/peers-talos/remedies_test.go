//go:build systems

package peerstalos

import (
	"context"
	"fmt"
	"io"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/ichor-project/ichor/activities"
	"github.com/ichor-project/ichor/activities/backup"
	"github.com/ichor-project/ichor/activities/etcdact"
	"github.com/ichor-project/ichor/activities/wire"
	"github.com/ichor-project/ichor/internal/base/remedy"
	"github.com/ichor-project/ichor/internal/model/cluster/live"
	"github.com/ichor-project/ichor/internal/secrets"
	"github.com/ichor-project/ichor/testsuite/advice"
	"github.com/ichor-project/ichor/testsuite/devcloud/guest"
	"github.com/ichor-project/ichor/testsuite/devcloud/talosnode"
	"github.com/ichor-project/ichor/testsuite/devcloud/talosnode/nodetest"
	"github.com/ichor-project/ichor/testsuite/fixture"
	"github.com/ichor-project/ichor/testsuite/lives/activitytest"
	"github.com/ichor-project/ichor/testsuite/stack"
)

// withoutVersion drops the versions from the answers of nodes, as they are missing early in a boot.
type withoutVersion struct{ activities.Machines }

func (w withoutVersion) Facts(ctx context.Context, bundle secrets.Value, address string) (live.NodeFacts, error) {
	f, err := w.Machines.Facts(ctx, bundle, address)
	f.Version = ""
	return f, err
}

func TestAdviceForNodesAndEtcd(t *testing.T) {
	l, p := nodetest.New(t), nodetest.NewPKI(t, "v1.13")
	var servers []guest.Server
	for i := range 3 {
		servers = append(servers, l.Server(fmt.Sprint("demo-cp-", i), p.ControlPlane(), withOldTalos))
	}
	a := newAdvised(t, l, p, servers...)
	var last live.EtcdHealth
	stack.Until(t, "etcd has three voters", func() bool {
		var err error
		last, err = a.machines.EtcdHealth(t.Context(), a.bundle, a.address(2))
		return err == nil && len(last.Members) == 3 && !slices.ContainsFunc(last.Members, func(m live.EtcdMember) bool { return m.Learner })
	})
	person, first := a.person(a.preflight), l.Fleet.Node(servers[0].UUID)

	first.Inject(talosnode.Faults{EtcdAlarm: "NOSPACE"})
	advice.Follow(t, person, "NOSPACE on member", remedy.FreeEtcdSpace(a.address(0), a.address(1), a.address(2)))

	first.Inject(talosnode.Faults{InstallExitCode: 1})
	a.must(a.machines.Pull(t.Context(), a.bundle, a.address(0), a.installer("", newTalos), live.SystemImage, nil))
	_, err := a.machines.Install(t.Context(), a.bundle, a.address(0), a.installer("", newTalos), "", nil)
	advice.Look(t, a.person(func() string { return fmt.Sprint(err) }), "exit code 1", remedy.InstallerLog(a.address(0)), "installation failed")

	a.ctl.says([]string{"-n", a.address(2), "shutdown", "--force", "--wait=false"})
	a.nodes = a.nodes[:2]
	advice.Follow(t, person, "member demo-cp-2 is not a control plane", remedy.RemoveEtcdMember(a.address(0), last.MemberID))

	l.Fleet.Node(servers[1].UUID).Inject(talosnode.Faults{NTPNeverSyncs: true})
	a.ctl.says([]string{"-n", a.address(1), "reboot", "--wait=false"})
	a.ctl.says([]string{"-n", a.address(1), "service", "etcd"}, "waiting for time")
	advice.Look(t, person, etcdact.EtcdDown, remedy.Services(a.address(1)), "waiting for time")

	a.machines = withoutVersion{a.machines}
	advice.Look(t, person, "does not report its version", remedy.KernelLog(a.address(1)), "booting Talos "+oldTalos)
}

// unchangedFiles send snapshots as they are.
type unchangedFiles struct{ backup.SnapshotFiles }

func (unchangedFiles) Raise(_ context.Context, write func(io.Writer) error, use func(io.Reader) error) error {
	var snapshot strings.Builder
	if err := write(&snapshot); err != nil {
		return err
	}
	return use(strings.NewReader(snapshot.String()))
}

func TestAdviceForAnIncompleteRestore(t *testing.T) {
	l, p := nodetest.New(t), nodetest.NewPKI(t, "v1.13")
	lost, found := l.Server("demo-cp-0", p.ControlPlane(), withOldTalos), l.Server("demo-cp-1", p.ControlPlane(), withOldTalos)
	a := newAdvised(t, l, p, lost)
	var snapshot strings.Builder
	stack.Eventually(t, "a snapshot", func(ctx context.Context) error {
		snapshot.Reset()
		return a.machines.Snapshot(ctx, a.bundle, a.address(0), &snapshot)
	})
	l.Fleet.Node(lost.UUID).Destroy()
	a.boot(found)
	l.Fleet.Node(found.UUID).Inject(talosnode.Faults{RecoveryBreaksOff: true})
	a.env = []string{"TALOSCONFIG=" + newTalosctl(t, p, found).talosconfig}
	stored, err := a.recorded.Kept.EnsureStream(t.Context(), fixture.Ref, "etcd/before", func(w io.Writer) error {
		_, err := io.WriteString(w, snapshot.String())
		return err
	})
	a.must(err)

	restores := &backup.Restores{
		Store: a.recorded.Kept, Files: unchangedFiles{}, Machines: a.machines, Etcd: a.recorded.Etcd, Now: time.Now,
		Timing: wire.Timing{Poll: 100 * time.Millisecond, Bootstrap: stack.Patience},
	}
	person := a.person(func() string {
		err = fixture.Execute(t, nil, func(ctx context.Context) error {
			return restores.RestoreEtcd(ctx, backup.RestoreEtcdInput{
				NodeWorkInput: activities.NodeWorkInput{Ref: fixture.Ref, Target: a.nodes[1]}, Replaces: activitytest.Plane(1).Node.MachineID, Snapshot: stored,
			})
		})
		return fmt.Sprint(err)
	})
	types := person.Types
	person.Types = func(words []string) string { return types(append(words, "--wait=false")) } // talosctl does not see the end of a simulated reset
	advice.Follow(t, person, "its data is incomplete", remedy.WipeEtcd(a.address(1)))
	a.must(err)
}
