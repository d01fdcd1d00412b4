package etcdact

import (
	"fmt"
	"strings"
	"testing"

	"pgregory.net/rapid"

	"github.com/ichor-project/ichor/activities/wire"
	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/model/cluster"
)

// A running machine that does not answer proves nothing, and a leader proves that etcd works,
// whatever the other control planes report.
func TestLossNeedsEveryControlPlane(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		p := etcdPlanes{hint: "look there"}
		proven := true
		for i := range rapid.IntRange(1, 7).Draw(t, "control planes") {
			answer := rapid.SampledFrom([]fault.Answer{fault.Yes, fault.No, fault.NoAnswer}).Draw(t, "answer")
			p.list = append(p.list, etcdPlane{UpgradeTarget: wire.UpgradeTarget{Node: cluster.NodeAddress{Name: fmt.Sprint("cp-", i)}}, lost: answer})
			proven = proven && answer == fault.Yes
		}
		err := fault.Prove("restore", p.lossProofs(EtcdLossInput{Ref: cluster.Ref{Name: "demo"}})...)
		if (err == nil) != proven {
			t.Fatalf("proven %v, got %v", proven, err)
		}
		if err != nil && !strings.Contains(err.Error(), "Etcd works") && !strings.Contains(err.Error(), "look there") {
			t.Fatalf("it does not say what to do: %v", err)
		}
	})
}
