package pools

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
	"github.com/ichor-project/ichor/testsuite/lives"
	"github.com/ichor-project/ichor/testsuite/lives/temporal"
	"github.com/ichor-project/ichor/testsuite/lives/world"
	"github.com/ichor-project/ichor/workflows/api"
)

// startAgain starts a workflow with the input of its first run, as the Temporal UI does.
func startAgain(l *lives.Life, id string) {
	runs := l.Temporal.Runs()
	first := runs[slices.IndexFunc(runs, func(r temporal.Run) bool { return r.ID == id })]
	input := l.Temporal.History(first.RunID)[0].GetWorkflowExecutionStartedEventAttributes().GetInput().GetPayloads()[0].GetData()
	_, err := l.Client.ExecuteWorkflow(l.T.Context(), client.StartWorkflowOptions{ID: id, TaskQueue: api.TaskQueue}, first.Type, json.RawMessage(input))
	l.Must(err)
}

// failsByHand starts an operation with plain JSON, which has to fail with a text.
func failsByHand(l *lives.Life, kind, input, text string) {
	l.T.Helper()
	l.StartByHand(kind, input)
	l.Await(kind+" ends", l.Idle)
	if got := l.Failure(l.Latest()); !strings.Contains(got, text) {
		l.T.Fatalf("%s ends with %q, want %q", kind, got, text)
	}
}

