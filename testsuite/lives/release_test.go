package lives

import (
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	enumspb "go.temporal.io/api/enums/v1"
	"go.temporal.io/sdk/client"

	"github.com/ichor-project/ichor/internal/base/remedy"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/testsuite/advice"
	"github.com/ichor-project/ichor/testsuite/lives/temporal"
	"github.com/ichor-project/ichor/testsuite/lives/world"
	"github.com/ichor-project/ichor/workflows/api"
)

// wantLeftAlone lets hours pass, in which nothing of the cluster may run, and wants no event of the world since an earlier one.
func (l *life) wantLeftAlone(since int) {
	l.t.Helper()
	time.Sleep(time.Minute)
	before := len(l.temporal.Runs())
	time.Sleep(2 * time.Hour)
	for i, r := range l.temporal.Runs() {
		if strings.HasPrefix(r.ID, cluster.IDPrefix(demo)) && (r.Closed.IsZero() || i >= before) {
			l.t.Errorf("%s runs as %s", r.Type, r.ID)
		}
	}
	if events := l.world.Events()[since:]; len(events) > 0 {
		l.t.Fatalf("the cluster was touched: %v", events)
	}
}

// startAgain starts a workflow with the input of its first run, as the Temporal UI does.
func (l *life) startAgain(id string) {
	runs := l.temporal.Runs()
	first := runs[slices.IndexFunc(runs, func(r temporal.Run) bool { return r.ID == id })]
	input := l.temporal.History(first.RunID)[0].GetWorkflowExecutionStartedEventAttributes().GetInput().GetPayloads()[0].GetData()
	_, err := l.client.ExecuteWorkflow(l.t.Context(), client.StartWorkflowOptions{ID: id, TaskQueue: api.TaskQueue}, first.Type, json.RawMessage(input))
	l.must(err)
}

// failsByHand starts an operation with plain JSON, which has to fail with a text.
func (l *life) failsByHand(kind, input, text string) {
	l.t.Helper()
	l.startByHand(kind, input)
	l.await(kind+" ends", l.idle)
	if got := l.failure(l.latest()); !strings.Contains(got, text) {
		l.t.Fatalf("%s ends with %q, want %q", kind, got, text)
	}
}

