package lives

import (
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/ichor-project/ichor/internal/cloud"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/testsuite/lives/world"
	"github.com/ichor-project/ichor/workflows/api"
)

// StatusOfGroup returns what ichor group prints.
func (l *Life) StatusOfGroup(group string) (s api.GroupStatus) {
	l.T.Helper()
	a := l.Run("group", Demo+"/"+group, "-o", "json")
	if a.Code != 0 || json.Unmarshal([]byte(a.Out), &s) != nil {
		l.T.Fatalf("ichor group: %+v", a)
	}
	return s
}

// WantGroupOfPlanesWithout wants the same three control planes in the cloud, etcd, Kubernetes, the record and their group. No group has failed.
func (l *Life) WantGroupOfPlanesWithout(lost string) {
	l.T.Helper()
	want, got := l.Names(Planes), map[string][]string{"etcd": nil, "Kubernetes": nil, "the record": nil, "the group": nil}
	if len(want) != 3 || slices.Contains(want, lost) {
		l.T.Fatalf("the control planes are %v, without a replacement of %s", want, lost)
	}
	for _, m := range l.Machines(Planes) {
		if m.Ready && m.EtcdMember {
			got["etcd"] = append(got["etcd"], m.Name)
		}
	}
	for name := range l.World.NodeObjects(Demo) {
		if GroupOf(name) == Planes {
			got["Kubernetes"] = append(got["Kubernetes"], name)
		}
	}
	for _, n := range l.Record().ControlPlanes {
		got["the record"] = append(got["the record"], n.Name)
	}
	for _, m := range l.StatusOfGroup(Planes).Members {
		got["the group"] = append(got["the group"], m.Name)
	}
	for where, names := range got {
		if slices.Sort(names); !slices.Equal(names, want) {
			l.T.Fatalf("%s has %v, want %v", where, names, want)
		}
	}
	for _, g := range []string{Planes, Workers} {
		if f := l.StatusOfGroup(g).Failure; f != nil {
			l.T.Fatalf("group %s has failed: %s", g, f.Message)
		}
	}
}

// WantGroupOfWorkers wants that the group and the cloud have the same ready machines, as many as the target.
func (l *Life) WantGroupOfWorkers(target int) {
	l.T.Helper()
	s := l.StatusOfGroup(Workers)
	var ready []string
	for _, m := range s.Members {
		if m.Phase == api.MemberReady {
			ready = append(ready, m.Name)
		}
	}
	if s.Target != target || len(ready) != target {
		l.T.Fatalf("the target is %d, and %v are ready; want %d", s.Target, ready, target)
	}
	l.WantServing(Workers, ready...)
}

const (
	OldOffice = "127.0.0.1"
	NewOffice = "203.0.113.7"
	NewAdmins = "network.adminCIDRs: [" + NewOffice + "/32]"
	LockedOut = "probably locked out"
)

// WantOnlyNewOffice requires a cluster that works from the new address, and admits the old one nowhere.
func (s *Initial) WantOnlyNewOffice() {
	s.T.Helper()
	if s.World.AdmitsAnywhere(OldOffice) || s.World.ForwardsTalos() {
		s.T.Fatalf("the old address is admitted: %t; the listener is left: %t", s.World.AdmitsAnywhere(OldOffice), s.World.ForwardsTalos())
	}
	s.Exits(0, "backup demo")
	s.WantNoDrift()
	s.Await("the status forgets the lock-out", func() bool { return !strings.Contains(s.Run("status", Demo).Out, "✘ the worker is "+LockedOut) })
}

func Blackhole(to string) string {
	return "{apiVersion: v1alpha1, kind: BlackholeRouteConfig, name: " + to + "}"
}

// Configured returns the machines that have got a config since an event, in order.
func (l *Life) Configured(since int) (out []string) {
	for _, e := range l.World.Events()[since:] {
		if slices.Contains([]world.Kind{world.Tried, world.Applied, world.Staged}, e.Kind) && !slices.Contains(out, e.Machine) {
			out = append(out, e.Machine)
		}
	}
	return out
}

