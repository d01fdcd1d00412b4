//go:build systems

package upgrade

import (
	"context"
	"errors"
	"fmt"
	"hash/fnv"
	"math/rand/v2"
	"strings"
	"sync"
	"testing"
	"time"

	"go.temporal.io/sdk/client"
	"go.temporal.io/sdk/temporal"

	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/plan/upgradeplan"
	"github.com/ichor-project/ichor/testsuite/chaos/harness"
	"github.com/ichor-project/ichor/testsuite/chaos/temporalproxy"
	"github.com/ichor-project/ichor/testsuite/devcloud/quorum"
	"github.com/ichor-project/ichor/testsuite/promise"
	"github.com/ichor-project/ichor/workflows/api"
)

const (
	// seedTimeout limits one seed with all its waits.
	seedTimeout = 6 * time.Minute
	// maxBlocked and maxStarts limit how often an upgrade may be blocked or started. A fault may
	// block it once, and some faults a second time by their consequences.
	maxBlocked = 10
	maxStarts  = 5
)

// faultSchedule holds the faults and kills of one upgrade.
type faultSchedule struct {
	ctx    context.Context
	seed   uint64
	faults []*fault
	// want is the goal of the upgrade.
	want upgradeWant

	mu     sync.Mutex
	left   int // kills
	passed map[string]int
	errs   []error
}

// upgradeWant is where an upgrade leads.
type upgradeWant struct {
	what       string // for reports
	kind       string // of workflow
	input      any
	schematic  string // empty if Talos stays
	kubernetes string
	// leaders is how many control planes may lead when they reboot or leave, and have to hand that over.
	leaders int
}

// upgradeKillRate is the probability of a kill at each moment of each attempt, until no kill
// is left. An upgrade has about three hundred moments.
const upgradeKillRate = 0.012

// kill decides by the activity and its moment, not by the order of moments.
func (st *faultSchedule) kill(h *harness.Harness, task temporalproxy.Task, m temporalproxy.Moment) bool {
	st.mu.Lock()
	defer st.mu.Unlock()
	if st.left == 0 {
		return false
	}
	// Names of nodes differ from system to system.
	what := fmt.Sprintf("%s/%t/%s", task.Activity, nodeOf(task.Workflow) == "", m)
	st.passed[what]++
	hash := fnv.New64a()
	if _, err := fmt.Fprintf(hash, "%s/%d", what, st.passed[what]); err != nil {
		return false
	}
	if rand.New(rand.NewPCG(st.seed, hash.Sum64())).Float64() >= upgradeKillRate { // reproducible by seed, not secret
		return false
	}
	st.left--
	h.Kill(task)
	return true
}

// trigger begins the faults that are due.
func (st *faultSchedule) trigger(task temporalproxy.Task) {
	for _, x := range st.faults {
		if !x.due(task) {
			continue
		}
		happened := true
		if x.trigger != nil {
			var err error
			happened, err = x.trigger(st.ctx)
			st.failed(err)
		}
		if happened {
			x.began()
		}
	}
}

func (st *faultSchedule) failed(err error) {
	if err == nil || st.ctx.Err() != nil {
		return
	}
	st.mu.Lock()
	defer st.mu.Unlock()
	st.errs = append(st.errs, err)
}

func (st *faultSchedule) problem() error {
	st.mu.Lock()
	defer st.mu.Unlock()
	return errors.Join(st.errs...)
}

// String lists the faults with their times.
func (st *faultSchedule) String() string {
	var out []string
	for _, x := range st.faults {
		out = append(out, x.String())
	}
	if len(out) == 0 {
		return "no fault"
	}
	return strings.Join(out, "; ")
}

// seedResult counts the events of one seed.
type seedResult struct {
	blocked, starts int
	middle          int // runs that ended after they had changed something
}

