package scaling

import (
	"encoding/json"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"pgregory.net/rapid"

	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/workflows/api"
)

// Any requests, valid or not, repeated and cancelled, while machines are created.
func TestApply(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		s := State{Facts: api.GroupFacts{Cluster: cluster.Ref{Name: "demo", UID: "u"}, Group: "workers", Role: cluster.RoleWorker, Min: 1, Max: 8}}
		// Ids may begin with other ids.
		id := rapid.StringMatching(`[a-f](-[0-2]?)?`)
		added, cancelled := map[string]Request{}, map[string]bool{} // the request of each placeholder, and the ids that were cancelled
		for step := range rapid.IntRange(1, 40).Draw(t, "steps") {
			target := rapid.IntRange(0, 9).Draw(t, "target")
			r := Request{Op: rapid.SampledFrom(Ops).Draw(t, "op"), Now: time.Unix(int64(step), 0), Awaited: rapid.Bool().Draw(t, "awaited")}
			r.RequestID, r.Cancel, r.Delta, r.Target = id.Draw(t, "request"), id.Draw(t, "cancel"), rapid.IntRange(-1, 4).Draw(t, "delta"), &target
			r.Cluster.UID = rapid.SampledFrom([]string{"", "", "u", "u", "other"}).Draw(t, "uid")
			for i, m := range s.Members {
				switch rapid.IntRange(0, 3).Draw(t, "member") {
				case 0:
					r.Nodes = append(r.Nodes, m.Instance)
				case 1:
					s.Members[i].CloudID = fmt.Sprint("i-", i)
				}
			}
			before := encode(t, s)
			next, effect := Apply(s, r)
			if encode(t, s) != before {
				t.Fatalf("%+v changed the state before it", r)
			}
			again, repeated := Apply(next, r)
			if diff := cmp.Diff(next, again); diff != "" || !repeated.Repeated || len(repeated.Added)+len(repeated.Removed) > 0 {
				t.Fatalf("%+v counted twice: %+v\n%s", r, repeated, diff)
			}
			if problem := check(s, r, next, effect); problem != "" {
				t.Fatalf("%s: %+v of %+v", problem, effect, r)
			}
			for _, m := range effect.Added {
				if added[m.Instance].Op != "" || cancelled[r.RequestID] {
					t.Fatalf("%s is added twice, or after its cancellation", m.Instance)
				}
				added[m.Instance] = r
			}
			if r.Op == api.SignalCancelRequest && effect.Result.Accepted && !effect.Repeated {
				cancelled[r.Cancel] = true
				for i, m := range s.Members {
					undone := m.Counted() && added[m.Instance].RequestID == r.Cancel && added[m.Instance].Op == api.SignalIncreaseSize
					if slices.Contains(effect.Removed, i) != undone {
						t.Fatalf("the cancellation of %s and %s: %+v", r.Cancel, m.Instance, effect)
					}
				}
			}
			s = next
		}
	})
}

func TestCancellationOfAnIDThatAnotherContinuesWithAHyphen(t *testing.T) {
	s := State{Facts: api.GroupFacts{Role: cluster.RoleWorker, Max: 2}}
	for _, id := range []string{"r", "r-"} {
		s, _ = Apply(s, Request{Op: api.SignalIncreaseSize, ScaleRequest: api.ScaleRequest{RequestID: id, Delta: 1}})
	}
	for release2, want := range map[bool][]int{false: {0}, true: {0, 1}} {
		_, effect := Apply(s, Request{Op: api.SignalCancelRequest, ScaleRequest: api.ScaleRequest{RequestID: "c", Cancel: "r"}, Release2: release2})
		if !slices.Equal(effect.Removed, want) {
			t.Errorf("in a run of 0.8.0 (%t) it removes %v, want %v", release2, effect.Removed, want)
		}
	}
}

// check returns what is wrong with the effect of a request.
func check(s State, r Request, next State, effect Effect) string {
	before, after := s.Target(), next.Target()
	switch {
	case after != before+len(effect.Added)-len(effect.Removed), !effect.Repeated && effect.Result.Target != after:
		return "the state, the effect and the result disagree"
	case effect.Repeated || !effect.Result.Accepted:
		if !api.Equal(s.Members, next.Members) || s.Paused != next.Paused || s.Generation != next.Generation {
			return "a refused or repeated request has an effect"
		}
	case r.Cluster.UID == "other", r.Awaited && s.Paused != nil && after != before && r.Op != api.SignalCancelRequest:
		return "a request for another cluster, or an update during a pause, is accepted"
	case r.Op == api.SignalIncreaseSize && (after != before+r.Delta || r.Awaited && after > s.Facts.Max),
		r.Op == api.SignalSetTarget && (after != *r.Target || after < s.Facts.Min || after > s.Facts.Max),
		r.Op == api.SignalDecreaseTargetSize && (after >= before || after < before-r.Delta),
		r.Op == api.SignalDeleteNodes && r.Awaited && after < s.Facts.Min:
		return fmt.Sprintf("the target went from %d to %d", before, after)
	case r.Op == api.SignalPause && (next.Paused == nil || s.Paused != nil && next.Paused != s.Paused), r.Op == api.SignalResume && next.Paused != nil:
		return "the pause is wrong"
	}
	for i, m := range s.Members {
		removed := slices.Contains(effect.Removed, i)
		named := m.Counted() && slices.Contains(r.Nodes, m.Instance) && effect.Result.Accepted && !effect.Repeated
		if r.Op == api.SignalDecreaseTargetSize && removed && m.CloudID != "" || r.Op == api.SignalDeleteNodes && removed != named {
			return "the wrong member is removed or kept: " + m.Instance
		}
	}
	return ""
}

func encode(t *rapid.T, s State) string {
	out, err := json.Marshal(s)
	if err != nil {
		t.Fatal(err)
	}
	return string(out)
}