func TestRelease(t *testing.T) {
	const released = "is unmanaged"
	lives.WithMade(t, "every result is lost once, and nothing takes the cluster back", func(l *lives.Life) {
		l.Ichor("backup", lives.Demo)
		orphan, backups := l.World.AddOrphan(l.Machines(lives.Workers)[0].Name), l.Run("backups", lives.Demo).Out
		l.Must(l.Client.TerminateWorkflow(l.T.Context(), cluster.GroupID(lives.Demo, lives.Workers), "", "by hand"))
		since, resources, folder := len(l.World.Events()), l.World.Resources(), l.T.TempDir()
		l.Says("only for unmanaged clusters", "delete", lives.Demo, "--forget", "--yes")
		l.Says("confirm with --yes", "export", lives.Demo, "--out", folder, "--unmanage")
		failsByHand(l, api.TypeReleaseCluster, `{"name":"demo","uid":"other"}`, "a different cluster")

		claims, own := l.World.Observed().Claims(), l.Record().Ref
		for i, of := range []cluster.Ref{own, own, {Name: lives.Demo, UID: "other"}} {
			c := cluster.Claim{State: []cluster.ClaimState{cluster.ClaimMember, cluster.ClaimDirty}[i%2], Use: cluster.MachineUse{Cluster: of}}
			c.Name, c.MAC = fmt.Sprint("node", i), fmt.Sprintf("02:00:00:00:00:%02d", i)
			_, err := claims.Put(l.T.Context(), c)
			l.Must(err)
		}

		l.LosingResults([]string{"StopWorkflows", "ReleaseRecord", "DeleteSweep", "CopyReleasedRecord", "FinishRelease"}, func() {
			l.Says(orphan, "export", lives.Demo, "--out", folder, "--unmanage", "--yes")
		})
		if all, err := claims.All(l.T.Context()); err != nil || len(all) != 3 || !all[0].Free() || !all[1].Free() || all[2].Free() {
			l.T.Errorf("want only the claim of the other cluster, got %+v, %v", all, err)
		}
		page := lives.Export{Folder: folder}.Read(l.T, "README.md")
		for _, text := range []string{
			"Ichor stopped managing", l.Machines(lives.Workers)[0].Name, l.Machines(lives.Workers)[0].Private + " |", l.Record().Released.Resources[0].ID,
			"default/web",
			"machine node1 was removed from the cluster but not reset",
			"node " + orphan + " has the recorded config", // it has the address of another node
		} {
			if !strings.Contains(page, text) {
				l.T.Errorf("the page lacks %q:\n%s", text, page)
			}
		}
		l.StartByHand(api.TypeReleaseCluster, `{"name":"demo"}`)
		l.Succeeds()

		for _, command := range []string{
			"delete demo --yes", "apply -f - --yes", "plan -f -", "provision -f -", "recover demo --yes", "recover demo --take-over --yes",
			"restore demo --snapshot latest --yes", "rotate demo --yes", "upgrade demo", "backup demo", "status demo --drift",
			"scale demo/" + lives.Workers + " --to 1", "replace demo " + orphan, "rollback demo " + orphan,
		} {
			if a := l.Tell(strings.Fields(command)...); a.Code != lives.ExitConflict || !strings.Contains(a.ErrOut, released) {
				l.T.Errorf("%s exits with %d: %s", command, a.Code, a.ErrOut)
			}
		}
		key := backups[strings.Index(backups, "backups/demo/"):]
		recovery := `{"cluster":"demo","key":"` + strings.Fields(key)[0] + `"}`
		failsByHand(l, api.TypeRecoverCluster, recovery, released)
		failsByHand(l, api.TypeDeleteCluster, `{"name":"demo","deleteVolumes":true}`, released)
		startAgain(l, cluster.LifecycleID(lives.Demo))
		startAgain(l, cluster.GroupID(lives.Demo, lives.Workers))
		l.Must(l.Client.SignalWorkflow(l.T.Context(), cluster.GroupID(lives.Demo, lives.Workers), "", api.SignalEnd, nil))
		l.WantLeftAlone(since)
		l.Says(`"health": "ok"`, "status", lives.Demo, "-o", "json")
		l.Says("unmanaged since", "list")
		l.Ichor("kubeconfig", lives.Demo)
		if now := l.Run("backups", lives.Demo).Out; !slices.Equal(l.World.Resources(), resources) || !strings.Contains(now, strings.Fields(key)[0]) {
			l.T.Errorf("the cloud has %v, and the backups are:\n%s", l.World.Resources(), now)
		}

		person := l.Person("plan", "-f", "-")
		types := person.Types
		person.Types = func(words []string) string { return types(append(words, "--yes")) }
		advice.Follow(l.T, person, released, remedy.Forget(lives.Demo))
		if left := slices.DeleteFunc(l.World.StoreKeys(), func(key string) bool { return !strings.Contains(key, "clusters/demo/") }); len(left) > 0 {
			l.T.Errorf("the store has %q", left)
		}
		failsByHand(l, api.TypeRecoverCluster, recovery, released)
		for _, end := range []api.EndGroup{{}, {WholeCluster: true}, {Removed: true}} { // a group that is reset starts again in the same way
			startAgain(l, cluster.GroupID(lives.Demo, lives.Workers))
			l.Must(l.Client.SignalWorkflow(l.T.Context(), cluster.GroupID(lives.Demo, lives.Workers), "", api.SignalEnd, end))
			time.Sleep(10 * time.Minute)
		}
		l.WantUntouched(since)
	})

	lives.AfterCreation(t, "its alerts end", lives.File{Planes: 1, Max: 3, OnlyReboots: true}, func(l *lives.Life) {
		told := l.Notify()
		l.Dies(l.Names(lives.Workers)[0], l.World.Kill)
		told(30*time.Minute, "RepairStopped begun")
		since := len(l.World.Events())
		l.Ichor("export", lives.Demo, "--unmanage", "--yes")
		told(time.Minute, "RepairStopped over")
		l.WantLeftAlone(since)
	})

	lives.AfterCreation(t, "a source owns it, a node drains, the cloud is away, and runs are stopped", lives.File{Planes: 1, Max: 3}, func(l *lives.Life) {
		l.ProvideChart()
		l.Adopt()
		l.Await("the source has applied the file", l.Arrived)
		l.Disturb()
		l.Ichor("scale", lives.Demo+"/"+lives.Workers, "--to", "3", "--wait")
		lives.Lasting(world.BudgetBlocks)(l)
		l.Ichor("scale", lives.Demo+"/"+lives.Workers, "--to", "2")
		l.Pass(time.Minute)
		l.World.Set(world.CloudAway, true)
		since := len(l.World.Events())

		end := l.Temporal.LoseResults() // so that each step takes time
		l.StartByHand(api.TypeReleaseCluster, `{"name":"demo"}`)
		l.Soon("the groups are stopped", func() bool { return len(l.LostGroups()) == 2 })
		l.Must(l.Client.CancelWorkflow(l.T.Context(), cluster.LifecycleID(lives.Demo), ""))
		l.Worker.Kill()
		l.StartWorker()
		l.Soon("the release is recorded", func() bool { return l.Record().Phase == cluster.PhaseReleased })
		l.Must(l.Client.TerminateWorkflow(l.T.Context(), cluster.LifecycleID(lives.Demo), "", "by hand"))
		end()
		l.World.Heal()
		l.Says("has not finished handing it over", "delete", lives.Demo, "--forget", "--yes")
		l.Follow("has not finished handing the cluster over", remedy.FinishRelease(lives.Demo))
		if notes := strings.Join(l.Record().Released.Notes, "\n"); !strings.Contains(notes, "was being removed") || !strings.Contains(notes, "did not list") {
			l.T.Errorf("the notes are %q", notes)
		}
		l.Export(l.T.TempDir(), map[string]int{"confirmed": 4})

		l.File.Sysctl++
		l.Commit(l.World.Repository(lives.Fleet).Commit)
		l.Pass(2 * lives.ReadEvery)
		l.Says(released, "source", "show", lives.Fleet)
		l.Ichor("delete", lives.Demo, "--forget", "--yes")
		l.File.Sysctl++
		l.Commit(l.World.Repository(lives.Fleet).Commit)
		l.Pass(2 * lives.ReadEvery)
		l.Ichor("source", "pause", lives.Fleet)
		l.WantLeftAlone(since)
		if run := l.Latest(); run.Type != api.TypeReleaseCluster || run.Status != enumspb.WORKFLOW_EXECUTION_STATUS_COMPLETED {
			l.T.Errorf("the last operation is %s", run.Type)
		}
	})
}