// runSeed upgrades the cluster once, with the faults of the seed, or applies files to it.
func (s *upgrading) runSeed(t *testing.T, seed uint64) {
	dice := rand.New(rand.NewPCG(seed, 0)) // reproducible by seed, not secret
	if seed%applyEvery == firstApply {
		s.applyFiles(t, seed, dice)
		return
	}
	ctx, cancel := context.WithTimeout(t.Context(), seedTimeout)
	defer cancel()
	st := &faultSchedule{ctx: ctx, seed: seed, passed: map[string]int{}, left: dice.IntN(4)}
	s.chooseTarget(ctx, t, st, dice)
	s.generate(ctx, t, st, dice)
	s.run(ctx, t, st)
}

// run changes the cluster with the faults and kills of a schedule, and checks the result.
func (s *upgrading) run(ctx context.Context, t *testing.T, st *faultSchedule) {
	t.Helper()
	began, killedBefore := time.Now(), s.Kills()
	if err := quorum.Reset(ctx, s.CloudURL); err != nil {
		t.Fatal(err)
	}
	for _, x := range st.faults {
		if x.arm != nil {
			if err := x.arm(ctx); err != nil {
				t.Fatalf("%s: %v", x, err)
			}
		}
		if x.at.activity == "" {
			x.began()
		}
	}
	s.mu.Lock()
	s.schedule = st
	s.mu.Unlock()
	var res seedResult
	err := s.upgrade(ctx, t, st, &res)
	s.mu.Lock()
	s.schedule = nil
	s.mu.Unlock()
	err = errors.Join(err, st.problem(), s.repair(ctx, st))
	if err == nil {
		err = s.check(ctx, st)
	}
	kills := s.Kills() - killedBefore
	t.Logf("seed %d: %s in %s: %d starts, blocked %d times, %d workers killed; %s", st.seed, st.want.what, time.Since(began).Round(100*time.Millisecond),
		res.starts, res.blocked, kills, st)
	if res.middle > 0 {
		t.Errorf("seed %d: %d runs ended in the middle and should have been blocked", st.seed, res.middle)
	}
	if err != nil {
		promise.Of(err).Fatalf(t, "seed %d: %v\n%s", st.seed, err, s.Explain(t.Context()))
	}
}

// chooseTarget chooses the new extensions or the new version of Kubernetes.
func (s *upgrading) chooseTarget(ctx context.Context, t *testing.T, st *faultSchedule, dice *rand.Rand) {
	t.Helper()
	in := api.UpgradeInput{
		Cluster:  harness.Cluster,
		Strategy: upgradeplan.UpgradeStrategy{Stable: cluster.Duration(time.Millisecond), MaxUnavailable: fmt.Sprint(1 + dice.IntN(2))},
	}
	spec := &s.Spec.Spec // which stays what the cluster is to be
	if st.seed%kubernetesEvery == 0 && s.kubernetes+1 < len(kubernetesSteps) {
		s.kubernetes++
		spec.Kubernetes.Version = kubernetesSteps[s.kubernetes]
		in.KubernetesVersion, st.want.what = spec.Kubernetes.Version, "Kubernetes "+spec.Kubernetes.Version
	} else {
		spec.Talos.Extensions = extensions(st.seed)
		in.Extensions, st.want.what, st.want.leaders = spec.Talos.Extensions, fmt.Sprintf("%d extensions", len(spec.Talos.Extensions)), 1
		var err error
		if st.want.schematic, err = s.schematic(ctx, in.Extensions); err != nil {
			t.Fatal(err)
		}
	}
	st.want.kind, st.want.input, st.want.kubernetes = api.TypeRollingUpgrade, in, spec.Kubernetes.Version
}

