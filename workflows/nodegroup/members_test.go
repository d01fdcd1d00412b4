package nodegroup

import (
	"testing"

	"github.com/ichor-project/ichor/workflows/api"
)

// A create that has failed once is not in flight, whatever its note says.
func TestCreatesInFlightFollowFromTheField(t *testing.T) {
	for _, tc := range []struct {
		member api.Member
		want   bool
	}{
		{api.Member{GroupMember: api.GroupMember{MemberStatus: api.MemberStatus{Phase: api.MemberCreating}}}, true},
		{api.Member{GroupMember: api.GroupMember{MemberStatus: api.MemberStatus{Phase: api.MemberCreating, Note: "asks for its machine"}}}, true},
		{api.Member{GroupMember: api.GroupMember{MemberStatus: api.MemberStatus{Phase: api.MemberCreating}}, CreateFailed: true}, false},
		{api.Member{GroupMember: api.GroupMember{MemberStatus: api.MemberStatus{Phase: api.MemberReady}}}, false},
	} {
		l := memberList{state: api.GroupState{Members: []*api.Member{&tc.member}}}
		if got := l.hasCreatesInFlight(); got != tc.want {
			t.Errorf("%+v: %v, want %v", tc.member, got, tc.want)
		}
	}
}
