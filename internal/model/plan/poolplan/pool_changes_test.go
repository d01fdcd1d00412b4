package poolplan

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"pgregory.net/rapid"

	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/plan/upgradeplan"
)

// poolOfEntries makes a pool of entries such as "name=mac".
func poolOfEntries(entries ...string) (p cluster.Pool) {
	for _, e := range entries {
		name, mac, _ := strings.Cut(e, "=")
		p.Spec.Machines = append(p.Spec.Machines, cluster.PoolMachine{Name: name, MAC: mac})
	}
	return p
}

func claimBy(name, mac, owner string, state cluster.ClaimState) cluster.Claim {
	return cluster.Claim{Identity: cluster.Identity{MAC: mac}, Name: name, State: state, Use: cluster.MachineUse{Cluster: cluster.Ref{Name: owner}}}
}

func TestPoolRefusals(t *testing.T) {
	elsewhere := claimBy("theirs", "9", "other", cluster.ClaimMember)
	elsewhere.MACs = []string{"9", "2"}
	claims := []cluster.Claim{claimBy("a", "1", "own", cluster.ClaimMember), elsewhere, claimBy("x", "7", "other", cluster.ClaimDirty)}
	for entries, want := range map[string]string{
		"b=2 a=1 d=4": "",
		"b=2":         `removes a, which cluster "own" has`,
		"z=1 b=2":     "renames a to z",
		"a=5 b=2":     "changes the mac of a",
		"a=1":         `removes b, which cluster "other" has`,
	} {
		got := PoolRefusals(cluster.Ref{Name: "own"}, poolOfEntries("a=1", "b=2", "c=3"), poolOfEntries(strings.Fields(entries)...), claims)
		if len(got) != min(len(want), 1) || want != "" && !strings.HasPrefix(got[0].Reason, want) {
			t.Errorf("%s: %v, want %q", entries, got, want)
		}
	}
}

// A pool is accepted exactly if it keeps the entries of all machines that are in use.
func TestPoolKeepsMachinesInUse(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		var was, want []string
		var claims []cluster.Claim
		lost := 0
		for i := range 4 {
			name, mac := fmt.Sprint("n", i), fmt.Sprint(i)
			state := rapid.SampledFrom([]cluster.ClaimState{
				cluster.ClaimFree, cluster.ClaimTaken, cluster.ClaimMember, cluster.ClaimReleasing, cluster.ClaimDirty,
			}).Draw(t, "state")
			claims = append(claims, claimBy(name, mac, rapid.SampledFrom([]string{"own", "other"}).Draw(t, "owner"), state))
			was = append(was, name+"="+mac)
			want = append(want, rapid.SampledFrom([]string{was[i], "x" + was[i], was[i] + "x", "gone=-"}).Draw(t, "entry"))
			if state != cluster.ClaimFree && !slices.Contains(want, was[i]) {
				lost++
			}
		}
		if got := PoolRefusals(cluster.Ref{Name: "own"}, poolOfEntries(was...), poolOfEntries(want...), claims); len(got) != lost {
			t.Fatalf("%d are lost: %v", lost, got)
		}
	})
}

func TestPoolChanges(t *testing.T) {
	if got := PoolChanges(poolOfEntries("a=1", "b=2", "c=3"), poolOfEntries("a=1", "b=5", "d=4")); got != "adds d; changes b; removes c" {
		t.Error(got)
	}
}

func TestEachNodeTriesItsOwnNetworkSettings(t *testing.T) {
	got := upgradeplan.WithTrials([]upgradeplan.RolloutNode{{Name: "a", Group: "w"}, {Name: "b", Group: "w"}}, map[string]string{"w": "w", "node/b": "node/b"})
	if got[0].Trial != "w" || got[1].Trial != "node/b" {
		t.Errorf("%+v", got)
	}
}
