package main

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"go.temporal.io/sdk/client"

	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/gitops"
	"github.com/ichor-project/ichor/internal/secrets/store"
	"github.com/ichor-project/ichor/testsuite/charts"
	"github.com/ichor-project/ichor/testsuite/gitserver"
	"github.com/ichor-project/ichor/workflows/api"
)

const (
	fleetSource  = "fleet"
	fleetToken   = "token-of-the-fleet"
	fleetTimeout = 30 * time.Minute
	// The machines of each cluster.
	fleetPlanes, fleetWorkers = 3, 2
	// listRounds is how often ichor list is measured.
	listRounds = 5
	// The versions of the charts before and after the measured commit.
	oldCharts, newCharts = "1.0.0", "1.1.0"
)

// gitFleet has the measurements of a Git source with some clusters.
type gitFleet struct {
	clusters                    int
	base, unrelated, plan, list cost
}

// cost is what a process and its children have used for something.
type cost struct {
	took, processor time.Duration
	memory          int64
}

// gitFleets measures how long it takes to read and plan a commit that changes all clusters of a source.
func gitFleets(ctx context.Context, s settings) (string, error) {
	host := watchHost()
	var all []gitFleet
	for _, n := range s.fleets {
		one, err := s.measureGitFleet(ctx, n)
		if err != nil {
			return "", fmt.Errorf("%d clusters: %w", n, err)
		}
		all = append(all, one)
	}
	return gitFleetsText(host(), all), nil
}

// followedFleet is a system with a Git source.
type followedFleet struct {
	*system
	git      *gitserver.Server
	store    *store.Store
	src      gitops.GitSource
	clusters int
}

func (s settings) measureGitFleet(ctx context.Context, n int) (out gitFleet, err error) {
	ctx, cancel := context.WithTimeout(ctx, fleetTimeout)
	defer cancel()
	sys, err := s.begin(ctx, "fleet-"+strconv.Itoa(n), idleSpeed,
		map[string]string{"FLEET_TOKEN": fleetToken, "ICHOR_REQUEST_RATE": fmt.Sprint(requestRate * idleSpeed)})
	if err != nil {
		return out, err
	}
	defer func() { err = errors.Join(sys.explain(err), sys.end()) }()
	var served []charts.Chart
	for _, name := range fleetAddons {
		served = append(served, fleetChart(name, oldCharts), fleetChart(name, newCharts))
	}
	repository := httptest.NewServer(charts.Repository("", served...))
	defer repository.Close()
	f := &followedFleet{system: sys, clusters: n}
	if err := f.start(ctx, repository.URL); err != nil {
		return out, err
	}
	// The commit also removes a node group. So each plan ends with a request for approval, and nothing is applied.
	out.clusters = n
	if out.base, err = f.follow(ctx, map[string]string{"bases/all.yaml": fleetBase(repository.URL, newCharts, "general", "batch")}); err != nil {
		return out, err
	}
	if out.unrelated, err = f.follow(ctx, map[string]string{"README.md": "The fleet.\n"}); err != nil {
		return out, err
	}
	work, err := f.git.Git(ctx, "rev-parse", "--show-toplevel")
	if err != nil {
		return out, err
	}
	if out.plan, _, err = f.command(ctx, "plan", "-f", filepath.Join(work, "clusters"), "--offline"); err != nil {
		return out, err
	}
	out.list, err = f.list(ctx)
	return out, err
}

// list returns the median time of ichor list, and the mean processor time of all processes meanwhile.
func (f *followedFleet) list(ctx context.Context) (cost, error) {
	before, err := processorOfChildren()
	if err != nil {
		return cost{}, err
	}
	var took []time.Duration
	var own time.Duration
	for range listRounds {
		one, answer, err := f.command(ctx, "list")
		if err == nil {
			err = allHealthy(answer)
		}
		if err != nil {
			return cost{}, err
		}
		took, own = append(took, one.took), own+one.processor
	}
	after, err := processorOfChildren()
	return cost{took: median(took), processor: (own + after - before) / listRounds}, err
}

// processorOfChildren is the processor time of the running processes that the benchmark has started.
func processorOfChildren() (sum time.Duration, _ error) {
	for _, pid := range childrenOf(os.Getpid()) {
		used, err := processorOf(pid)
		if err != nil {
			return 0, err
		}
		sum += used
	}
	return sum, nil
}

// allHealthy checks the answer of ichor list. One that has given up on some clusters is no measurement.
func allHealthy(answer []byte) error {
	var rows []struct {
		Name, Health, Problem string
		Unknown               []string
	}
	if err := json.Unmarshal(answer, &rows); err != nil {
		return err
	}
	for _, r := range rows {
		if r.Health != "ok" {
			return fmt.Errorf("ichor list does not find every cluster healthy: %+v", r)
		}
	}
	return nil
}

