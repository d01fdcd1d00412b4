package lives

import (
	"cmp"
	"encoding/json"
	"fmt"
	"maps"
	"net/http"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/ichor-project/ichor/internal/base/remedy"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/gitops"
	"github.com/ichor-project/ichor/testsuite/advice"
	"github.com/ichor-project/ichor/testsuite/lives/temporal"
	"github.com/ichor-project/ichor/testsuite/lives/world"
	"github.com/ichor-project/ichor/workflows/api"
)

// The addresses of the source's webhook, and of the receiver of all clusters.
const (
	sourceHook  = "https://chat.invalid/source"
	clusterHook = "https://chat.invalid/clusters"
)

// member is the file of a cluster in a fleet. It has one control plane.
type member struct {
	// env is its label.
	env string
	// talos is an index of talosVersions. sysctl is in a patch that takes effect at once, and addon the value of an addon; 0 for none.
	talos, sysctl, addon int
	workers              int
	// aws puts it there, and not on cloudscale.ch.
	aws bool
	// own, unless empty, is the rest of a file that names the base of its fleet. Only env counts beside it.
	own string
	// updates are further settings of spec.updates, with a comma before each.
	updates string
}

func (m member) text(name string) string {
	if m.own != "" {
		return fmt.Sprintf("apiVersion: ichor.dev/v1alpha1\nkind: Cluster\nmetadata: {name: %s, labels: {env: %s}}\nbases: [%s]\n%s\n",
			name, m.env, sharedBase, m.own)
	}
	text := fmt.Sprintf(`apiVersion: ichor.dev/v1alpha1
kind: Cluster
metadata: {name: %s, labels: {env: %s}}
spec:
  cloud: {provider: cloudscale, zone: lpg1, credentials: "env:TOKEN"}
  talos: {version: %s, contract: v1.13}
  kubernetes: {version: %s}
  network: {cidr: 10.200.0.0/24, adminCIDRs: [127.0.0.0/8]}
  endpoint: {loadBalancer: {}}
  updates: {singleControlPlane: true%s}
  cloudControllerManager: none
  controlPlane: {replicas: 1, flavor: flex-4-2, patches: [{inline: 'machine: {sysctls: {vm.max_map_count: "%d"}}'}]}
`, name, m.env, talosVersions[m.talos], kubernetesVersions[0], m.updates, 262144+m.sysctl)
	if m.workers > 0 {
		text += fmt.Sprintf("  nodeGroups: [{name: worker, flavor: flex-4-2, min: %d, max: %[1]d}]\n", m.workers)
	}
	if m.addon > 0 {
		text += fmt.Sprintf("  addons: [{name: shop, namespace: shop, chart: {file: %s}, values: [{inline: 'edition: e%d'}]}]\n", chartFile, m.addon)
	}
	if m.aws {
		text = strings.NewReplacer("cloudscale, zone: lpg1", "aws, zone: eu-central-1a", "flex-4-2", "t3.medium", "0.0/24", "0.0/16").Replace(text)
	}
	return text
}

// wavesFile returns a file with these waves, and the gate errors, which holds while Prometheus answers at most 0.01.
func wavesFile(waves ...string) string {
	return "apiVersion: ichor.dev/v1alpha1\nkind: Waves\nwaves: [" + strings.Join(waves, ", ") + "]\n" +
		"gates: [{name: errors, prometheus: {service: 'monitoring/prometheus:9090', query: errors, max: 0.01}}]\n"
}

// fleetLife is a life with a source that has waves, and without the cluster demo. Names of its clusters have no dash.
type fleetLife struct {
	*life
	members map[string]*member
	// waves is the file of waves, and base that of the base; empty for none.
	waves, base string
	net         *fleetNetwork
	// counted has the runs that begun has returned.
	counted map[string]bool
}

// inFleet runs a story in which a source has created these clusters, and their gates hold. It begins at start, unless that is zero.
func inFleet(t *testing.T, start time.Time, waves string, members map[string]*member, story func(*fleetLife)) {
	synctest.Test(t, func(t *testing.T) {
		time.Sleep(max(time.Until(start), 0))
		f := newFleetLife(newLife(t, nil), waves, members)
		defer func() {
			if t.Failed() || testing.Verbose() {
				t.Log(f.story(), f.run("fleet", "show", fleet).out)
			}
		}()
		f.create()
		story(f)
	})
}

