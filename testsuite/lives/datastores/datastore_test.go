package datastores

import (
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	historypb "go.temporal.io/api/history/v1"
	"go.temporal.io/sdk/client"
	"google.golang.org/protobuf/proto"

	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/secrets"
	"github.com/ichor-project/ichor/testsuite/lives"
	"github.com/ichor-project/ichor/testsuite/lives/world"
	"github.com/ichor-project/ichor/workflows/api"
)

// withOtherEtcd returns the newest file with a patch as the first of the control planes.
func withOtherEtcd(l *lives.Life, patch string) string {
	return strings.Replace(l.File.String(), "patches: [", "patches: [{inline: '"+patch+"'}, ", 1)
}

// publishedWithOtherEtcd returns the same as an older release has published it.
func publishedWithOtherEtcd(l *lives.Life, name, patch string) cluster.Cluster {
	ref, sum, err := l.World.Observed().PutBody(l.T.Context(), name, secrets.NewValue([]byte(patch)))
	l.Must(err)
	var c cluster.Cluster
	l.Must(json.Unmarshal([]byte(l.RunWith(strings.Replace(l.File.String(), lives.Demo, name, 1), "spec", "publish", "-f", "-").Out), &c))
	c.Spec.ControlPlane.Patches = slices.Insert(c.Spec.ControlPlane.Patches, 0, cluster.Source{Ref: ref, SHA256: sum})
	return c
}

// wantNoPassword searches texts and all histories.
func wantNoPassword(l *lives.Life, texts ...string) {
	l.T.Helper()
	for _, r := range l.Temporal.Runs() {
		history, err := proto.Marshal(&historypb.History{Events: l.Temporal.History(r.RunID)})
		l.Must(err)
		texts = append(texts, string(history))
	}
	if slices.ContainsFunc(texts, func(s string) bool { return strings.Contains(s, lives.DatabasePassword) }) {
		l.T.Fatal("a message or a history has the password")
	}
}

func nodesWithOtherEtcd(l *lives.Life) int {
	return len(slices.DeleteFunc(l.World.Machines(), func(m world.Machine) bool { return !strings.Contains(m.Config+m.NextConfig, "etcd-servers") }))
}

func TestNoNodeGetsAnotherDatastore(t *testing.T) {
	lives.ByHand(t, lives.File{Planes: 1, Max: 3}, func(l *lives.Life) {
		var said []string
		refused := func(by, text string) {
			l.T.Helper()
			if said = append(said, text); !strings.Contains(text, "spec.controlPlane.patches[0]") || !strings.Contains(text, lives.RefusedFlag) {
				l.T.Fatalf("%s does not refuse the patch: %s", by, text)
			}
		}
		before := l.Record().SpecDigest
		for _, command := range []string{"validate", "plan", "apply --yes", "spec publish", "upgrade demo --yes"} {
			a := l.RunWith(withOtherEtcd(l, lives.OtherEtcd), append(strings.Fields(command), "-f", "-")...)
			if refused(command, a.Out+a.ErrOut); a.Code != lives.ExitInvalid {
				l.T.Fatalf("ichor %s exits with %d", command, a.Code)
			}
		}

		for _, start := range [][2]string{{api.TypeApplyCluster, lives.Demo}, {api.TypeProvisionCluster, "second"}} {
			run, err := l.Client.ExecuteWorkflow(l.T.Context(), client.StartWorkflowOptions{ID: cluster.LifecycleID(start[1]), TaskQueue: "ichor"},
				start[0], publishedWithOtherEtcd(l, start[1], lives.OtherEtcd))
			l.Must(err)
			refused(start[0], fmt.Sprint(run.Get(l.T.Context(), nil)))
		}

		l.AddSource(lives.Fleet, "--adopt", lives.Demo)
		l.World.Repository(lives.Fleet).Commit(map[string]string{"demo.yaml": withOtherEtcd(l, lives.OtherEtcd)})
		l.Pass(2 * lives.ReadEvery)
		refused("the source", l.Run("source", "show", lives.Fleet).Out)

		if nodesWithOtherEtcd(l) > 0 || l.Record().SpecDigest != before {
			l.T.Fatal("a node or the record has the patch")
		}
		wantNoPassword(l, said...)
	})
}