// Volumes is a life in which people turn encryption on and off.
type Volumes struct {
	*Life
	// Born says whether each machine was made with encryption.
	Born map[string]bool
}

// With runs a command with a file, and checks its exit code and its output.
func (v Volumes) With(text string, code int, command string, want ...string) {
	v.T.Helper()
	args := strings.Fields(command)
	v.Say("  ichor %s", command)
	a := v.RunWith(text, args...)
	if a.Code != code || slices.ContainsFunc(want, func(w string) bool { return !strings.Contains(a.Out+a.ErrOut, w) }) {
		v.T.Fatalf("ichor %s: exit code %d, want %d and %q:\n%s%s", command, a.Code, code, want, a.Out, a.ErrOut)
	}
}

func (l *Life) WorkerGroup() (s api.GroupStatus) {
	l.T.Helper()
	v, err := l.Client.QueryWorkflow(l.T.Context(), cluster.GroupID(Demo, Workers), "", api.QueryGroup)
	l.Must(err)
	l.Must(v.Get(&s))
	return s
}

// EmptyEndpoint removes all members of the load balancer, without Ichor.
func (l *Life) EmptyEndpoint() {
	rec, ctx := l.Record(), l.T.Context()
	p, _, err := l.World.Clouds().Open(ctx, rec.Spec.Cloud)
	l.Must(err)
	infra, _ := p.(cloud.Infrastructure)
	have, err := infra.ListResources(ctx, cloud.Owner{Cluster: rec.Ref})
	l.Must(err)
	_, err = infra.SyncMembers(ctx, cloud.SyncMembersRequest{Owner: cloud.Owner{Cluster: rec.Ref}, Have: have})
	l.Must(err)
}

// AwaitThirdWorker returns as soon as the cloud has a third machine for the worker nodes.
func (l *Life) AwaitThirdWorker() {
	for end := time.Now().Add(Patience); len(l.Machines(Workers)) < 3; time.Sleep(time.Second) {
		if time.Now().After(end) {
			l.T.Fatal("no machine is created")
		}
	}
}

// NewestTalos takes another machine token without a reboot.
var NewestTalos = File{Planes: 1, Max: 3, Talos: len(TalosVersions) - 1}

// MachineTokens returns the different ones of the nodes.
func (l *Life) MachineTokens() (out []string) {
	for _, m := range l.World.Machines() {
		out = append(out, m.MachineToken)
	}
	slices.Sort(out)
	return slices.Compact(out)
}

// officeAddress is the public address of the worker after so many moves.
func officeAddress(moves int) string {
	if moves == 0 {
		return OldOffice
	}
	return fmt.Sprint("203.0.113.", moves)
}

// IsReady reports whether the node with a name is.
func (l *Life) IsReady(node string) bool {
	return slices.ContainsFunc(l.OwnMachines(), func(m world.Machine) bool { return m.Name == node && m.Ready })
}

// StoreVolume is that of file.stores. The world sees to it that no machine is deleted with it, until people give it up.
const StoreVolume = "u-store"

const Claim = "db/data-0"

// Names returns the names of the machines of a group, also of dead ones, sorted.
func (l *Life) Names(group string) (out []string) {
	for _, m := range l.OwnMachines() {
		if m.Group == group {
			out = append(out, m.Name)
		}
	}
	return slices.Sorted(slices.Values(out))
}

// WantServing wants a group to have these nodes, ready and not cordoned.
func (l *Life) WantServing(group string, want ...string) {
	l.T.Helper()
	if got := l.Names(group); !slices.Equal(got, slices.Sorted(slices.Values(want))) {
		l.T.Fatalf("group %s has %s, not %s", group, got, want)
	}
	for _, m := range l.Machines(group) {
		if !m.Ready || m.Cordoned {
			l.T.Fatalf("%s is ready: %t, cordoned: %t", m.Name, m.Ready, m.Cordoned)
		}
	}
}
