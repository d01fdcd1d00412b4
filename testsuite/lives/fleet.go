package lives

import (
	"cmp"
	"encoding/json"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/gitops"
	"github.com/ichor-project/ichor/testsuite/lives/temporal"
	"github.com/ichor-project/ichor/testsuite/lives/world"
	"github.com/ichor-project/ichor/workflows/api"
)

// The addresses of the source's webhook, and of the receiver of all clusters.
const (
	SourceHook  = "https://chat.invalid/source"
	ClusterHook = "https://chat.invalid/clusters"
)

// Member is the file of a cluster in a fleet. It has one control plane.
type Member struct {
	// Env is its label.
	Env string
	// Talos is an index of talosVersions. Sysctl is in a patch that takes effect at once, and addon the value of an addon; 0 for none.
	Talos, Sysctl, Addon int
	Workers              int
	// AWS puts it there, and not on cloudscale.ch.
	AWS bool
	// own, unless empty, is the rest of a file that names the base of its fleet. Only env counts beside it.
	Own string
	// Updates are further settings of spec.updates, with a comma before each.
	Updates string
}

func (m Member) Text(name string) string {
	if m.Own != "" {
		return fmt.Sprintf("apiVersion: ichor.dev/v1alpha1\nkind: Cluster\nmetadata: {name: %s, labels: {env: %s}}\nbases: [%s]\n%s\n",
			name, m.Env, SharedBase, m.Own)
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
`, name, m.Env, TalosVersions[m.Talos], KubernetesVersions[0], m.Updates, 262144+m.Sysctl)
	if m.Workers > 0 {
		text += fmt.Sprintf("  nodeGroups: [{name: worker, flavor: flex-4-2, min: %d, max: %[1]d}]\n", m.Workers)
	}
	if m.Addon > 0 {
		text += fmt.Sprintf("  addons: [{name: shop, namespace: shop, chart: {file: %s}, values: [{inline: 'edition: e%d'}]}]\n", ChartFile, m.Addon)
	}
	if m.AWS {
		text = strings.NewReplacer("cloudscale, zone: lpg1", "aws, zone: eu-central-1a", "flex-4-2", "t3.medium", "0.0/24", "0.0/16").Replace(text)
	}
	return text
}

// WavesFile returns a file with these waves, and the gate errors, which holds while Prometheus answers at most 0.01.
func WavesFile(waves ...string) string {
	return "apiVersion: ichor.dev/v1alpha1\nkind: Waves\nwaves: [" + strings.Join(waves, ", ") + "]\n" +
		"gates: [{name: errors, prometheus: {service: 'monitoring/prometheus:9090', query: errors, max: 0.01}}]\n"
}

// FleetLife is a life with a source that has waves, and without the cluster demo. Names of its clusters have no dash.
type FleetLife struct {
	*Life
	Members map[string]*Member
	// Waves is the file of waves, and base that of the base; empty for none.
	Waves, Base string
	Net         *FleetNetwork
	// counted has the runs that begun has returned.
	counted map[string]bool
}

// InFleet runs a story in which a source has created these clusters, and their gates hold. It begins at start, unless that is zero.
func InFleet(t *testing.T, start time.Time, waves string, members map[string]*Member, story func(*FleetLife)) {
	synctest.Test(t, func(t *testing.T) {
		time.Sleep(max(time.Until(start), 0))
		f := NewFleetLife(NewLife(t, nil), waves, members)
		defer f.LogStory("fleet", "show", Fleet)
		f.Create()
		story(f)
	})
}

func NewFleetLife(l *Life, waves string, members map[string]*Member) *FleetLife {
	f := &FleetLife{Life: l, Members: members, Waves: waves, Net: &FleetNetwork{GitStatuses: NewGitStatuses(l.T)}, counted: map[string]bool{}}
	http.DefaultTransport = f.Net // until the cleanup of its statuses
	l.World.SetSecret("env:HOOK", SourceHook)
	l.World.SetSecret("env:CHAT", ClusterHook)
	l.World.SetPrometheus("", "", world.Samples(0))
	l.Worker.Kill()
	l.WorkerFlags = append(l.WorkerFlags, "--notify", "webhook url=env:CHAT")
	l.StartWorker()
	return f
}

// Create adds the source, and waits for its clusters.
func (f *FleetLife) Create() {
	f.T.Helper()
	f.Push("The first commit.", nil)
	f.Ichor("source", "add", Fleet, "--repository", f.World.Repository(GitProject).URL, "--waves", "waves.yaml", "--allow", "env:TOKEN",
		"--webhook", "env:HOOK", "--status-token", "env:STATUS", "--status-api", GitAPI)
	f.AwaitRest()
	f.Begun()
}

// Push commits all files after a change of some clusters, or of all, and waits until the source has read them.
func (f *FleetLife) Push(what string, change func(*Member), names ...string) {
	f.T.Helper()
	f.Say("%s", what)
	files := map[string]string{ChartFile: chart}
	for name, m := range f.Members {
		if change != nil && (len(names) == 0 || slices.Contains(names, name)) {
			change(m)
		}
		files[name+".yaml"] = m.Text(name)
	}
	if f.Waves != "" {
		files["waves.yaml"] = f.Waves
	}
	if f.Base != "" {
		files[SharedBase] = f.Base
	}
	first := f.Head == ""
	f.Head = f.World.Repository(GitProject).Commit(files)
	if f.Commits[f.Head] = f.File; !first {
		f.Await("the source has read the commit", func() bool { return f.Status().Commit.ID == f.Head })
	}
}

func (f *FleetLife) Status() gitops.SourceStatus {
	src, err := f.World.Observed().Sources().Get(f.T.Context(), Fleet)
	f.Must(err)
	status, err := f.World.Observed().Sources().Status(f.T.Context(), src)
	f.Must(err)
	return status
}

func (f *FleetLife) Followed(name string) gitops.FollowedCluster {
	all := f.Status().Clusters
	return all[slices.IndexFunc(all, func(c gitops.FollowedCluster) bool { return c.Name == name })]
}

// Stages has a word for each cluster, in the order of their names: why it is held, or its stage in the fleet rollout, or its state.
func (f *FleetLife) Stages() string {
	status, stage := f.Status(), map[string]string{}
	for _, w := range gitops.SummariseWaves(status, time.Now()) {
		for _, c := range w.Clusters {
			stage[c.Name] = string(c.Stage)
		}
	}
	var words []string
	for _, c := range status.Clusters {
		words = append(words, cmp.Or(string(c.Rollout.Reason), stage[c.Name], string(c.State)))
	}
	return strings.Join(words, " ")
}

// Reaches waits until the clusters have these stages.
func (f *FleetLife) Reaches(stages string) {
	f.T.Helper()
	last := ""
	if !f.Within(time.Hour, func() bool {
		if now := f.Stages(); now != last {
			last = now
			f.Say("    %s", now)
		}
		return last == stages
	}) {
		f.T.Fatalf("after an hour the clusters are %q, want %q", last, stages)
	}
}

// AwaitRest waits until all clusters have their specs, and the fleet rollout has ended.
func (f *FleetLife) AwaitRest() {
	f.T.Helper()
	f.Reaches(strings.TrimSpace(strings.Repeat("applied ", len(f.Members))))
}

// FleetRun is a run of ApplyCluster.
type FleetRun struct {
	temporal.Run
	Cluster string
}

// Begun returns the runs that have begun since the last call, oldest first.
func (f *FleetLife) Begun() []FleetRun {
	var out []FleetRun
	for _, r := range f.Temporal.Runs() {
		if r.Type != api.TypeApplyCluster || f.counted[r.RunID] {
			continue
		}
		f.counted[r.RunID] = true
		if f.Temporal.History(r.RunID)[0].GetWorkflowExecutionStartedEventAttributes().GetContinuedExecutionRunId() == "" {
			out = append(out, FleetRun{r, strings.Split(r.ID, "/")[1]})
		}
	}
	slices.SortStableFunc(out, func(a, b FleetRun) int {
		return cmp.Or(a.Started.Compare(b.Started), strings.Compare(a.Cluster, b.Cluster))
	})
	return out
}

// FleetNetwork has the servers that a fleet writes to.
type FleetNetwork struct {
	*GitStatuses
	Posting sync.Mutex
	Posts   []FleetPost
}

// FleetPost is a message to either hook.
type FleetPost struct {
	Hook         string
	Text, State  string
	Type, Notice cluster.NoticeType
	Ended        time.Time
}

func (n *FleetNetwork) RoundTrip(r *http.Request) (*http.Response, error) {
	post := FleetPost{Hook: r.URL.String()}
	if post.Hook != SourceHook && post.Hook != ClusterHook {
		return n.GitStatuses.RoundTrip(r)
	}
	defer r.Body.Close()
	err := json.NewDecoder(r.Body).Decode(&post)
	n.Posting.Lock()
	defer n.Posting.Unlock()
	n.Posts = append(n.Posts, post)
	return &http.Response{StatusCode: http.StatusOK, Body: http.NoBody}, err
}
