package fleets

import (
	"testing"

	"github.com/ichor-project/ichor/internal/base/remedy"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/gitops"
	"github.com/ichor-project/ichor/testsuite/advice"
	"github.com/ichor-project/ichor/testsuite/lives"
)

func TestAdviceOfSources(t *testing.T) {
	lives.ByHand(t, lives.File{Planes: 1, Max: 3, Batch: true}, func(l *lives.Life) {
		t, p, repository := l.T, l.Person("source", "show", lives.Fleet), l.World.Repository(lives.Fleet)
		l.Commit(repository.Commit)
		l.AddSource(lives.Fleet)
		advice.Follow(t, p, "has not created it", remedy.Adopt(lives.Fleet, lives.Demo))
		l.Followed = true
		l.Await("the source has applied the file", l.Arrived)

		advice.Look(t, l.Person("source", "show", "typo"), "no such source", remedy.ListSources(), lives.Fleet)
		advice.Look(t, l.Person("source", "pause", lives.Fleet, "--cluster", "typo"), "no such cluster", remedy.ShowSource(lives.Fleet), lives.Demo)

		l.Ichor("source", "pause", lives.Fleet)
		advice.Follow(t, p, "problem:  paused", remedy.ResumeSource(lives.Fleet))
		l.Ichor("source", "pause", lives.Fleet, "--cluster", lives.Demo)
		advice.Follow(t, p, "paused:   "+lives.Demo, remedy.ResumeSourceCluster(lives.Fleet, lives.Demo))
		l.Must(l.Client.ScheduleClient().GetHandle(t.Context(), cluster.GitSourceID(lives.Fleet)).Delete(t.Context()))
		advice.Follow(t, p, "has no schedule", remedy.ScheduleSource(lives.Fleet))

		l.File.Batch, l.Forecast = false, nil
		l.Commit(repository.ForcePush)
		advice.Follow(t, p, "if that commit is correct", remedy.AcceptCommit(lives.Fleet, l.Head))
		l.Await("the deletion waits", func() bool { return l.State() == gitops.FollowApproval })
		l.Consent(l.File)
		advice.Follow(t, p, "deletes parts of the cluster", remedy.ApproveCommit(lives.Demo, gitops.GitCommit{ID: l.Head}.Short()))
		l.Await("the group is deleted", func() bool { return len(l.Machines(lives.Batch)) == 0 })
	})
}
