package fleets

import (
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/people/audit"
	"github.com/ichor-project/ichor/testsuite/lives"
	"github.com/ichor-project/ichor/workflows/api"
)

func TestEveryWayToALabelIsInTheTrail(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := labelled{lives.NewLife(t, nil)}
		l.File = lives.File{Planes: 1, Max: 3}
		var want, got []string
		last := "created"
		gets := func(team string, via audit.Via, commit string) {
			l.until("the team is "+team, func() bool { return l.Record().Labels["team"] == team })
			want, last = append(want, fmt.Sprintln(last, team, via, commit, commit != "", audit.Done)), team
			time.Sleep(time.Minute)
			l.until("no operation runs", l.Idle)
		}
		l.types("team: created", 0, "apply -f - --yes")
		gets("created", audit.ViaTemporal, "")
		l.types("team: typed", 0, "apply -f - --yes")
		gets("typed", audit.ViaDirect, "")
		l.StartByHand(api.TypeApplyCluster, l.types("team: input", 0, "spec publish -f -"))
		gets("input", audit.ViaTemporal, "")

		inBase := func(team string) string {
			return l.World.Repository(lives.Fleet).Commit(l.WithDocuments(map[string]string{
				"demo.yaml":       l.spec("env: prod") + "\nbases: [bases/team.yaml]\n",
				"bases/team.yaml": "apiVersion: " + cluster.APIVersion + "\nkind: ClusterBase\nmetadata: {labels: {team: " + team + "}}\n",
			}))
		}
		head := inBase("platform")
		l.AddSource(lives.Fleet, "--adopt", lives.Demo)
		l.Followed = true
		gets("platform", audit.ViaSource, head)
		for _, team := range []string{"shop", "platform", "shop"} {
			gets(team, audit.ViaSource, inBase(team))
		}
		for _, e := range trailEntries(l.Life) {
			if e.Action == audit.Label {
				got = append(got, fmt.Sprintln(e.Labels["team"], e.NewLabels["team"], e.Actor.Via, e.Origin.Commit, e.Origin.Author != "", e.Outcome))
			}
		}
		if diff := cmp.Diff(want, got); diff != "" {
			t.Error(diff)
		}
		l.types("", 0, "audit --cluster demo", "metadata.labels.team is shop, it was platform; commit ")
	})
}