// start pushes the files, and adds a source whose runs are started by hand. It records the clusters as ready, with the specs of these files.
func (f *followedFleet) start(ctx context.Context, repository string) (err error) {
	dir := filepath.Join(f.dir, "git")
	if err := os.Mkdir(dir, 0o755); err != nil {
		return err
	}
	if f.git, err = gitserver.Start(ctx, dir, fleetToken); err != nil {
		return err
	}
	f.undo = append(f.undo, f.git.Close)
	if f.store, err = store.Open(ctx, store.Options{URL: "file://" + filepath.Join(f.dir, "store")}); err != nil {
		return err
	}
	f.undo = append(f.undo, f.store.Close)
	files := map[string]string{"bases/all.yaml": fleetBase(repository, oldCharts, "general", "batch", "spare")}
	var names []string
	for i := range f.clusters {
		names = append(names, memberName(i))
		files["clusters/"+names[i]+".yaml"] = fleetMember(names[i])
	}
	if _, err := f.git.Push(ctx, files); err != nil {
		return err
	}
	// A paused cluster is read, and not created.
	f.src = gitops.GitSource{
		Name: fleetSource, UID: "bench", Repository: f.git.URL, Branch: "main", Folder: "clusters", Login: "env:FLEET_TOKEN",
		References: []string{"env:CLOUDSCALE_API_TOKEN"}, URLs: []string{repository + "/"}, Adopt: names, Paused: names,
	}
	if err := f.store.Sources().Put(ctx, f.src); err != nil {
		return err
	}
	if err := f.pass(ctx, gitops.FollowWaiting); err != nil {
		return err
	}
	groups := make([]api.GroupInput, 0, 2*f.clusters)
	for _, name := range names {
		groups = append(groups, memberGroups(name)...)
	}
	if err := f.startResting(ctx, groups, 0); err != nil {
		return err
	}
	if err := parallel(f.clusters, func(i int) error { return f.record(ctx, groups[2*i], groups[2*i+1]) }); err != nil {
		return err
	}
	f.src.Paused = nil
	return f.store.Sources().Put(ctx, f.src)
}

// memberGroups returns the groups of a cluster: its control planes, and one of workers.
func memberGroups(name string) []api.GroupInput {
	planes, workers := groupInput(name, 1, fleetPlanes), groupInput(name, 0, fleetWorkers)
	planes.Group, planes.Role, planes.Max = cluster.ControlPlaneGroup, cluster.RoleControlPlane, 0
	workers.Group = "general"
	return []api.GroupInput{planes, workers}
}

// record stores a cluster as if the source had created it.
func (f *followedFleet) record(ctx context.Context, planes, workers api.GroupInput) error {
	name := planes.Cluster.Name
	c, err := f.store.Sources().Spec(ctx, f.src, name)
	if err != nil {
		return err
	}
	rec := cluster.Record{
		Ref: planes.Cluster, Phase: cluster.PhaseReady, Spec: c.Normalise().Spec, SpecDigest: c.Digest(),
		Owner:          cluster.Owner{Source: fleetSource, Adopted: true},
		GroupWorkflows: []string{cluster.GroupID(name, planes.Group), cluster.GroupID(name, workers.Group)},
	}
	for _, m := range planes.State.Members {
		rec.ControlPlanes = append(rec.ControlPlanes, cluster.NodeAddress{Name: m.Name, MachineID: m.ID})
	}
	_, err = f.store.PutRecord(ctx, rec, 0)
	return err
}

// pass is one run of the source, after which all clusters must have a state.
func (f *followedFleet) pass(ctx context.Context, want gitops.FollowState) error {
	run, err := f.temporal.ExecuteWorkflow(ctx, client.StartWorkflowOptions{ID: cluster.GitSourceID(fleetSource), TaskQueue: api.TaskQueue},
		api.TypeFollowSource, api.FollowSourceInput{Source: fleetSource})
	if err != nil {
		return err
	}
	var result api.FollowSourceResult
	if err := run.Get(ctx, &result); err != nil {
		return err
	}
	status, err := f.store.Sources().Status(ctx, f.src)
	if err != nil {
		return err
	}
	if result.Problem != "" || len(status.Clusters) != f.clusters {
		return fmt.Errorf("the source has %d clusters: %s", len(status.Clusters), result.Problem)
	}
	if i := slices.IndexFunc(status.Clusters, func(c gitops.FollowedCluster) bool { return c.State != want }); i >= 0 {
		c := status.Clusters[i]
		return fmt.Errorf("%s is %s, not %s: %s", c.File, c.State, want, c.Message)
	}
	return nil
}