// upgrade runs the workflow to its end, and again if it failed. It ends the faults whenever
// the upgrade is blocked.
func (s *upgrading) upgrade(ctx context.Context, t *testing.T, st *faultSchedule, res *seedResult) error {
	for {
		res.starts++
		run, err := s.Temporal.ExecuteWorkflow(ctx, client.StartWorkflowOptions{
			ID: cluster.LifecycleID(harness.Cluster), TaskQueue: api.TaskQueue, WorkflowExecutionErrorWhenAlreadyStarted: true,
		}, st.want.kind, st.want.input)
		if err != nil {
			return fmt.Errorf("start: %w", err)
		}
		if err := s.follow(ctx, t, st, res, run.GetRunID()); err != nil {
			return err
		}
		var out api.ApplyResult // has all fields of an UpgradeResult
		err = run.Get(ctx, &out)
		var app *temporal.ApplicationError
		switch {
		case err == nil:
			return s.checkResult(ctx, st, out.UpgradeResult)
		case !errors.As(err, &app):
			return fmt.Errorf("the upgrade ended: %w", err)
		}
		t.Logf("ended: %s", app.Message())
		if err := st.explains(app.Message()); err != nil {
			return fmt.Errorf("the upgrade ended: %w", err)
		}
		if strings.Contains(app.Message(), "start it again") {
			res.middle++
		}
		if res.starts == maxStarts {
			return fmt.Errorf("started %d times: %s", res.starts, app.Message())
		}
		if err := s.repair(ctx, st); err != nil {
			return err
		}
	}
}

// follow watches a run until it ends. It ends each fault after its time, or when the run is
// blocked.
func (s *upgrading) follow(ctx context.Context, t *testing.T, st *faultSchedule, res *seedResult, run string) error {
	id := cluster.LifecycleID(harness.Cluster)
	for {
		select {
		case <-ctx.Done():
			return fmt.Errorf("%w; %s", harness.ErrStuck, st)
		case <-time.After(250 * time.Millisecond):
		}
		for _, x := range st.faults {
			if x.ripe() {
				if err := x.repair(ctx); err != nil {
					return err
				}
			}
		}
		d, err := s.Temporal.DescribeWorkflowExecution(ctx, id, run)
		if err == nil && d.GetWorkflowExecutionInfo().GetCloseTime() != nil {
			return nil
		}
		status, err := s.status(ctx, run)
		if err != nil || status.Blocked == "" {
			continue
		}
		res.blocked++
		t.Logf("blocked: %s", status.Blocked)
		if err := errors.Join(st.explains(status.Blocked), s.done(ctx, st, status)); err != nil {
			return fmt.Errorf("blocked: %w", err)
		}
		if res.blocked == maxBlocked {
			return fmt.Errorf("blocked %d times: %s; %s", res.blocked, status.Blocked, st)
		}
		if err := s.repair(ctx, st); err != nil {
			return err
		}
		if err := s.Temporal.SignalWorkflow(ctx, id, run, api.SignalResume, nil); err != nil {
			return fmt.Errorf("resume: %w", err)
		}
		select {
		case <-ctx.Done():
		case <-time.After(2 * time.Second): // until the resumed node has told RollingUpgrade
		}
	}
}

// status queries the upgrade, which fails while no worker runs.
func (s *upgrading) status(ctx context.Context, run string) (out api.UpgradeStatus, err error) {
	ctx, cancel := context.WithTimeout(ctx, 5*time.Second)
	defer cancel()
	v, err := s.Temporal.QueryWorkflow(ctx, cluster.LifecycleID(harness.Cluster), run, api.QueryUpgrade)
	if err == nil {
		err = v.Get(&out)
	}
	return out, err
}

// repair ends all faults that have begun.
func (s *upgrading) repair(ctx context.Context, st *faultSchedule) error {
	var errs []error
	for _, x := range st.faults {
		if x.started() {
			errs = append(errs, x.repair(ctx))
		}
	}
	return errors.Join(errs...)
}

// explains returns an error unless a report names a fault that has begun.
func (st *faultSchedule) explains(text string) error {
	for _, x := range st.faults {
		if x.started() && x.told(text) {
			return nil
		}
	}
	return fmt.Errorf("%q names none of the faults: %s", text, st)
}
