package plan

import (
	"errors"
	"strings"
	"testing"

	"pgregory.net/rapid"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/cluster/live"
)

// A cluster gets its own database, or an empty one if it brings the objects, and never what another has written.
func TestRefuseDatabase(t *testing.T) {
	own, earlier, other := cluster.Ref{Name: "demo", UID: "u2"}, cluster.Ref{Name: "demo", UID: "u1"}, cluster.Ref{Name: "other", UID: "u3"}
	rapid.Check(t, func(t *rapid.T) {
		has := live.DatabaseState{
			Address: "db:5432/k8s", Owner: rapid.SampledFrom([]cluster.Ref{{}, own, earlier, other}).Draw(t, "owner"),
			Objects: rapid.Bool().Draw(t, "objects"), MayCreate: rapid.Bool().Draw(t, "may create"), MayUse: rapid.Bool().Draw(t, "may use"),
		}
		ref := rapid.SampledFrom([]cluster.Ref{own, {Name: own.Name}}).Draw(t, "cluster")
		use := rapid.SampledFrom([]DatabaseUse{HoldsCluster, TakesCluster}).Draw(t, "use")
		empty, mine := has.Owner == cluster.Ref{} && !has.Objects, has.Owner == ref && has.MayUse
		want := has.MayCreate && (mine && has.Objects || use == TakesCluster && (mine || empty))

		err := RefuseDatabase(has, ref, use)
		if (err == nil) != want {
			t.Fatalf("accepted: want %t, got %v", want, err)
		}
		if want {
			return
		}
		f, ok := errors.AsType[*fault.Error](err)
		if !ok || f.Kind != fault.Invalid || f.Field != cluster.KineURLField || !strings.Contains(f.Message, has.Address) {
			t.Fatalf("the refusal lacks its kind, its field or the address: %v", err)
		}
		if has.Owner != ref && !strings.Contains(f.Message, has.Owner.UID) {
			t.Fatalf("the refusal does not name the owner: %v", err)
		}
	})
}