func TestAClusterWithARefusedPatchIsLookedAfter(t *testing.T) {
	lives.ByHand(t, lives.File{Planes: 1, Max: 3}, func(l *lives.Life) {
		// What an older release has recorded.
		c := publishedWithOtherEtcd(l, lives.Demo, lives.PartlyOtherEtcd).Normalise()
		rec, revision, err := l.World.Observed().Record(l.T.Context(), lives.Demo)
		l.Must(err)
		rec.Spec, rec.SpecDigest = c.Spec, c.Digest()
		_, err = l.World.Observed().PutRecord(l.T.Context(), rec, revision)
		l.Must(err)
		l.Disturb()
		l.Forecast = nil

		kept := l.RunWith(withOtherEtcd(l, lives.PartlyOtherEtcd), "apply", "-f", "-", "--yes")
		if kept.Code != 0 || !strings.Contains(kept.Out+kept.ErrOut, "the cluster has it already") || nodesWithOtherEtcd(l) != 1 {
			l.T.Fatalf("ichor apply exits with %d:\n%s%s", kept.Code, kept.Out, kept.ErrOut)
		}
		l.Ichor("status", lives.Demo)
		l.Ichor("scale", lives.Demo+"/"+lives.Workers, "--to", "3", "--wait")

		hung := l.Machines(lives.Workers)[0].Name
		l.Dies(hung, l.World.Kill)
		l.Await("the node is repaired", func() bool {
			ready := slices.DeleteFunc(l.World.Machines(), func(m world.Machine) bool { return !m.Ready })
			return len(ready) == 4 && len(l.World.Machines()) == 4 && l.Idle()
		})
		delete(l.Dead, hung)

		l.Ichor("backup", lives.Demo)
		l.Dies(l.Machines(lives.Planes)[0].Name, l.World.Vanish)
		l.Pass(time.Minute)
		l.RestoreEtcd()

		l.Ichor("backup", lives.Demo)
		l.Delete()
		l.Ichor("recover", lives.Demo, "--yes")
		if nodesWithOtherEtcd(l) != 1 {
			l.T.Fatal("the recovered cluster is not the recorded one")
		}

		removal := l.Run("plan", "-f", "-")
		l.PutRight()
		if nodesWithOtherEtcd(l) > 0 {
			l.T.Fatal("the patch was not removed")
		}
		wantNoPassword(l, kept.Out, kept.ErrOut, removal.Out, removal.ErrOut)
	})
}

func TestOneControlPlaneLosesMinutes(t *testing.T) {
	const command = "recover demo --yes"
	for name, groupsRun := range map[string]bool{"the groups run": true, "the groups are lost": false} {
		lives.AfterCreation(t, name, lives.File{Planes: 1, Max: 3}, func(l *lives.Life) {
			l.Disturb()
			l.Forecast = nil
			for _, l.File.Manifest = range []int{1, 2} { // only a later backup has the second one
				if a := l.RunWith(l.File.String()+"  backup: {every: 5m}\n", "apply", "-f", "-", "--yes"); a.Code != 0 {
					l.T.Fatalf("ichor apply exits with %d:\n%s%s", a.Code, a.Out, a.ErrOut)
				}
				l.Pass(7 * time.Minute)
			}
			want := fmt.Sprint(l.World.Objects(lives.Demo))
			l.Dies(l.Names(lives.Planes)[0], l.World.Kill)
			if a := l.Run(strings.Fields(command)...); a.Code != lives.ExitConflict || !strings.Contains(a.ErrOut, "ichor restore demo") {
				l.T.Fatalf("while the machine exists, ichor %s exits with %d:\n%s", command, a.Code, a.ErrOut)
			}
			for _, m := range l.World.Machines() {
				l.Dies(m.Name, l.World.Vanish)
			}
			if !groupsRun {
				for _, id := range l.Record().GroupWorkflows {
					l.Must(l.Client.TerminateWorkflow(l.T.Context(), id, "", "lost with the machines"))
				}
			}
			a := l.Run(strings.Fields(command)...)
			_, age, _ := strings.Cut(a.ErrOut, "of the last ")
			age, _, _ = strings.Cut(age, " ")
			if lost, err := time.ParseDuration(age); a.Code != 0 || err != nil || lost > 5*time.Minute {
				l.T.Fatalf("ichor %s exits with %d, and has to name an age of at most five minutes:\n%s%s", command, a.Code, a.Out, a.ErrOut)
			}
			if got := fmt.Sprint(l.World.Objects(lives.Demo)); got != want || !strings.Contains(got, "e2") {
				l.T.Fatalf("the objects are %s, want %s", got, want)
			}
			l.Await("all nodes are back", func() bool { return len(l.World.Machines()) == 3 && l.Unhealthy() == "" })
		})
	}
}
