package fleets

import (
	"context"
	"crypto/x509"
	"encoding/pem"
	"fmt"
	"net/http"
	"path"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"go.temporal.io/sdk/client"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/gitops"
	"github.com/ichor-project/ichor/internal/people/access"
	"github.com/ichor-project/ichor/internal/people/audit"
	"github.com/ichor-project/ichor/internal/people/credentials"
	"github.com/ichor-project/ichor/internal/service/ops"
	"github.com/ichor-project/ichor/internal/service/ops/sourceview"
	"github.com/ichor-project/ichor/testsuite/canary"
	"github.com/ichor-project/ichor/testsuite/lives"
	"github.com/ichor-project/ichor/testsuite/lives/temporal"
	"github.com/ichor-project/ichor/testsuite/lives/world"
	"github.com/ichor-project/ichor/testsuite/people"
	"github.com/ichor-project/ichor/workflows/api"
)

// team is a life in which people work through a server.
type team struct {
	*lives.Served
	root, olga, otto, vera *people.Person
	// between, if it is set, takes the server's calls of Temporal, by their names.
	between atomic.Pointer[func(method string, send func() error) error]
}

func newTeam(l *lives.Life, selector string) *team {
	m := &team{}
	l.Dial = []grpc.DialOption{grpc.WithChainUnaryInterceptor(
		func(ctx context.Context, method string, in, out any, cc *grpc.ClientConn, next grpc.UnaryInvoker, opts ...grpc.CallOption) error {
			send := func() error { return next(ctx, method, in, out, cc, opts...) }
			if f := m.between.Load(); f != nil {
				return (*f)(path.Base(method), send)
			}
			return send()
		})}
	m.Served = l.Serve("{groups: [platform], role: admin}", "{groups: [ops], role: operator, "+selector+"}", "{groups: [dev], role: viewer, "+selector+"}")
	l.Dial = nil
	m.root, m.olga, m.otto, m.vera = m.SignIn("root", "platform"), m.SignIn("olga", "ops"), m.SignIn("otto", "ops"), m.SignIn("vera", "dev")
	return m
}

// wantTrail compares the entries of an action, in any order: in simulated time, several have the same instant.
func (m *team) wantTrail(action access.Action, want ...string) {
	m.T.Helper()
	var got []string
	for _, e := range people.Read[audit.Page](m.root, "audit", `{"limit": 500}`).Entries {
		if name, _, _ := strings.Cut(e.Actor.User, "@"); e.Action == action && e.Actor.Verified {
			got = append(got, fmt.Sprintf("%s %s", name, e.Outcome))
		} else if e.Action == action {
			got = append(got, "unverified "+string(e.Actor.Via))
		}
	}
	if diff := cmp.Diff(slices.Sorted(slices.Values(want)), slices.Sorted(slices.Values(got))); diff != "" {
		m.T.Errorf("the entries of %s:\n%s", action, diff)
	}
}

func (m *team) runsOf(id string) int {
	return len(slices.DeleteFunc(m.Temporal.Runs(), func(r temporal.Run) bool { return r.ID != id }))
}

// failing lets the server's calls of a method fail with an error that the SDK does not retry: before they arrive, or afterwards.
func (m *team) failing(name string, arrives bool, meanwhile func()) {
	f := func(method string, send func() error) error {
		if method != name {
			return send()
		}
		if arrives {
			m.Must(send())
		}
		meanwhile()
		return status.Error(codes.Canceled, "the connection is closed")
	}
	m.between.Store(&f)
}

func TestServer(t *testing.T) {
	lives.ByHand(t, lives.File{Planes: 1, Max: 3}, func(l *lives.Life) {
		m := newTeam(l, "clusters: [demo]")
		m.approvals()
		if !strings.Contains(m.Logged(), "cannot reach the issuer") {
			t.Errorf("the server has not checked its issuer:\n%s", m.Logged())
		}
		m.repetitions()
		m.withoutTemporal()
		m.secretsStayOut()
		m.lostCancellation()
		m.pastTheServer()
	})
}

