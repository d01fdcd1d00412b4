package cluster

import (
	"maps"
	"testing"
	"time"

	"pgregory.net/rapid"
)

// Namespaces work with one store or with copies of it, in any order and with any clocks.
func TestAClusterHasOneOwner(t *testing.T) {
	namespaces := []string{"a", "b", "c"}
	rapid.Check(t, func(t *rapid.T) {
		created := time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC)
		stores, mark := make([]Record, 2), OwnerMark{}
		for i := range stores {
			stores[i] = Record{CreatedAt: created, UpdatedAt: created}
		}
		for range rapid.IntRange(1, 40).Draw(t, "steps") {
			at, own := rapid.IntRange(0, 1).Draw(t, "store"), rapid.SampledFrom(namespaces).Draw(t, "namespace")
			r := &stores[at]
			was := r.Temporal.Ownership(own)
			step := rapid.SampledFrom([]string{"claim", "ask", "answer", "succeed", "work", "take over", "copy"}).Draw(t, "step")
			r.BarIfOutdated(mark)
			switch manages := r.Temporal.Ownership(own) == Manages; {
			case step == "claim":
				r.Claim(own, "")
			case step == "ask":
				r.Temporal.Ask(own)
			case step == "answer" && manages:
				r.Temporal.Refuse(r.Temporal.Claimants...)
			case step == "succeed":
				r.TransferTo(own, "")
			case step == "work" && manages:
				r.UpdatedAt = r.UpdatedAt.Add(time.Second)
				mark = r.Mark()
				if other := stores[1-at]; other.Temporal.ID != "" && !mark.Equal(other.Mark()) && !other.Temporal.Since.After(mark.Since) &&
					other.UpdatedAt.Before(mark.Updated) && !other.Temporal.Outdated && !mark.AheadOf(other) {
					t.Fatalf("%+v is not outdated by %+v", other, mark)
				}
			case step == "take over":
				for range 2 { // the first may lose against a clock that is ahead
					r.MoveTo(own, created.Add(time.Duration(rapid.IntRange(-5, 5).Draw(t, "clock"))*time.Hour))
					r.BarIfOutdated(mark)
				}
				if r.Temporal.Ownership(own) != Manages {
					t.Fatalf("the takeover has left %+v", r.Temporal)
				}
			case step == "copy":
				stores[1-at] = *r
			}
			if now := r.Temporal.Ownership(own); was == Barred && now != Barred && step != "take over" {
				t.Fatalf("%s has let %s in: %+v", step, own, r.Temporal)
			}
			owners := map[string]bool{}
			for _, id := range namespaces {
				owners[id] = r.Temporal.Ownership(id) == Manages
			}
			if maps.DeleteFunc(owners, func(_ string, manages bool) bool { return !manages }); len(owners) > 1 {
				t.Fatalf("%v manage it", owners)
			}
		}
	})
}
