package lives

import (
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/people/audit"
	"github.com/ichor-project/ichor/workflows/api"
)

func TestEveryWayToALabelIsInTheTrail(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := labelled{newLife(t, nil)}
		l.file = file{planes: 1, max: 3}
		var want, got []string
		last := "created"
		gets := func(team string, via audit.Via, commit string) {
			l.until("the team is "+team, func() bool { return l.record().Labels["team"] == team })
			want, last = append(want, fmt.Sprintln(last, team, via, commit, commit != "", audit.Done)), team
			time.Sleep(time.Minute)
			l.until("no operation runs", l.idle)
		}
		l.types("team: created", 0, "apply -f - --yes")
		gets("created", audit.ViaTemporal, "")
		l.types("team: typed", 0, "apply -f - --yes")
		gets("typed", audit.ViaDirect, "")
		l.startByHand(api.TypeApplyCluster, l.types("team: input", 0, "spec publish -f -"))
		gets("input", audit.ViaTemporal, "")

		inBase := func(team string) string {
			return l.world.Repository(fleet).Commit(l.withDocuments(map[string]string{
				"demo.yaml":       l.spec("env: prod") + "\nbases: [bases/team.yaml]\n",
				"bases/team.yaml": "apiVersion: " + cluster.APIVersion + "\nkind: ClusterBase\nmetadata: {labels: {team: " + team + "}}\n",
			}))
		}
		head := inBase("platform")
		l.addSource(fleet, "--adopt", demo)
		l.followed = true
		gets("platform", audit.ViaSource, head)
		for _, team := range []string{"shop", "platform", "shop"} {
			gets(team, audit.ViaSource, inBase(team))
		}
		for _, e := range l.trailEntries() {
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