// A viewer cannot stop an upgrade, and a late approval neither approves the next step nor hides who was first.
func (m *team) approvals() {
	m.Deliver(lives.File{Planes: 1, Max: 3, Talos: 1, Kubernetes: 1, Waits: lives.ForApproval})
	m.Await("it asks", func() bool { return m.Progress().PendingApproval != "" })
	m.vera.Wants(http.StatusForbidden, "pause", `{"cluster": "demo", "reason": "<b>lunch</b>"}`, "lacks the role for pause")
	if m.Progress().Paused {
		m.T.Fatal("a viewer has paused the upgrade")
	}
	m.wantTrail(access.Pause, "vera refused")

	first := m.Progress().PendingApproval
	approval := fmt.Sprintf(`{"cluster": "demo", "requestID": "%%s", "seen": {"runID": %q, "asks": %q}}`, m.Latest().RunID, first)
	m.olga.Wants(http.StatusOK, "approve-deletions", `{"cluster": "demo", "ifAny": true}`)
	m.olga.Wants(http.StatusOK, "approve", fmt.Sprintf(approval, "a"), "approved: ")
	m.Await("it asks again", func() bool { return !slices.Contains([]string{"", first}, m.Progress().PendingApproval) })
	second := m.Progress().PendingApproval
	m.otto.Wants(http.StatusConflict, "approve", fmt.Sprintf(approval, "b"), "olga@example.com approved this first")
	m.olga.Wants(http.StatusOK, "approve", fmt.Sprintf(approval, "a"), "approved: ")
	if m.Pass(time.Minute); m.Progress().PendingApproval != second {
		m.T.Fatalf("the step %q was approved by a late request", second)
	}
	m.wantTrail(access.Approve, "olga done", "otto failed")

	m.otto.Wants(http.StatusOK, "pause", `{"cluster": "demo"}`)
	m.vera.Wants(http.StatusOK, "status", `{"cluster": "demo"}`, `"by":"otto@example.com"`)
	m.otto.Wants(http.StatusOK, "resume", `{"cluster": "demo"}`)
	m.Await("the upgrade has ended", func() bool {
		if m.Progress().PendingApproval != "" {
			m.olga.Wants(http.StatusOK, "approve", `{"cluster": "demo"}`)
		}
		return m.Idle()
	})
}

// Nothing is sent without an entry, and a request counts once however its first attempt has ended.
func (m *team) repetitions() {
	backups := func(want int) {
		m.T.Helper()
		if m.Pass(3 * time.Minute); m.runsOf(cluster.SnapshotID(lives.Demo)) != want {
			m.T.Fatalf("%d backups were started, want %d", m.runsOf(cluster.SnapshotID(lives.Demo)), want)
		}
	}
	backup := func(id string) string { return `{"cluster": "demo", "requestID": "` + id + `"}` }
	storeFails := func() { m.World.Set(world.StoreAway, true) }

	f := func(method string, send func() error) error { // after the check of the role, and before the entry
		if method == "DescribeWorkflowExecution" {
			storeFails()
		}
		return send()
	}
	m.between.Store(&f)
	m.olga.Wants(http.StatusServiceUnavailable, "backup", backup("unwritten"), "nothing was done")
	m.between.Store(nil)
	m.World.Heal()
	backups(0)

	// Without the store the server writes nothing after its entry, as if it was killed.
	for i, arrives := range []bool{false, true} {
		id := fmt.Sprint("killed-", i)
		m.failing("StartWorkflowExecution", arrives, storeFails)
		if a := m.olga.Call("backup", backup(id)); a.Status == http.StatusOK {
			m.T.Fatalf("a start without an answer has succeeded: %s", a.Body)
		}
		m.between.Store(nil)
		m.World.Heal()
		m.wantTrail(access.Backup, append(slices.Repeat([]string{"olga done"}, i), "olga unknown")...)
		time.Sleep(time.Minute)
		answer := m.olga.Wants(http.StatusOK, "backup", backup(id))
		backups(i + 1)
		m.olga.Wants(http.StatusOK, "backup", backup(id), answer.Body)
		backups(i + 1)
	}
	m.wantTrail(access.Backup, "olga done", "olga done")

	var clicks sync.WaitGroup
	var answers [2]people.Answer
	for i := range answers {
		clicks.Go(func() { answers[i] = m.olga.Call("pause", `{"cluster": "demo", "requestID": "click"}`) })
	}
	clicks.Wait()
	if answers[0].Status != http.StatusOK || answers[0].Body != answers[1].Body {
		m.T.Errorf("a double click is answered with %v", answers)
	}
	m.otto.Wants(http.StatusOK, "resume", `{"cluster": "demo"}`)
	m.olga.Wants(http.StatusOK, "pause", `{"cluster": "demo", "requestID": "click"}`)
	if m.Record().Pause.Active() {
		m.T.Error("the repetition of a pause has paused the cluster again")
	}
}

