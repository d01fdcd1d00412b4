package runbook

import (
	"testing"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/workflows/api"
)

// The field Machine says which member has failed.
func TestKindOfFailure(t *testing.T) {
	for _, tc := range []struct {
		failure api.Failure
		want    fault.Kind
	}{
		{api.Failure{Kind: fault.Quota, Machine: "demo-cp-a", Message: "the account is full"}, fault.Quota},
		{api.Failure{Kind: fault.Quota, Machine: "demo-cp-b", Message: "demo-cp-a: no"}, fault.Unavailable},
		{api.Failure{Kind: fault.Quota, Message: "placement groups: no"}, fault.Unavailable},
	} {
		c := ControlPlanes{Runbook: &Runbook{Groups: map[string]*GroupView{cluster.ControlPlaneGroup: {Failure: &tc.failure}}}}
		if got := c.kindOfFailure("demo-cp-a"); got != tc.want {
			t.Errorf("%+v: %s, want %s", tc.failure, got, tc.want)
		}
	}
}