// follow measures the run of the source after a commit.
func (f *followedFleet) follow(ctx context.Context, files map[string]string) (cost, error) {
	if _, err := f.git.Push(ctx, files); err != nil {
		return cost{}, err
	}
	pid := f.worker.PID()
	before, errBefore := processorOfFamily(pid)
	out, err := watchCost(pid, func() error { return f.pass(ctx, gitops.FollowApproval) })
	out.processor -= before
	return out, errors.Join(errBefore, err)
}

// command measures ichor with some arguments. Its answer must name every cluster.
func (f *followedFleet) command(ctx context.Context, args ...string) (_ cost, answer []byte, _ error) {
	cmd := exec.CommandContext(ctx, f.Program("ichor"), append(args, "-o", "json")...)
	var stdout, stderr bytes.Buffer
	cmd.Env, cmd.Stdout, cmd.Stderr = f.Env(), &stdout, &stderr
	if err := cmd.Start(); err != nil {
		return cost{}, nil, err
	}
	out, err := watchCost(cmd.Process.Pid, cmd.Wait)
	out.processor = max(out.processor, cmd.ProcessState.UserTime()+cmd.ProcessState.SystemTime())
	for i := 0; i < f.clusters && err == nil; i++ {
		if !strings.Contains(stdout.String(), strconv.Quote(memberName(i))) {
			err = fmt.Errorf("its answer lacks %s", memberName(i))
		}
	}
	if err != nil {
		return out, nil, fmt.Errorf("ichor %s: %w\n%s%.2000s", args[0], err, &stderr, &stdout)
	}
	return out, stdout.Bytes(), nil
}

// sampleEvery is how often watchCost reads /proc.
const sampleEvery = 50 * time.Millisecond

// watchCost times work. Meanwhile it notes the most memory of a process with its children, and their processor time since its start.
func watchCost(pid int, work func() error) (out cost, _ error) {
	began, done := time.Now(), make(chan error, 1)
	go func() { done <- work() }()
	look := func() {
		var memory int64
		for _, p := range append(childrenOf(pid), pid) {
			own, _ := statusOf(p, "RssAnon") // it may have ended
			memory += own
		}
		program, _ := statusOf(pid, "RssFile") // the children share it
		used, _ := processorOfFamily(pid)
		out.memory, out.processor = max(out.memory, memory+program), max(out.processor, used)
	}
	tick := time.NewTicker(sampleEvery)
	defer tick.Stop()
	for {
		select {
		case err := <-done:
			out.took = time.Since(began)
			look()
			return out, err
		case <-tick.C:
			look()
		}
	}
}

func gitFleetsText(host string, all []gitFleet) string {
	var sizes []string
	for _, f := range all {
		sizes = append(sizes, strconv.Itoa(f.clusters))
	}
	t := newTable(all, func(f gitFleet) string { return fmt.Sprintf("%d clusters", f.clusters) })
	rows := func(name string, of func(gitFleet) cost) {
		t.row("**"+name+"**", func(f gitFleet) string { return "**" + seconds(of(f).took) + "**" })
		t.row("– CPU time per cluster", func(f gitFleet) string { return short(of(f).processor / time.Duration(f.clusters)) })
		t.row("– peak memory", func(f gitFleet) string { return mebibytes(of(f).memory) })
	}
	rows("Commit to the base, read and planned by the worker", func(f gitFleet) cost { return f.base })
	t.row("A later commit that changes no spec", func(f gitFleet) string { return seconds(f.unrelated.took) })
	rows("`ichor plan -f FOLDER --offline`", func(f gitFleet) cost { return f.plan })
	t.row("**`ichor list`**", func(f gitFleet) string { return "**" + seconds(f.list.took) + "**" })
	t.row("– CPU time per cluster, with Temporal and the worker", func(f gitFleet) string { return short(f.list.processor / time.Duration(f.clusters)) })
	return introduction("A fleet in Git", "-only fleet -fleets "+strings.Join(sizes, ","), host, fmt.Sprintf(
		"All clusters have one base. A commit gives its two addons new chart versions and removes a node group, so each plan ends with a request for\n"+
			"approval. Each chart has %d templates and a CRD with %d fields. Each cluster has two running node group workflows, with %d control\n"+
			"planes and %d worker nodes, which a simulator lists as ready. The store is a folder. Times exclude the polling interval. CPU time and memory\n"+
			"include Helm's processes. The time of `ichor list` is the median of %d runs.",
		chartTemplates, chartFields, fleetPlanes, fleetWorkers, listRounds)) + t.String()
}
