package lives

import (
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"go.temporal.io/sdk/client"

	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/secrets"
	"github.com/ichor-project/ichor/testsuite/lives/world"
	"github.com/ichor-project/ichor/workflows/api"
)

const (
	databasePassword = "s3cr3t-of-the-database"
	otherEtcd        = `cluster: {apiServer: {extraArgs: {etcd-servers: "postgres://kine:` + databasePassword + `@db.example.com"}}}`
	// partlyOtherEtcd is refused, too, but a control plane runs with it.
	partlyOtherEtcd = `cluster: {apiServer: {extraArgs: {etcd-servers-overrides: "/configmaps#https://etcd:` + databasePassword + `@db.example.com"}}}`
	refusedFlag     = "sets the flag etcd-servers of kube-apiserver"
)

// withOtherEtcd returns the newest file with a patch as the first of the control planes.
func (l *life) withOtherEtcd(patch string) string {
	return strings.Replace(l.file.String(), "patches: [", "patches: [{inline: '"+patch+"'}, ", 1)
}

// publishedWithOtherEtcd returns the same as an older release has published it.
func (l *life) publishedWithOtherEtcd(name, patch string) cluster.Cluster {
	ref, sum, err := l.world.Observed().PutBody(l.t.Context(), name, secrets.NewValue([]byte(patch)))
	l.must(err)
	var c cluster.Cluster
	l.must(json.Unmarshal([]byte(l.runWith(strings.Replace(l.file.String(), demo, name, 1), "spec", "publish", "-f", "-").out), &c))
	c.Spec.ControlPlane.Patches = slices.Insert(c.Spec.ControlPlane.Patches, 0, cluster.Source{Ref: ref, SHA256: sum})
	return c
}

// wantNoPassword searches texts and all histories.
func (l *life) wantNoPassword(texts ...string) {
	l.t.Helper()
	for _, r := range l.temporal.Runs() {
		texts = append(texts, fmt.Sprint(l.temporal.History(r.RunID)))
	}
	if slices.ContainsFunc(texts, func(s string) bool { return strings.Contains(s, databasePassword) }) {
		l.t.Fatal("a message or a history has the password")
	}
}

func (l *life) nodesWithOtherEtcd() int {
	return len(slices.DeleteFunc(l.world.Machines(), func(m world.Machine) bool { return !strings.Contains(m.Config+m.NextConfig, "etcd-servers") }))
}

func TestNoNodeGetsAnotherDatastore(t *testing.T) {
	byHand(t, file{planes: 1, max: 3}, func(l *life) {
		var said []string
		refused := func(by, text string) {
			l.t.Helper()
			if said = append(said, text); !strings.Contains(text, "spec.controlPlane.patches[0]") || !strings.Contains(text, refusedFlag) {
				l.t.Fatalf("%s does not refuse the patch: %s", by, text)
			}
		}
		before := l.record().SpecDigest
		for _, command := range []string{"validate", "plan", "apply --yes", "spec publish", "upgrade demo --yes"} {
			a := l.runWith(l.withOtherEtcd(otherEtcd), append(strings.Fields(command), "-f", "-")...)
			if refused(command, a.out+a.errOut); a.code != exitInvalid {
				l.t.Fatalf("ichor %s exits with %d", command, a.code)
			}
		}

		for _, start := range [][2]string{{api.TypeApplyCluster, demo}, {api.TypeProvisionCluster, "second"}} {
			run, err := l.client.ExecuteWorkflow(l.t.Context(), client.StartWorkflowOptions{ID: cluster.LifecycleID(start[1]), TaskQueue: "ichor"},
				start[0], l.publishedWithOtherEtcd(start[1], otherEtcd))
			l.must(err)
			refused(start[0], fmt.Sprint(run.Get(l.t.Context(), nil)))
		}

		l.addSource(fleet, "--adopt", demo)
		l.world.Repository(fleet).Commit(map[string]string{"demo.yaml": l.withOtherEtcd(otherEtcd)})
		l.pass(2 * readEvery)
		refused("the source", l.run("source", "show", fleet).out)

		if l.nodesWithOtherEtcd() > 0 || l.record().SpecDigest != before {
			l.t.Fatal("a node or the record has the patch")
		}
		l.wantNoPassword(said...)
	})
}

