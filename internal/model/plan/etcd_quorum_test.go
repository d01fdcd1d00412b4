package plan

import (
	"strings"
	"testing"

	"pgregory.net/rapid"
)

func TestQuorumAllows(t *testing.T) {
	for _, c := range []struct {
		voters, healthy, learners, out int
		why                            string // empty: allowed
	}{
		{3, 3, 0, 1, ""},
		{5, 5, 0, 1, ""},
		{5, 5, 0, 2, ""},
		{4, 4, 0, 1, ""},
		{3, 3, 0, 2, "1 of 3 members of etcd would be left, and quorum is 2"},
		{5, 5, 0, 3, "quorum is 3"},
		{4, 4, 0, 2, "quorum is 3"},
		{3, 2, 0, 1, "only 2 of 3 members of etcd are healthy"},
		{5, 4, 0, 1, "only 4 of 5 members of etcd are healthy"},
		{3, 3, 1, 1, "1 learner, which must be promoted"},
		{2, 2, 0, 1, "two members"},
		{1, 1, 0, 1, "must be allowed explicitly"},
		{0, 0, 0, 1, "no voters"},
		// Work on a stopped member stops no other one.
		{3, 2, 0, 0, ""},
		{2, 2, 0, 0, ""},
		{3, 1, 0, 0, "1 of 3 members of etcd would be left"},
		{2, 1, 0, 0, "quorum is 2"},
	} {
		ok, why := QuorumAllows(c.voters, c.healthy, c.learners, c.out)
		if ok != (c.why == "") || !strings.Contains(why, c.why) || ok && why != "" {
			t.Errorf("%+v: %v, %q", c, ok, why)
		}
	}
}

// What is allowed leaves a majority, and what is not has a reason.
func TestQuorumAllowsLeavesMajority(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		voters := rapid.IntRange(0, 9).Draw(t, "voters")
		healthy := rapid.IntRange(0, voters).Draw(t, "healthy")
		learners := rapid.IntRange(0, 1).Draw(t, "learners")
		out := rapid.IntRange(0, 3).Draw(t, "out")
		ok, why := QuorumAllows(voters, healthy, learners, out)
		if ok && 2*(healthy-out) <= voters {
			t.Fatal("no majority is left")
		}
		if ok != (why == "") {
			t.Fatalf("%v, %q", ok, why)
		}
		if removal, _ := QuorumAllowsRemoval(voters, healthy, learners); removal && 2*healthy <= voters {
			t.Fatal("a member is removed without a majority")
		}
	})
}

func TestRemovalAllows(t *testing.T) {
	for _, c := range []struct {
		voters, healthy, learners int
		why                       string
	}{
		{3, 2, 0, ""},
		{5, 3, 0, ""},
		{4, 3, 0, ""},
		{3, 1, 0, "no quorum: 1 of 3 members are healthy and 2 are needed"},
		{2, 1, 0, "no quorum"},
		{4, 2, 0, "no quorum"},
		{1, 0, 0, "no quorum"},
		{3, 2, 1, "1 learner"},
	} {
		ok, why := QuorumAllowsRemoval(c.voters, c.healthy, c.learners)
		if ok != (c.why == "") || !strings.Contains(why, c.why) {
			t.Errorf("%+v: %v, %q", c, ok, why)
		}
	}
}

func TestQuorumAllowsLeaving(t *testing.T) {
	for _, c := range []struct {
		voters, healthy, learners int
		why                       string
	}{
		{2, 2, 0, ""},
		{3, 3, 0, ""},
		{5, 4, 0, ""},
		{4, 3, 0, ""},
		{1, 1, 0, "the only member"},
		{2, 1, 0, "no quorum"},
		{3, 2, 0, "1 of the 2 other members of etcd are healthy and 2 are needed"},
		{3, 3, 1, "1 learner"},
	} {
		ok, why := QuorumAllowsLeaving(c.voters, c.healthy, c.learners)
		if ok != (c.why == "") || !strings.Contains(why, c.why) || ok && why != "" {
			t.Errorf("%+v: %v, %q", c, ok, why)
		}
	}
}

// In any order of members that join, leave, die and are removed, etcd loses its quorum only by deaths.
func TestMembershipKeepsQuorum(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		voters := rapid.IntRange(1, 5).Draw(t, "voters")
		healthy := voters
		for range rapid.IntRange(1, 30).Draw(t, "changes") {
			had := healthy >= Quorum(voters)
			change := rapid.SampledFrom([]string{"join", "leave", "remove", "die"}).Draw(t, "change")
			switch {
			case change == "join" && voters < 6 && healthy == voters: // etcd admits none while a member is down
				voters, healthy = voters+1, healthy+1
			case change == "leave" && healthy > 0:
				if ok, _ := QuorumAllowsLeaving(voters, healthy, 0); ok {
					voters, healthy = voters-1, healthy-1
				}
			case change == "remove" && healthy < voters:
				if ok, _ := QuorumAllowsRemoval(voters, healthy, 0); ok {
					voters--
				}
			case change == "die" && healthy > 0:
				healthy--
				continue
			}
			if has := healthy >= Quorum(voters); has != had || voters < 1 {
				t.Fatalf("%s: %d of %d members are healthy", change, healthy, voters)
			}
		}
	})
}