func newFleetLife(l *life, waves string, members map[string]*member) *fleetLife {
	f := &fleetLife{life: l, members: members, waves: waves, net: &fleetNetwork{gitStatuses: newGitStatuses(l.t)}, counted: map[string]bool{}}
	http.DefaultTransport = f.net // until the cleanup of its statuses
	l.world.SetSecret("env:HOOK", sourceHook)
	l.world.SetSecret("env:CHAT", clusterHook)
	l.world.SetPrometheus("", "", world.Samples(0))
	l.worker.Kill()
	l.workerFlags = append(l.workerFlags, "--notify", "webhook url=env:CHAT")
	l.startWorker()
	return f
}

// create adds the source, and waits for its clusters.
func (f *fleetLife) create() {
	f.t.Helper()
	f.push("The first commit.", nil)
	f.ichor("source", "add", fleet, "--repository", f.world.Repository(gitProject).URL, "--waves", "waves.yaml", "--allow", "env:TOKEN",
		"--webhook", "env:HOOK", "--status-token", "env:STATUS", "--status-api", gitAPI)
	f.awaitRest()
	f.begun()
}

// push commits all files after a change of some clusters, or of all, and waits until the source has read them.
func (f *fleetLife) push(what string, change func(*member), names ...string) {
	f.t.Helper()
	f.say("%s", what)
	files := map[string]string{chartFile: chart}
	for name, m := range f.members {
		if change != nil && (len(names) == 0 || slices.Contains(names, name)) {
			change(m)
		}
		files[name+".yaml"] = m.text(name)
	}
	if f.waves != "" {
		files["waves.yaml"] = f.waves
	}
	if f.base != "" {
		files[sharedBase] = f.base
	}
	first := f.head == ""
	f.head = f.world.Repository(gitProject).Commit(files)
	if f.commits[f.head] = f.file; !first {
		f.await("the source has read the commit", func() bool { return f.status().Commit.ID == f.head })
	}
}

func (f *fleetLife) status() gitops.SourceStatus {
	src, err := f.world.Observed().Sources().Get(f.t.Context(), fleet)
	f.must(err)
	status, err := f.world.Observed().Sources().Status(f.t.Context(), src)
	f.must(err)
	return status
}

func (f *fleetLife) followed(name string) gitops.FollowedCluster {
	all := f.status().Clusters
	return all[slices.IndexFunc(all, func(c gitops.FollowedCluster) bool { return c.Name == name })]
}

// stages has a word for each cluster, in the order of their names: why it is held, or its stage in the fleet rollout, or its state.
func (f *fleetLife) stages() string {
	status, stage := f.status(), map[string]string{}
	for _, w := range gitops.SummariseWaves(status, time.Now()) {
		for _, c := range w.Clusters {
			stage[c.Name] = string(c.Stage)
		}
	}
	var words []string
	for _, c := range status.Clusters {
		words = append(words, cmp.Or(string(c.Turn.Reason), stage[c.Name], string(c.State)))
	}
	return strings.Join(words, " ")
}

// reaches waits until the clusters have these stages.
func (f *fleetLife) reaches(stages string) {
	f.t.Helper()
	last := ""
	if !f.within(time.Hour, func() bool {
		if now := f.stages(); now != last {
			last = now
			f.say("    %s", now)
		}
		return last == stages
	}) {
		f.t.Fatalf("after an hour the clusters are %q, want %q", last, stages)
	}
}

// stays requires that the clusters have these stages after some time, and that none has begun.
func (f *fleetLife) stays(d time.Duration, stages string) {
	f.t.Helper()
	f.pass(d)
	if got := f.stages(); got != stages {
		f.t.Fatalf("after %s the clusters are %q, want %q", d, got, stages)
	}
	f.wantBegun()
}

// awaitRest waits until all clusters have their specs, and the fleet rollout has ended.
func (f *fleetLife) awaitRest() {
	f.t.Helper()
	f.reaches(strings.TrimSpace(strings.Repeat("applied ", len(f.members))))
}

// fleetRun is a run of ApplyCluster.
type fleetRun struct {
	temporal.Run
	cluster string
}