// A cancellation whose answer was lost does not reach the next operation.
func (m *team) lostCancellation() {
	const cancel = `{"cluster": "demo", "requestID": "stop"}`
	asks := func() {
		next := lives.File{Planes: 1, Max: 3, Talos: 2, Kubernetes: 1, Waits: lives.ForApproval}
		if a := m.RunWith(next.String(), "apply", "-f", "-", "--yes", "--detach"); a.Code != 0 {
			m.T.Fatalf("ichor apply exits with %d:\n%s", a.Code, a.ErrOut)
		}
		m.Soon("it asks", func() bool { return m.Progress().PendingApproval != "" })
	}
	asks()
	m.failing("RequestCancelWorkflowExecution", true, func() {})
	m.olga.Call("cancel", cancel)
	m.between.Store(nil)
	m.Soon("it has stopped", m.Idle)
	asks()
	m.olga.Wants(http.StatusConflict, "cancel", cancel, "was not sent again")
	if time.Sleep(time.Minute); m.Idle() {
		m.T.Fatal("the repetition has canceled the next operation")
	}
	m.olga.Wants(http.StatusOK, "cancel", `{"cluster": "demo"}`)
	m.Soon("it has stopped", m.Idle)
	m.wantTrail(access.Cancel, "olga unknown", "olga done")
}

func (m *team) withoutTemporal() {
	down := func(string, func() error) error { return status.Error(codes.Canceled, "the connection is closed") }
	m.between.Store(&down)
	time.Sleep(time.Minute)
	m.vera.Wants(http.StatusOK, "list", `{}`, `"name":"demo"`, `"health":"unknown"`)
	m.olga.Wants(http.StatusServiceUnavailable, "cancel", `{"cluster": "demo"}`, "reach Temporal")
	m.wantTrail(access.Cancel)
	_, request, err := credentials.NewRequest()
	m.Must(err)
	body := fmt.Sprintf(`{"cluster": "demo", "request": %q}`, request)
	m.olga.Wants(http.StatusForbidden, "credentials-talos", body)
	c := people.Read[credentials.Certificate](m.root, "credentials-talos", body)
	block, _ := pem.Decode([]byte(c.PEM))
	signed, err := x509.ParseCertificate(block.Bytes)
	m.Must(err)
	if got := signed.Subject.String(); got != "CN=ichor:user:root@example.com,O=os:admin" {
		m.T.Errorf("the certificate names %s", got)
	}
	m.wantTrail(access.Talosconfig, "olga refused", "root done")
	m.between.Store(nil)
	time.Sleep(time.Minute)
	m.vera.Wants(http.StatusOK, "list", `{}`, `"health":"ok"`)
}

// secrets returns those of all clusters, of the store and of a sign-in, and the text of a patch.
func (m *team) secrets() *canary.Set {
	set := new(canary.Set)
	records, err := m.World.Observed().Records(m.T.Context())
	m.Must(err)
	for _, rec := range records {
		bundle, err := m.World.Observed().GetObject(m.T.Context(), rec.Record.Pinned.Bundle)
		m.Must(err)
		set.AddDocument("the bundle of "+rec.Record.Ref.Name, bundle.Reveal())
	}
	if len(set.Names()) == 0 {
		m.T.Fatal("the bundles have no secrets to look for")
	}
	_, cookie, _ := strings.Cut(m.root.Cookie, "=")
	set.Add("cookie", cookie)
	set.Add("token", m.root.Token)
	set.Add("key", strings.TrimPrefix(m.World.StoreOptions().Key, "base64key://"))
	set.Add("patch", "vm.max_map_count")
	set.Add("webhook", lives.SourceHook)
	return set
}

func (m *team) secretsStayOut() {
	set := m.secrets()
	run := fmt.Sprintf(`{"cluster": "demo", "type": %q, "runID": %q}`, m.Latest().Type, m.Latest().RunID)
	for request, names := range map[string][]string{
		`{}`:                       {"list", "groups", "machines", "list-sources", "audit", "whoami"},
		`{"cluster": "demo"}`:      {"status", "backups", "last-drift", "check-drift", "latest-run", "describe-deletion", "describe-restore", "describe-rotation"},
		`{"group": "demo/worker"}`: {"group", "group-progress", "obstacles"},
		run:                        {"progress"},
		`{"run": ` + run + `}`:     {"outcome"},
	} {
		for _, name := range names {
			if err := canary.Error(set.Scan(name, []byte(m.root.Wants(http.StatusOK, name, request).Body))); err != nil {
				m.T.Error(err)
			}
		}
	}
	if err := canary.Error(set.Scan("the log", []byte(m.Logged()))); err != nil {
		m.T.Error(err)
	}
}

