package api

import (
	"testing"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/model/cluster"
)

// Each reason has its remedy. A smaller size is one only if the group may have it.
func TestGrowthAdvice(t *testing.T) {
	for name, tc := range map[string]struct {
		why    *Failure
		change func(*GroupStatus)
		want   string
	}{
		"quota": {
			why:  &Failure{Kind: fault.Quota},
			want: "ask the cloud for a higher quota, then retry: ichor resume demo/general; or give up these machines: ichor scale demo/general --to 2",
		},
		"at its min": {
			why: &Failure{Kind: fault.Quota}, change: func(s *GroupStatus) { s.Min = 3 },
			want: "ask the cloud for a higher quota, then retry: ichor resume demo/general",
		},
		"sold out": {
			why: &Failure{Kind: fault.Capacity}, change: func(s *GroupStatus) { s.Max = 0 },
			want: "it retries automatically; add other flavors or zones to its alternatives in the cluster's file, then: ichor apply -f FILE",
		},
		"another tool's cluster": {
			why: &Failure{Kind: fault.Quota, Reason: fault.BeyondMax}, change: func(s *GroupStatus) { s.Standalone = true },
			want: "raise its max in the provider's file",
		},
		"the machine does not start": {
			why: &Failure{Kind: fault.NotYet}, change: func(s *GroupStatus) { s.Max = 0 },
			want: "fix the cause, then retry: ichor resume demo/general",
		},
		"the error has a remedy": {
			why: &Failure{Kind: fault.Quota, Remedy: "aws raise it"}, change: func(s *GroupStatus) { s.Max = 0 },
			want: "aws raise it; then retry: ichor resume demo/general",
		},
		"not known": {want: "show its machines with: ichor group demo/general"},
	} {
		t.Run(name, func(t *testing.T) {
			s := noticedGroup(cluster.RoleWorker, 2)
			s.Min, s.Max, s.Target = 1, 5, 3
			s.Members = append(s.Members, GroupMember{MemberStatus: MemberStatus{Name: "demo-2", Phase: MemberFailed}, Failure: tc.why})
			if tc.change != nil {
				tc.change(&s)
			}
			if got := GrowthAdvice(s); string(got) != tc.want {
				t.Errorf("%q, want %q", got, tc.want)
			}
		})
	}
}
