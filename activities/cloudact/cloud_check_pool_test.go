package cloudact_test

import (
	"context"
	"testing"

	"github.com/ichor-project/ichor/activities"
	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/testsuite/fixture"
)

// oneOther lists one cluster, whose record cannot be read.
type oneOther struct{ fixture.Records }

func (oneOther) Names(context.Context) ([]string, error) { return []string{"other"}, nil }

func TestAnUnreadRecordMayHaveTheVirtualIP(t *testing.T) {
	for kind, waits := range map[fault.Kind]bool{fault.Unavailable: true, fault.RateLimited: true, fault.Invalid: false} {
		store := oneOther{fixture.Records{Err: fault.New(kind, "read record", "it fails")}}
		err := activities.RefuseUsedVIP(t.Context(), store, "demo", cluster.Spec{Endpoint: cluster.Endpoint{VIP: "192.0.2.10"}})
		if (err != nil) != waits || waits && !fault.Is(err, kind) {
			t.Errorf("a record that fails with %s: got %v", kind, err)
		}
	}
}
