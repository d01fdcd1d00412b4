package nodegroup

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"pgregory.net/rapid"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/cloud"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/workflows/api"
	"github.com/ichor-project/ichor/workflows/runbook"
)

// zoned is a group over the zones a, b and c of a cloud that has no capacity in one of them, and starts no node in another.
type zoned struct {
	*run
	now           time.Time
	soldOut, down string
}

func newZoned() *zoned {
	z := &zoned{run: workers(0, 0, 20), now: began}
	z.in.Zones = []string{"a", "b", "c"}
	return z
}

// settle does the work of the workflow until none is left. As there, all places are chosen before the cloud answers.
func (z *zoned) settle() {
	for !z.allReady() {
		z.now = z.now.Add(time.Minute)
		z.forgetFailedStarts(z.now)
		all := slices.Clone(z.state.Members)
		for _, m := range all {
			if m.Phase == api.MemberWanted {
				z.place(m)
			}
		}
		for _, m := range all {
			switch {
			case m.Leaving():
				z.forgetMember(m)
			case m.Phase == api.MemberFailed:
				z.limits.retry(z.now, m)
			case m.Phase == api.MemberWanted && m.Zone == z.soldOut:
				z.placeElsewhere(m)
			case m.Phase == api.MemberWanted:
				create(z.run, m, z.now)
			case m.Phase == api.MemberBooting && m.Zone == z.down:
				z.replacer.failMember(z.now, m.ID, runbook.Fail(fault.NotYet, "its node has not joined"))
			case m.Phase == api.MemberBooting:
				z.joins.handleNodeReady(z.now, m)
			}
		}
	}
}

func (z *zoned) scale(n int) {
	z.requests.handleRequest(z.now, api.SignalSetTarget, api.ScaleRequest{Target: &n}, true)
	z.settle()
}

func (z *zoned) zones() string {
	var out []string
	for _, m := range z.state.Members {
		out = append(out, m.Zone)
	}
	return strings.Join(slices.Sorted(slices.Values(out)), "")
}

// However a group is scaled and its machines are replaced, the zones with capacity stay even, and a single replacement stays in its zone.
func TestZonesStayEven(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		z := newZoned()
		z.soldOut = rapid.SampledFrom([]string{"none", "none", "a", "b"}).Draw(t, "sold out")
		for range rapid.IntRange(1, 12).Draw(t, "steps") {
			how := rapid.SampledFrom([]string{"scale", "surge", "vanish", "spot"}).Draw(t, "step")
			if how == "scale" || len(z.state.Members) == 0 {
				z.scale(rapid.IntRange(0, 10).Draw(t, "target"))
			} else {
				before, some := z.zones(), rapid.Permutation(slices.Clone(z.state.Members)).Draw(t, "order")
				some = some[:rapid.IntRange(1, len(some)).Draw(t, "at once")]
				for _, m := range some {
					switch how {
					case "surge":
						z.replacer.addSurgeMachine(z.now, m)
					case "vanish":
						z.replacer.replaceMissing(z.now, []string{m.ID}, z.now)
					case "spot":
						z.readiness.replaceEnding(z.now, []string{m.ID})
					}
				}
				if z.settle(); z.member(some[0].ID) != nil || len(some) == 1 && z.zones() != before {
					t.Fatalf("the zones were %s, and are %s after the replacement of %s", before, z.zones(), some[0].ID)
				}
			}
			var counts []int
			for _, zone := range z.in.Zones {
				if zone != z.soldOut {
					counts = append(counts, strings.Count(z.zones(), zone))
				}
			}
			if slices.Max(counts) > slices.Min(counts)+1 {
				t.Fatalf("the zones are %s", z.zones())
			}
		}
	})
}

func TestZoneThatIsDownIsAvoided(t *testing.T) {
	z := newZoned()
	want := func(when, zones string) {
		t.Helper()
		if z.zones() != zones {
			t.Fatalf("%s the zones are %s, want %s", when, z.zones(), zones)
		}
	}
	z.down = "b"
	z.scale(3)
	want("while no node starts in b", "aac")
	z.down, z.now = "", z.now.Add(failedStartsLast)
	z.scale(6)
	want("long after that", "aabbcc")
	for _, m := range z.state.Members {
		if m.Zone == "b" {
			m.NotReady = z.now
		}
	}
	for _, m := range slices.Clone(z.state.Members) {
		if m.Zone == "b" {
			z.replacer.addSurgeMachine(z.now, m)
		}
	}
	z.settle()
	want("after the repair of both nodes of b", "aaaccc")
}

// A cloud accepts each machine, names another zone than the requested one, and then has no host for it.
func TestLateRefusalsEnd(t *testing.T) {
	z := newZoned()
	z.requests.handleRequest(began, api.SignalSetTarget, api.ScaleRequest{Target: new(1)}, true)
	for tried := range 4 {
		m := z.findMember(func(m *api.Member) bool { return m.Counted() })
		if failed := m.Phase == api.MemberFailed; failed != (tried == 3) {
			t.Fatalf("after %d refusals it is %s", tried, m.Phase)
		} else if !failed {
			z.place(m)
			z.creator.handleCreated(began, m.ID, cloud.Machine{Ref: cloud.MachineRef{Cloud: m.ID}, Zone: "nova"})
			z.replacer.handleRefusal(began, m, cloud.Refusal{Kind: fault.Capacity})
		}
	}
}

// A run of the last release has left the places in slots. A create that was sent is repeated in its place.
func TestPlacesAreTakenOver(t *testing.T) {
	z := newZoned()
	z.in.Alternatives = []cluster.Alternative{{Flavor: "large"}}
	for slot, alternative := range []int{0, 1, 3, 0} {
		m := z.addMember(began, api.GroupMember{})
		if m.Alternative = alternative; slot < 3 {
			m.Phase = api.MemberCreating
		}
	}
	var got []string
	z.takeOverPlaces()
	z.takeOverPlaces()
	for _, m := range z.state.Members {
		z.place(m)
		flavor, zone := z.flavorAndZone(m)
		got = append(got, flavor+" "+zone)
	}
	if want := "[small a small c large c small b]"; fmt.Sprint(got) != want || !z.state.ZonesGuessed {
		t.Errorf("%v, want %s; to be confirmed: %t", got, want, z.state.ZonesGuessed)
	}
}