func TestAClusterWithARefusedPatchIsLookedAfter(t *testing.T) {
	byHand(t, file{planes: 1, max: 3}, func(l *life) {
		// What an older release has recorded.
		c := l.publishedWithOtherEtcd(demo, partlyOtherEtcd).Normalise()
		rec, revision, err := l.world.Observed().Record(l.t.Context(), demo)
		l.must(err)
		rec.Spec, rec.SpecDigest = c.Spec, c.Digest()
		_, err = l.world.Observed().PutRecord(l.t.Context(), rec, revision)
		l.must(err)
		l.disturb()
		l.forecast = nil

		kept := l.runWith(l.withOtherEtcd(partlyOtherEtcd), "apply", "-f", "-", "--yes")
		if kept.code != 0 || !strings.Contains(kept.out+kept.errOut, "the cluster has it already") || l.nodesWithOtherEtcd() != 1 {
			l.t.Fatalf("ichor apply exits with %d:\n%s%s", kept.code, kept.out, kept.errOut)
		}
		l.ichor("status", demo)
		l.ichor("scale", demo+"/"+workers, "--to", "3", "--wait")

		hung := l.machines(workers)[0].Name
		l.dies(hung, l.world.Kill)
		l.await("the node is repaired", func() bool {
			ready := slices.DeleteFunc(l.world.Machines(), func(m world.Machine) bool { return !m.Ready })
			return len(ready) == 4 && len(l.world.Machines()) == 4 && l.idle()
		})
		delete(l.dead, hung)

		l.ichor("backup", demo)
		l.dies(l.machines(planes)[0].Name, l.world.Vanish)
		l.pass(time.Minute)
		l.restoreEtcd()

		l.ichor("backup", demo)
		l.delete()
		l.ichor("recover", demo, "--yes")
		if l.nodesWithOtherEtcd() != 1 {
			l.t.Fatal("the recovered cluster is not the recorded one")
		}

		removal := l.run("plan", "-f", "-")
		l.putRight()
		if l.nodesWithOtherEtcd() > 0 {
			l.t.Fatal("the patch was not removed")
		}
		l.wantNoPassword(kept.out, kept.errOut, removal.out, removal.errOut)
	})
}

func TestOneControlPlaneLosesMinutes(t *testing.T) {
	const command = "recover demo --yes"
	for name, groupsRun := range map[string]bool{"the groups run": true, "the groups are lost": false} {
		afterCreation(t, name, file{planes: 1, max: 3}, func(l *life) {
			l.disturb()
			l.forecast = nil
			for _, l.file.manifest = range []int{1, 2} { // only a later backup has the second one
				if a := l.runWith(l.file.String()+"  backup: {every: 5m}\n", "apply", "-f", "-", "--yes"); a.code != 0 {
					l.t.Fatalf("ichor apply exits with %d:\n%s%s", a.code, a.out, a.errOut)
				}
				l.pass(7 * time.Minute)
			}
			want := fmt.Sprint(l.world.Objects(demo))
			l.dies(l.names(planes)[0], l.world.Kill)
			if a := l.run(strings.Fields(command)...); a.code != exitConflict || !strings.Contains(a.errOut, "ichor restore demo") {
				l.t.Fatalf("while the machine exists, ichor %s exits with %d:\n%s", command, a.code, a.errOut)
			}
			for _, m := range l.world.Machines() {
				l.dies(m.Name, l.world.Vanish)
			}
			if !groupsRun {
				for _, id := range l.record().GroupWorkflows {
					l.must(l.client.TerminateWorkflow(l.t.Context(), id, "", "lost with the machines"))
				}
			}
			a := l.run(strings.Fields(command)...)
			_, age, _ := strings.Cut(a.errOut, "of the last ")
			age, _, _ = strings.Cut(age, " ")
			if lost, err := time.ParseDuration(age); a.code != 0 || err != nil || lost > 5*time.Minute {
				l.t.Fatalf("ichor %s exits with %d, and has to name an age of at most five minutes:\n%s%s", command, a.code, a.out, a.errOut)
			}
			if got := fmt.Sprint(l.world.Objects(demo)); got != want || !strings.Contains(got, "e2") {
				l.t.Fatalf("the objects are %s, want %s", got, want)
			}
			l.await("all nodes are back", func() bool { return len(l.world.Machines()) == 3 && l.unhealthy() == "" })
		})
	}
}
