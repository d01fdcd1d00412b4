package groupview

import (
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/ichor-project/ichor/workflows/api"
)

func TestMemosAreCounted(t *testing.T) {
	m := api.GroupMemo{
		Ready: 3, Wanted: []api.InstanceRange{{From: 2, To: 4}, {From: 0, To: 0}},
		Others: []api.MemoInstance{{Phase: api.MemberBooting}, {Phase: api.MemberFailed}, {Phase: api.MemberDraining}, {Phase: api.MemberGone}},
	}
	if diff := cmp.Diff(Counts{Ready: 3, Creating: 5, Failed: 1, Deleting: 1}, countMemo(m)); diff != "" {
		t.Error(diff)
	}
}
