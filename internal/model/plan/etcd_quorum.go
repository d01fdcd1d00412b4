package plan

import (
	"fmt"

	"github.com/ichor-project/ichor/internal/base/phrase"
)

// Quorum returns how many of the voting members must be healthy for etcd to accept changes.
func Quorum(voters int) int { return voters/2 + 1 }

// QuorumAllows reports whether out healthy members of etcd may be stopped at once for a while, and why
// not. voters are all voting members; learners do not vote. With out 0 it reports whether a member that
// is stopped already may be worked on.
func QuorumAllows(voters, healthy, learners, out int) (bool, string) {
	no := func(format string, args ...any) (bool, string) { return false, fmt.Sprintf(format, args...) }
	switch {
	case voters < 1:
		return no("etcd has no voters")
	case learners > 0:
		return no("etcd has %s, which must be promoted first", phrase.Count(learners, "learner"))
	case out > 0 && voters == 1:
		return no("etcd has one member, so the Kubernetes API is down while its node is; this must be allowed explicitly")
	case out > 0 && voters == 2:
		return no("etcd has two members and needs both; add a third control plane first")
	case out > 0 && healthy < voters:
		return no("only %d of %d members of etcd are healthy; repair the others first", healthy, voters)
	case healthy-out < Quorum(voters):
		return no("%d of %d members of etcd would be left, and quorum is %d", max(healthy-out, 0), voters, Quorum(voters))
	}
	return true, ""
}

// QuorumAllowsRemoval reports whether a dead member may be removed from etcd, and why not. The healthy
// members, without the dead one, must be a quorum of all voting members.
func QuorumAllowsRemoval(voters, healthy, learners int) (bool, string) {
	switch {
	case learners > 0:
		return false, fmt.Sprintf("etcd has %s, which must be promoted or removed first", phrase.Count(learners, "learner"))
	case healthy < Quorum(voters):
		return false, fmt.Sprintf("etcd has no quorum: %d of %d members are healthy and %d are needed", healthy, voters, Quorum(voters))
	}
	return true, ""
}

// QuorumAllowsLeaving reports whether a healthy member may leave etcd for good, and why not. healthy includes
// it. There must be a quorum now, to decide it, and the others must be one afterwards.
func QuorumAllowsLeaving(voters, healthy, learners int) (bool, string) {
	switch {
	case learners > 0:
		return false, fmt.Sprintf("etcd has %s, which must be promoted or removed first", phrase.Count(learners, "learner"))
	case voters < 2:
		return false, "it is the only member of etcd, so the data would be lost"
	case healthy < Quorum(voters):
		return false, fmt.Sprintf("etcd has no quorum: %d of %d members are healthy and %d are needed", healthy, voters, Quorum(voters))
	case healthy-1 < Quorum(voters-1):
		return false, fmt.Sprintf("%d of the %d other members of etcd are healthy and %d are needed; repair the others first", healthy-1, voters-1,
			Quorum(voters-1))
	}
	return true, ""
}
