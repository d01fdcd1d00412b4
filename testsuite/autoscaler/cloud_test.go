//go:build systems

package autoscaler

import (
	"net/http"
	"strings"

	"github.com/ichor-project/ichor/testsuite/autoscaler/wire"
	"github.com/ichor-project/ichor/testsuite/promise"
	"github.com/ichor-project/ichor/testsuite/stack"
)

// prefix is the beginning of the names of a group's machines.
func (s *system) prefix(group string) string { return s.name + "-" + group + "-" }

// servers are the group's machines in the account.
func (s *system) servers(group string) []stack.Resource {
	s.t.Helper()
	a, err := s.Account(s.ctx())
	s.must(err)
	var out []stack.Resource
	for _, r := range a.Machines() {
		if strings.HasPrefix(r.Name, s.prefix(group)) {
			out = append(out, r)
		}
	}
	return out
}

// bill is how many machines of a group were ever created, and how many existed at most at one
// time, by devcloud's timeline.
type bill struct{ Created, Peak int }

func (s *system) bill(group string) bill {
	s.t.Helper()
	b, err := s.Births(s.ctx(), s.prefix(group))
	s.must(err)
	return bill{Created: b.Created, Peak: b.Peak}
}

// beyond is the promise that is broken if a group got more than so many machines. A cloud without tokens may have made a
// duplicate that is gone again.
func (s *system) beyond(group string, most int) promise.Promise {
	s.t.Helper()
	return promise.NoDuplicate.If(chosen.Tokens && s.bill(group).Created > most || len(s.servers(group)) > most)
}

// wantNoneTwice requires that no two machines had the same name. A machine that replaces a late one has another.
func (s *system) wantNoneTwice() {
	s.t.Helper()
	lives, err := s.Lives(s.ctx(), s.name+"-")
	s.must(err)
	a, err := s.Account(s.ctx())
	s.must(err)
	seen, left := map[string]bool{}, map[string]int{}
	for _, m := range a.Machines() {
		left[m.Name]++
	}
	for _, l := range lives {
		if seen[l.Name] {
			promise.NoDuplicate.If(chosen.Tokens || left[l.Name] > 1).Errorf(s.t, "%s was created twice", l.Name)
		}
		seen[l.Name] = true
	}
}

// wantOnlyAsked requires that no group got more machines than the autoscaler has asked for, whatever the answers were. It is for
// systems in which only the autoscaler asks, and no machine is replaced.
func (s *system) wantOnlyAsked() {
	s.t.Helper()
	for _, g := range s.spec.Spec.NodeGroups {
		created, asked := s.bill(g.Name).Created, 0
		for _, c := range s.calls(0, mIncrease, g.Name) {
			asked += int(c.Request.(*wire.NodeGroupIncreaseSizeRequest).GetDelta())
		}
		if created > asked {
			s.beyond(g.Name, asked).Errorf(s.t, "%s got %d machines, the autoscaler has asked for %d", g.Name, created, asked)
		}
	}
}

// fault makes the requests that create machines of a group fail until the test ends.
func (s *system) fault(group, effect string, more map[string]any) (remove func()) {
	s.t.Helper()
	f := map[string]any{"route": chosen.Routes.Machine, "contains": s.prefix(group), "effect": effect, "count": -1}
	for k, v := range more {
		f[k] = v
	}
	id, err := s.Fault(s.ctx(), f)
	s.must(err)
	done := false
	remove = func() {
		if !done {
			done = true
			s.noError(s.Cloud(s.ctx(), http.MethodDelete, "_devcloud/faults/"+id, nil, nil))
		}
	}
	s.t.Cleanup(remove)
	return remove
}

// defect makes the next machines of a group faulty.
func (s *system) defect(group string, count int, faults map[string]any) {
	s.t.Helper()
	s.must(s.Cloud(s.ctx(), http.MethodPost, "_devcloud/guests/defects",
		map[string]any{"name": s.prefix(group), "count": count, "faults": faults}, nil))
}