// What people do with Temporal's credentials is in the trail once, unverified, and stays visible to the team after the deletion.
func (m *team) pastTheServer() {
	_, err := m.Client.ExecuteWorkflow(m.T.Context(), client.StartWorkflowOptions{ID: cluster.LifecycleID(lives.Demo), TaskQueue: api.TaskQueue},
		api.TypeRollingUpgrade, map[string]any{"cluster": lives.Demo})
	m.Must(err)
	m.Await("the upgrade has ended", m.Idle)
	m.Ichor("delete", lives.Demo, "--yes")
	deletion := m.Latest().RunID
	time.Sleep(5 * time.Minute)
	m.Restart()
	time.Sleep(5 * time.Minute)
	m.wantTrail("upgrade", "unverified temporal")
	deletions := slices.DeleteFunc(people.Read[audit.Page](m.vera, "audit", `{"cluster": "demo"}`).Entries, func(e audit.Entry) bool {
		return e.Action != access.Delete
	})
	if len(deletions) != 1 || deletions[0].Actor.Verified || deletions[0].Run.RunID != deletion {
		m.T.Errorf("the entries of the deletion are %+v", deletions)
	}

	if a := m.RunWith(lives.File{Planes: 1, Max: 3}.String(), "apply", "-f", "-", "--yes"); a.Code != 0 {
		m.T.Fatalf("ichor apply exits with %d:\n%s", a.Code, a.ErrOut)
	}
	m.olga.Wants(http.StatusConflict, "pause", `{"cluster": "demo", "requestID": "click"}`, "was for an earlier cluster")
}