func TestRelease(t *testing.T) {
	const released = "is unmanaged"
	withMade(t, "every result is lost once, and nothing takes the cluster back", func(l *life) {
		l.ichor("backup", demo)
		orphan, backups := l.world.AddOrphan(l.machines(workers)[0].Name), l.run("backups", demo).out
		l.must(l.client.TerminateWorkflow(l.t.Context(), cluster.GroupID(demo, workers), "", "by hand"))
		since, resources, folder := len(l.world.Events()), l.world.Resources(), l.t.TempDir()
		l.says("only for unmanaged clusters", "delete", demo, "--forget", "--yes")
		l.says("confirm with --yes", "export", demo, "--out", folder, "--unmanage")
		l.failsByHand(api.TypeReleaseCluster, `{"name":"demo","uid":"other"}`, "a different cluster")

		claims, own := l.world.Observed().Claims(), l.record().Ref
		for i, of := range []cluster.Ref{own, own, {Name: demo, UID: "other"}} {
			c := cluster.Claim{State: []cluster.ClaimState{cluster.ClaimMember, cluster.ClaimDirty}[i%2], Use: cluster.MachineUse{Cluster: of}}
			c.Name, c.MAC = fmt.Sprint("node", i), fmt.Sprintf("02:00:00:00:00:%02d", i)
			_, err := claims.Put(l.t.Context(), c)
			l.must(err)
		}

		l.losingResults([]string{"StopWorkflows", "ReleaseRecord", "DeleteSweep", "CopyReleasedRecord", "FinishRelease"}, func() {
			l.says(orphan, "export", demo, "--out", folder, "--unmanage", "--yes")
		})
		if all, err := claims.All(l.t.Context()); err != nil || len(all) != 3 || !all[0].Free() || !all[1].Free() || all[2].Free() {
			l.t.Errorf("want only the claim of the other cluster, got %+v, %v", all, err)
		}
		page := export{Folder: folder}.read(l.t, "README.md")
		for _, text := range []string{
			"Ichor stopped managing", l.machines(workers)[0].Name, l.machines(workers)[0].Private + " |", l.record().Released.Resources[0].ID, "default/web",
			"machine node1 was removed from the cluster but not reset",
			"node " + orphan + " has the recorded config", // it has the address of another node
		} {
			if !strings.Contains(page, text) {
				l.t.Errorf("the page lacks %q:\n%s", text, page)
			}
		}
		l.startByHand(api.TypeReleaseCluster, `{"name":"demo"}`)
		l.succeeds()

		for _, command := range []string{
			"delete demo --yes", "apply -f - --yes", "plan -f -", "provision -f -", "recover demo --yes", "recover demo --take-over --yes",
			"restore demo --snapshot latest --yes", "rotate demo --yes", "upgrade demo", "backup demo", "status demo --drift",
			"scale demo/" + workers + " --to 1", "replace demo " + orphan, "rollback demo " + orphan,
		} {
			if a := l.tell(strings.Fields(command)...); a.code != exitConflict || !strings.Contains(a.errOut, released) {
				l.t.Errorf("%s exits with %d: %s", command, a.code, a.errOut)
			}
		}
		key := backups[strings.Index(backups, "backups/demo/"):]
		recovery := `{"cluster":"demo","key":"` + strings.Fields(key)[0] + `"}`
		l.failsByHand(api.TypeRecoverCluster, recovery, released)
		l.failsByHand(api.TypeDeleteCluster, `{"name":"demo","deleteVolumes":true}`, released)
		l.startAgain(cluster.LifecycleID(demo))
		l.startAgain(cluster.GroupID(demo, workers))
		l.must(l.client.SignalWorkflow(l.t.Context(), cluster.GroupID(demo, workers), "", api.SignalEnd, nil))
		l.wantLeftAlone(since)
		l.says(`"health": "ok"`, "status", demo, "-o", "json")
		l.says("unmanaged since", "list")
		l.ichor("kubeconfig", demo)
		if now := l.run("backups", demo).out; !slices.Equal(l.world.Resources(), resources) || !strings.Contains(now, strings.Fields(key)[0]) {
			l.t.Errorf("the cloud has %v, and the backups are:\n%s", l.world.Resources(), now)
		}

		person := l.person("plan", "-f", "-")
		types := person.Types
		person.Types = func(words []string) string { return types(append(words, "--yes")) }
		advice.Follow(l.t, person, released, remedy.Forget(demo))
		if left := slices.DeleteFunc(l.world.StoreKeys(), func(key string) bool { return !strings.Contains(key, "clusters/demo/") }); len(left) > 0 {
			l.t.Errorf("the store has %q", left)
		}
		l.failsByHand(api.TypeRecoverCluster, recovery, released)
		for _, end := range []api.EndGroup{{}, {Whole: true}, {Removed: true}} { // a group that is reset starts again in the same way
			l.startAgain(cluster.GroupID(demo, workers))
			l.must(l.client.SignalWorkflow(l.t.Context(), cluster.GroupID(demo, workers), "", api.SignalEnd, end))
			time.Sleep(10 * time.Minute)
		}
		l.wantUntouched(since)
	})

	afterCreation(t, "its alerts end", file{planes: 1, max: 3, onlyReboots: true}, func(l *life) {
		told := l.notify()
		l.dies(l.names(workers)[0], l.world.Kill)
		told(30*time.Minute, "RepairStopped begun")
		since := len(l.world.Events())
		l.ichor("export", demo, "--unmanage", "--yes")
		told(time.Minute, "RepairStopped over")
		l.wantLeftAlone(since)
	})

	afterCreation(t, "a source owns it, a node drains, the cloud is away, and runs are stopped", file{planes: 1, max: 3}, func(l *life) {
		l.provideChart()
		l.adopt()
		l.await("the source has applied the file", l.arrived)
		l.disturb()
		l.ichor("scale", demo+"/"+workers, "--to", "3", "--wait")
		lasting(world.BudgetBlocks)(l)
		l.ichor("scale", demo+"/"+workers, "--to", "2")
		l.pass(time.Minute)
		l.world.Set(world.CloudAway, true)
		since := len(l.world.Events())

		end := l.temporal.LoseResults() // so that each step takes time
		l.startByHand(api.TypeReleaseCluster, `{"name":"demo"}`)
		l.soon("the groups are stopped", func() bool { return len(l.lostGroups()) == 2 })
		l.must(l.client.CancelWorkflow(l.t.Context(), cluster.LifecycleID(demo), ""))
		l.worker.Kill()
		l.startWorker()
		l.soon("the release is recorded", func() bool { return l.record().Phase == cluster.PhaseReleased })
		l.must(l.client.TerminateWorkflow(l.t.Context(), cluster.LifecycleID(demo), "", "by hand"))
		end()
		l.world.Heal()
		l.says("has not finished handing it over", "delete", demo, "--forget", "--yes")
		l.follow("has not finished handing the cluster over", remedy.FinishRelease(demo))
		if notes := strings.Join(l.record().Released.Notes, "\n"); !strings.Contains(notes, "was being removed") || !strings.Contains(notes, "did not list") {
			l.t.Errorf("the notes are %q", notes)
		}
		l.export(l.t.TempDir(), map[string]int{"confirmed": 4})

		l.file.sysctl++
		l.commit(l.world.Repository(fleet).Commit)
		l.pass(2 * readEvery)
		l.says(released, "source", "show", fleet)
		l.ichor("delete", demo, "--forget", "--yes")
		l.file.sysctl++
		l.commit(l.world.Repository(fleet).Commit)
		l.pass(2 * readEvery)
		l.ichor("source", "pause", fleet)
		l.wantLeftAlone(since)
		if run := l.latest(); run.Type != api.TypeReleaseCluster || run.Status != enumspb.WORKFLOW_EXECUTION_STATUS_COMPLETED {
			l.t.Errorf("the last operation is %s", run.Type)
		}
	})
}
