package fleets

import (
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"os"
	"path"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"
	"go.temporal.io/sdk/client"
	"google.golang.org/grpc"

	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/cluster/live"
	"github.com/ichor-project/ichor/internal/model/gitops"
	"github.com/ichor-project/ichor/testsuite/lives"
	"github.com/ichor-project/ichor/workflows/api"
)

// labelled is a life of a cluster without worker nodes, whose file has labels.
type labelled struct{ *lives.Life }

func (l labelled) spec(labels string) string {
	return strings.NewReplacer("{name: demo}", "{name: demo, labels: {"+labels+"}}", "min: 1", "min: 0", "count: 2", "count: 0").Replace(l.File.String())
}

// types runs a command with the newest file and these labels, and returns its output.
func (l labelled) types(labels string, code int, command string, want ...string) string {
	l.T.Helper()
	a := l.RunWith(l.spec(labels), strings.Fields(command)...)
	for _, text := range append(want, "") {
		if a.Code != code || !strings.Contains(a.Out+a.ErrOut, text) {
			l.T.Fatalf("ichor %s exits with %d, want %d and %q:\n%s%s", command, a.Code, code, text, a.Out, a.ErrOut)
		}
	}
	return a.Out
}

// has wants that a selector finds the cluster, after so many operations.
func (l labelled) has(env string, operations int) {
	l.T.Helper()
	l.types("", 0, "list -l env="+env, lives.Demo, " env="+env+" ")
	if got := len(l.Operations()); got != operations {
		l.T.Fatalf("there were %d operations, want %d", got, operations)
	}
}

func (l labelled) until(what string, done func() bool) {
	l.T.Helper()
	for end := time.Now().Add(time.Hour); !done(); time.Sleep(10 * time.Second) {
		if time.Now().After(end) {
			l.T.Fatal("not after an hour: " + what)
		}
	}
}

func TestLabels(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := labelled{lives.NewLife(t, nil)}
		l.File = lives.File{Planes: 1, Max: 3}
		l.types("'my env': a", 3, "apply -f - --yes", "metadata.labels.my env (line 3)")
		l.types("env: new", 0, "apply -f - --yes")
		l.has("new", 1)
		l.editedByHand()
		l.editedDuringAChange()
		l.throughTemporal()
		l.fromGit()

		l.Ichor("backup", lives.Demo)
		copied, err := l.World.Observed().Backups().CopiedCluster(t.Context(), lives.Demo, "")
		if err != nil || copied.Record.Labels["env"] != "paused" {
			t.Errorf("the backup has the labels %v (%v)", copied.Record.Labels, err)
		}
		folder := filepath.Join(t.TempDir(), "export")
		l.Ichor("export", lives.Demo, "--out", folder)
		if page, err := os.ReadFile(filepath.Join(folder, "README.md")); err != nil || !strings.Contains(string(page), "- `env=paused`\n") {
			t.Errorf("the export lacks the labels (%v):\n%s", err, page)
		}
		l.listsAFleet()
	})
}

func (l labelled) editedByHand() {
	l.types("env: test", 0, "plan -f -", "metadata.labels.env: new -> test\n    at once", "starts no operation")
	reviewed := filepath.Join(l.T.TempDir(), "plan.json")
	l.Must(os.WriteFile(reviewed, []byte(l.types("env: test", 0, "plan -f - -o json", `"onlyLabels": true`)), 0o600))
	l.types("env: other", 4, "apply -f - --plan "+reviewed, "stale")
	l.types("env: test", 2, "apply -f -", "--yes")
	l.has("new", 1)
	l.types("env: test", 0, "apply -f - --plan "+reviewed, "no operation was started")
	l.has("test", 1)
	l.types("", 0, "status demo", "env=test")
	l.types("", 0, "list -l env!=test", "No clusters with the labels env!=test")
	l.types("", 2, "list -l env=a=b", "--selector")
	l.types("", 0, "apply -f - --yes -o json", `"event":"result"`)
	l.types("", 0, "list -l !env", lives.Demo)
}

// editedDuringAChange edits labels while a run waits that has older ones, and records its spec afterwards.
func (l labelled) editedDuringAChange() {
	l.Ichor("pause", lives.Demo)
	l.File.Sysctl++
	l.types("env: older", 0, "apply -f - --yes --detach", "metadata.labels.env is new: older\n    at once")
	l.has("older", 2)
	time.Sleep(time.Minute)
	before := l.Record().SpecDigest
	l.types("env: newer", 0, "apply -f - --yes", "no operation was started")
	l.Ichor("resume", lives.Demo)
	l.until("the change ends", l.Idle)
	if l.Record().SpecDigest == before {
		l.T.Fatal("the run has not recorded its spec")
	}
	l.has("newer", 2)
}