// The operators of one cluster see and steer the waves of its source, and learn nothing of the other cluster.
func TestServerWithWaves(t *testing.T) {
	waves := lives.WavesFile("{name: first, labels: {env: test}, soak: 0s, approve: true}", "{name: rest, soak: 0s, approve: true}")
	lives.InFleet(t, time.Time{}, waves, map[string]*lives.Member{"store": {Env: "test"}, "bank": {Env: "prod"}}, func(f *lives.FleetLife) {
		m := newTeam(f.Life, "labels: {env: test}")
		blind := func() {
			f.T.Helper()
			for request, names := range map[string][]string{
				`{}`: {"list", "groups", "machines", "list-sources", "audit"}, `{"source": "fleet"}`: {"source", "fleet"}, `{"cluster": "store"}`: {"status"},
			} {
				for _, name := range names {
					if a := m.olga.Wants(http.StatusOK, name, request); strings.Contains(a.Body, "bank") {
						f.T.Errorf("%s names the other cluster: %s", name, a.Body)
					}
				}
			}
		}
		f.Push("Both get a patch.", func(m *lives.Member) { m.Sysctl++ })
		f.Reaches("order approval")
		blind()
		m.root.Wants(http.StatusOK, "fleet", `{"source": "fleet"}`, `"name":"bank"`)
		m.olga.Wants(http.StatusForbidden, "send-fleet-request", `{"source": "fleet", "action": "approve", "wave": "rest"}`)
		m.olga.Wants(http.StatusForbidden, "send-fleet-request", `{"source": "fleet", "action": "release", "all": true}`)
		m.olga.Wants(http.StatusNotFound, "send-fleet-request", `{"source": "fleet", "action": "skip", "clusters": ["bank"]}`)

		const halt = `{"source": "fleet", "action": "pause", "reason": "until cluster bank has closed", "requestID": "halt"}`
		m.root.Wants(http.StatusOK, "send-fleet-request", halt)
		blind()
		m.olga.Wants(http.StatusOK, "fleet", `{"source": "fleet"}`, "until cluster [hidden] has closed", `"by":"root@example.com"`)
		m.olga.Wants(http.StatusForbidden, "send-fleet-request", `{"source": "fleet", "action": "resume"}`)
		m.root.Wants(http.StatusOK, "send-fleet-request", `{"source": "fleet", "action": "resume"}`)
		m.root.Wants(http.StatusOK, "send-fleet-request", halt)

		// A request that no worker has read is stored once.
		f.Worker.Kill()
		m.olga.Wants(http.StatusGatewayTimeout, "send-fleet-request", halt, "stays stored")
		m.olga.Wants(http.StatusConflict, "send-fleet-request", halt, "was not sent again")
		if v := people.Read[sourceview.FleetView](m.olga, "fleet", `{"source": "fleet"}`); v.Halt.Active() || len(v.Requests) != 1 {
			f.T.Fatalf("after the repetitions the halt is %+v, and the requests are %+v", v.Halt, v.Requests)
		}
		f.StartWorker()
		f.Await("it is halted", func() bool { return f.Status().Fleet.Halt.Active() })
		m.root.Wants(http.StatusOK, "send-fleet-request", `{"source": "fleet", "action": "resume"}`)

		approval := func() string {
			digest := people.Read[sourceview.FleetView](m.olga, "fleet", `{"source": "fleet"}`).Waves[0].Digest
			return `{"source": "fleet", "action": "approve", "wave": "first", "seen": {"digest": "` + digest + `"}}`
		}
		shown := approval()
		f.Push("A commit follows the review.", func(m *lives.Member) { m.Sysctl++ }, "store")
		m.olga.Wants(http.StatusConflict, "send-fleet-request", shown, "have changed since they were shown")
		shown = approval()
		if a := m.olga.Wants(http.StatusOK, "send-fleet-request", shown, "Approved: wave first", "patches"); strings.Contains(a.Body, "max_map_count") {
			f.T.Errorf("the change shows a document: %s", a.Body)
		}
		m.otto.Wants(http.StatusConflict, "send-fleet-request", shown, "olga@example.com approved this first")
		f.Reaches("approval done")
		blind()

		f.Push("The cluster moves to the other team.", func(m *lives.Member) { m.Env = "prod" }, "store")
		f.Await("it has its new label", func() bool { return m.olga.Call("status", `{"cluster": "store"}`).Status == http.StatusNotFound })
		m.olga.Wants(http.StatusNotFound, "fleet", `{"source": "fleet"}`)
		m.olga.Wants(http.StatusOK, "list-sources", `{}`, `"sources":[]`)
	})
}

// An administrator approves only the deletions that they have read.
func TestServerApprovesDeletions(t *testing.T) {
	lives.InFleet(t, time.Time{}, lives.WavesFile("{name: all, soak: 0s}"), map[string]*lives.Member{"store": {Env: "test", Addon: 1}},
		func(f *lives.FleetLife) {
			m := newTeam(f.Life, "labels: {env: test}")
			shown := func() string {
				f.Await("it waits", func() bool { return f.Followed("store").State == gitops.FollowApproval })
				seen := people.Read[sourceview.SourceView](m.root, "source", `{"source": "fleet"}`).Actions[0].Seen
				return fmt.Sprintf(`{"cluster": "store", "seen": {"commit": %q, "digest": %q}}`, seen.Commit, seen.Digest)
			}
			f.Push("The addon goes.", func(m *lives.Member) { m.Addon = 0 })
			read := shown()
			m.olga.Wants(http.StatusForbidden, "approve-deletions", `{"cluster": "store", "ifAny": true}`, "the role admin")
			f.Push("Another commit arrives.", func(m *lives.Member) { m.Sysctl++ })
			shown()
			m.root.Wants(http.StatusConflict, "approve-deletions", read, "nothing was approved", f.Head[:7])
			m.root.Wants(http.StatusOK, "approve-deletions", shown(), "Approved")
			f.AwaitRest()
			m.wantTrail(access.ApproveDeletion, "olga refused", "root failed", "root done")

			const deletion = `{"cluster": "store", "requestID": "once"}`
			started := m.root.Wants(http.StatusOK, "delete", deletion)
			for !people.Read[ops.RunOutcome](m.vera, "outcome", started.Body).Done {
				time.Sleep(time.Second)
			}
			m.root.Wants(http.StatusOK, "delete", deletion, started.Body)
			time.Sleep(5 * time.Minute)
			m.wantTrail(access.Delete, "root done")
			m.vera.Wants(http.StatusOK, "audit", `{"cluster": "store"}`, `"action":"delete"`)
		})
}
