package groupview

import (
	"strings"
	"testing"
	"time"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/service/ops/report"
	"github.com/ichor-project/ichor/internal/service/ops/runs"
	"github.com/ichor-project/ichor/testsuite/fixture/opstest"
	"github.com/ichor-project/ichor/workflows/api"
)

func TestWhenAGroupHasSettled(t *testing.T) {
	now := time.Now()
	ready, booting := opstest.Member("a-b-aaaaa", api.MemberReady, nil), opstest.Member("a-b-bbbbb", api.MemberBooting, nil)
	wanted, leaving := opstest.Member("a-b-ccccc", api.MemberWanted, nil), opstest.Member("a-b-ddddd", api.MemberDeleting, nil)
	broken := opstest.Member("a-b-eeeee", api.MemberFailed, &api.Failure{Kind: fault.Capacity, Message: "sold out"})
	gone := opstest.Member("a-b-fffff", api.MemberGone, nil)
	backoff := &api.BackoffStatus{Until: now.Add(time.Minute), Failures: 1}
	paused := &api.PauseStatus{Reason: "mine"}
	group := func(target int, ms ...api.GroupMember) api.GroupStatus {
		return api.GroupStatus{Target: target, Members: ms}
	}
	with := func(s api.GroupStatus, change func(*api.GroupStatus)) api.GroupStatus {
		change(&s)
		return s
	}
	for _, tc := range []struct {
		name string
		s    api.GroupStatus
		done bool
		code int
		says string
	}{
		{"all ready", group(1, ready, gone), true, report.ExitOK, ""},
		{"none wanted", group(0), true, report.ExitOK, ""},
		{"one boots", group(2, ready, booting), false, 0, ""},
		{"not listed yet", group(2, ready), false, 0, ""},
		{"one leaves", group(1, ready, leaving), false, 0, ""},
		{"one failed, one still boots", group(3, ready, booting, broken), false, 0, ""},
		{"one failed", group(2, ready, broken), true, report.ExitFailed, "1 of 2 ready, 1 failed: a-b-eeeee: sold out (Capacity)"},
		{
			"waits for the end of a backoff", with(group(2, ready, wanted), func(s *api.GroupStatus) { s.Backoff = backoff }), true, report.ExitFailed,
			"backs off until",
		},
		{"backoff is over", with(group(2, ready, wanted), func(s *api.GroupStatus) {
			s.Backoff = &api.BackoffStatus{Until: now.Add(-time.Second)}
		}), false, 0, ""},
		{"paused with all ready", with(group(1, ready), func(s *api.GroupStatus) { s.Paused = paused }), true, report.ExitOK, ""},
		{
			"paused with one wanted", with(group(2, ready, wanted), func(s *api.GroupStatus) { s.Paused = paused }), true, report.ExitConflict,
			"paused (mine); resume it with: ichor resume demo/worker",
		},
		{"paused while one boots", with(group(2, ready, booting), func(s *api.GroupStatus) { s.Paused = paused }), false, 0, ""},
		{"parked", with(group(2, ready, wanted), func(s *api.GroupStatus) { s.Blocked = "no token" }), false, 0, ""},
		{"ending", with(group(1, leaving), func(s *api.GroupStatus) { s.Ending = true }), true, report.ExitFailed, "the group is being deleted"},
	} {
		t.Run(tc.name, func(t *testing.T) {
			done, err := GroupDone(runs.GroupName{Cluster: "demo", Group: "worker"}, tc.s, now)
			if done != tc.done {
				t.Fatalf("settled: %v, want %v (%v)", done, tc.done, err)
			}
			if done && report.ExitCode(err) != tc.code {
				t.Errorf("exit code %d, want %d (%v)", report.ExitCode(err), tc.code, err)
			}
			if tc.says != "" && (err == nil || !strings.Contains(err.Error(), tc.says)) {
				t.Errorf("error %v, want %q", err, tc.says)
			}
		})
	}
}
