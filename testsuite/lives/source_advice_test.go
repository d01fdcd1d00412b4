package lives

import (
	"testing"

	"github.com/ichor-project/ichor/internal/base/remedy"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/gitops"
	"github.com/ichor-project/ichor/testsuite/advice"
)

func TestAdviceOfSources(t *testing.T) {
	byHand(t, file{planes: 1, max: 3, batch: true}, func(l *life) {
		t, p, repository := l.t, l.person("source", "show", fleet), l.world.Repository(fleet)
		l.commit(repository.Commit)
		l.addSource(fleet)
		advice.Follow(t, p, "has not created it", remedy.Adopt(fleet, demo))
		l.followed = true
		l.await("the source has applied the file", l.arrived)

		advice.Look(t, l.person("source", "show", "typo"), "no such source", remedy.ListSources(), fleet)
		advice.Look(t, l.person("source", "pause", fleet, "--cluster", "typo"), "no such cluster", remedy.ShowSource(fleet), demo)

		l.ichor("source", "pause", fleet)
		advice.Follow(t, p, "problem:  paused", remedy.ResumeSource(fleet))
		l.ichor("source", "pause", fleet, "--cluster", demo)
		advice.Follow(t, p, "paused:   "+demo, remedy.ResumeSourceCluster(fleet, demo))
		l.must(l.client.ScheduleClient().GetHandle(t.Context(), cluster.GitSourceID(fleet)).Delete(t.Context()))
		advice.Follow(t, p, "has no schedule", remedy.ScheduleSource(fleet))

		l.file.batch, l.forecast = false, nil
		l.commit(repository.ForcePush)
		advice.Follow(t, p, "if that commit is correct", remedy.AcceptCommit(fleet, l.head))
		l.await("the deletion waits", func() bool { return l.state() == gitops.FollowApproval })
		l.consent(l.file)
		advice.Follow(t, p, "deletes parts of the cluster", remedy.ApproveCommit(demo, gitops.GitCommit{ID: l.head}.Short()))
		l.await("the group is deleted", func() bool { return len(l.machines(batch)) == 0 })
	})
}