// begun returns the runs that have begun since the last call, oldest first.
func (f *fleetLife) begun() []fleetRun {
	var out []fleetRun
	for _, r := range f.temporal.Runs() {
		if r.Type != api.TypeApplyCluster || f.counted[r.RunID] {
			continue
		}
		f.counted[r.RunID] = true
		if f.temporal.History(r.RunID)[0].GetWorkflowExecutionStartedEventAttributes().GetContinuedExecutionRunId() == "" {
			out = append(out, fleetRun{r, strings.Split(r.ID, "/")[1]})
		}
	}
	slices.SortStableFunc(out, func(a, b fleetRun) int {
		return cmp.Or(a.Started.Compare(b.Started), strings.Compare(a.cluster, b.cluster))
	})
	return out
}

// wantBegun requires that begun has runs for these clusters, and returns them.
func (f *fleetLife) wantBegun(clusters ...string) []fleetRun {
	f.t.Helper()
	f.pass(5 * time.Second) // a poll may be in progress
	runs := f.begun()
	if !slices.EqualFunc(runs, clusters, func(r fleetRun, name string) bool { return r.cluster == name }) {
		f.t.Fatalf("these have begun: %v, want %v", runs, clusters)
	}
	return runs
}

// nodes returns the machines of a cluster.
func (f *fleetLife) nodes(name string) []world.Machine {
	return slices.DeleteFunc(f.world.Machines(), func(m world.Machine) bool { return m.Cluster.Name != name })
}

// follow types the remedy that ichor fleet show has for a problem, confirms it if it asks, and waits until the problem is gone.
func (f *fleetLife) follow(problem string, r remedy.Remedy) {
	f.t.Helper()
	p := f.person("fleet", "show", fleet)
	types := p.Types
	p.Types = func(words []string) string {
		if slices.Contains(words, "approve") || slices.Contains(words, "expedite") {
			words = append(words, "--yes")
		}
		return types(words)
	}
	advice.Follow(f.t, p, problem, r)
}

// wantTold requires that the source's webhook and the clusters' receiver have each got a type of notice so often, without its ends.
func (f *fleetLife) wantTold(kind cluster.NoticeType, times int, texts ...string) {
	f.t.Helper()
	f.pass(5 * time.Second)
	for _, hook := range []string{sourceHook, clusterHook} {
		got := f.net.told(hook, kind)
		if len(got) != times || slices.ContainsFunc(texts, func(text string) bool { return !strings.Contains(got[times-1], text) }) {
			f.t.Fatalf("%s got %q, want %d with %q", hook, got, times, texts)
		}
	}
}

// wantStatuses waits until the newest commit has a status for all clusters.
func (f *fleetLife) wantStatuses(state string) {
	f.t.Helper()
	f.await("the statuses are "+state, func() bool { return f.net.show(f.head, state, slices.Collect(maps.Keys(f.members))) })
}

// fleetNetwork has the servers that a fleet writes to.
type fleetNetwork struct {
	*gitStatuses
	posting sync.Mutex
	posts   []fleetPost
}

// fleetPost is a message to either hook.
type fleetPost struct {
	hook         string
	Text, State  string
	Type, Notice cluster.NoticeType
	Ended        time.Time
}

func (n *fleetNetwork) RoundTrip(r *http.Request) (*http.Response, error) {
	post := fleetPost{hook: r.URL.String()}
	if post.hook != sourceHook && post.hook != clusterHook {
		return n.gitStatuses.RoundTrip(r)
	}
	defer r.Body.Close()
	err := json.NewDecoder(r.Body).Decode(&post)
	n.posting.Lock()
	defer n.posting.Unlock()
	n.posts = append(n.posts, post)
	return &http.Response{StatusCode: http.StatusOK, Body: http.NoBody}, err
}

// told returns the texts with which a hook has been told of the beginnings of a type of notice.
func (n *fleetNetwork) told(hook string, kind cluster.NoticeType) (texts []string) {
	n.posting.Lock()
	defer n.posting.Unlock()
	for _, p := range n.posts {
		if p.hook == hook && cmp.Or(p.Type, p.Notice) == kind && p.Ended.IsZero() && p.State != "resolved" {
			texts = append(texts, p.Text)
		}
	}
	return texts
}