func (l labelled) throughTemporal() {
	published := l.types("env: published", 0, "spec publish -f -", `"env": "published"`)
	l.has("newer", 2)
	run, err := l.Client.ExecuteWorkflow(l.T.Context(), client.StartWorkflowOptions{ID: cluster.LifecycleID(lives.Demo), TaskQueue: "ichor"},
		api.TypeApplyCluster, json.RawMessage(published))
	l.Must(err)
	l.Must(run.Get(l.T.Context(), nil))
	l.has("published", 3)
	l.types("", 0, "provision -f -")
	l.has("published", 4)
}

func (l labelled) fromGit() {
	repository := l.World.Repository(lives.GitProject)
	commit := func(labels string, state gitops.FollowState) {
		l.T.Helper()
		head := repository.Commit(map[string]string{"demo.yaml": l.spec(labels)})
		l.until("the cluster is "+string(state), func() bool {
			status, c := l.Source()
			return status.Commit.ID == head && c.State == state
		})
	}
	repository.Commit(map[string]string{"demo.yaml": l.spec("")})
	l.Ichor("source", "add", lives.Fleet, "--repository", repository.URL, "--every", "1m", "--allow", "env:TOKEN")
	l.Followed = true
	commit("env: foreign", gitops.FollowRefused)
	l.has("published", 4)
	l.Ichor("source", "add", lives.Fleet, "--adopt", lives.Demo)
	commit("env: adopted", gitops.FollowApplied)
	l.has("adopted", 5)
	commit("env: edited", gitops.FollowApplied)
	l.has("edited", 5)
	commit("env: 'not valid'", gitops.FollowInvalid)
	l.has("edited", 5)

	l.Ichor("source", "pause", lives.Fleet, "--cluster", lives.Demo)
	l.File.Max++
	commit("env: paused", gitops.FollowWaiting)
	l.has("paused", 5)
	l.types("", 1, "list --behind", "demo.yaml of source fleet is not applied (waiting)", "Kubernetes v1.35.2 has the newer patch",
		"unknown for demo: the releases of Talos", "behind: 1 cluster")
	l.Must(l.World.Store().Versions().PutTalos(l.T.Context(), live.TalosReleases{Versions: lives.TalosVersions, Read: time.Now()}))
	l.types("", 1, "list --behind -o json", `"reason": "talos-patch"`, `"talosSupport": "ended"`, `"kubernetesSupportEnds": "2027-02-28"`)
	l.types("", 0, "list --behind -l env=other", "are known to be behind")
}

// listsAFleet counts the calls to Temporal, and how many are open at once. The other records name the workflows of the one real cluster.
func (l labelled) listsAFleet() {
	l.Ichor("source", "pause", lives.Fleet)
	time.Sleep(5 * nodeInterval) // the control planes come to rest; the group without nodes never does, and is queried
	var mu sync.Mutex
	var calls map[string]int
	var open, most int
	l.Dial = []grpc.DialOption{grpc.WithChainUnaryInterceptor(
		func(ctx context.Context, method string, in, out any, c *grpc.ClientConn, next grpc.UnaryInvoker, opts ...grpc.CallOption) error {
			mu.Lock()
			calls[path.Base(method)]++
			open++
			most = max(most, open)
			mu.Unlock()
			time.Sleep(time.Millisecond)
			mu.Lock()
			open--
			mu.Unlock()
			return next(ctx, method, in, out, c, opts...)
		})}
	list := func(command string) map[string]int {
		calls = map[string]int{}
		l.types("", 0, command)
		return calls
	}
	one := list("list")
	// A failed backup is a problem of the list, too: it costs the schedule and the last backup by hand. The history has the result of the last apply.
	want := map[string]int{
		"GetSystemInfo": 1, "ListWorkflowExecutions": 1, "DescribeTaskQueue": 1, "DescribeWorkflowExecution": 5, "QueryWorkflow": 1,
		"DescribeSchedule": 1, "GetWorkflowExecutionHistory": 1,
	}
	if diff := cmp.Diff(want, one); diff != "" {
		l.T.Errorf("the calls for a cluster with two groups:\n%s", diff)
	}
	rec := l.Record()
	for i := range 199 {
		rec.Ref, rec.Labels = cluster.Ref{Name: fmt.Sprint("other", i), UID: fmt.Sprint(i)}, nil
		_, err := l.World.Store().PutRecord(l.T.Context(), rec, 0)
		l.Must(err)
	}
	if selected := list("list -l env"); !maps.Equal(selected, one) {
		l.T.Errorf("the calls for one of 200 clusters are %v, want %v", selected, one)
	}
	all := list("list")
	want["DescribeWorkflowExecution"], want["QueryWorkflow"], want["DescribeSchedule"] = 403, 200, 200 // the node monitor is described once
	if diff := cmp.Diff(want, all); diff != "" || most < 16 {
		l.T.Errorf("the calls for 200 clusters, at most %d at once:\n%s", most, diff)
	}
}
