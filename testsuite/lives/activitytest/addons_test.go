package activitytest

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/ichor-project/ichor/activities"
	"github.com/ichor-project/ichor/activities/addons"
	"github.com/ichor-project/ichor/activities/wire"
	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/cluster/live"
	"github.com/ichor-project/ichor/internal/model/health"
	"github.com/ichor-project/ichor/internal/model/plan"
)

// charts gives releases what those of the world lack, by the text of their archives. It notes the calls that are no dry runs.
//
// "kind" waits in the first call, and "never" in all. "hook" has a hook that never ends, "held" an object with a finalizer, and "refused" is refused.
type charts struct {
	activities.KubeAPI
	*helmCalls
}

type helmCalls struct {
	mu  sync.Mutex
	all []string
}

func (h *helmCalls) note(call string) (again bool) {
	h.mu.Lock()
	defer h.mu.Unlock()
	again, h.all = slices.Contains(h.all, call), append(h.all, call)
	return again
}

var held = map[string][]live.ObjectChange{"held": {{Kind: "Service", Name: "web", Change: live.ChangeTerminating}}}

func (h charts) InstallRelease(ctx context.Context, r cluster.Release, o cluster.ReleaseOptions, hook func(string)) ([]live.ObjectChange, error) {
	chart := string(r.Archive)
	if chart == "hook" {
		hook("a hook runs")
		<-ctx.Done()
		return nil, ctx.Err()
	}
	switch again := o.DryRun || h.note(r.Name+map[bool]string{true: " prepared"}[o.Prepare]); {
	case chart == "never" || chart == "kind" && !again:
		return nil, &fault.Error{Kind: fault.NotYet, Message: "its kind is not served yet"}
	case chart == "refused":
		return nil, failure(fault.Invalid)
	}
	changes, err := h.KubeAPI.InstallRelease(ctx, r, o, hook)
	return append(changes, held[r.Name]...), err
}

func (h charts) UninstallRelease(ctx context.Context, r cluster.Release, o cluster.ReleaseOptions, hook func(string)) ([]live.ObjectChange, error) {
	if h.note("no " + r.Name); r.Name == "stubborn" {
		return nil, failure(fault.Invalid)
	}
	changes, err := h.KubeAPI.UninstallRelease(ctx, r, o, hook)
	return append(changes, held[r.Name]...), err
}

func (charts) ReleaseManifest(_ context.Context, r cluster.Release) ([]byte, error) {
	return r.Manifest, nil
}

func (charts) AddonHealth(_ context.Context, name string, _ []byte) ([]cluster.ObjectProblem, error) {
	return map[string][]cluster.ObjectProblem{"sick": {{Object: "Deployment a/b", Problem: "0 of 1 pods are available", Command: "kubectl describe"}}}[name],
		nil
}

// addons gives the spec addons with these names and charts, in pairs.
func (c *scene) addons(pairs ...string) *helmCalls {
	calls := &helmCalls{}
	wrapKube(func(api activities.KubeAPI) activities.KubeAPI { return charts{api, calls} })(c)
	c.Edit(func(r *cluster.Record) {
		for pair := range slices.Chunk(pairs, 2) {
			r.Spec.Addons = append(r.Spec.Addons,
				cluster.Addon{Name: pair[0], Namespace: pair[0], Rendered: cluster.Rendering{From: pair[1], Archive: c.put(pair[1])}})
		}
	})
	return calls
}

func (c *scene) hasRelease(name string) bool {
	return c.Objects(ref.Name)[live.ReleaseChange(name, name, "").String()] != nil
}

func (c *scene) install(in addons.InstallAddonsInput) addons.InstallAddonsResult {
	c.T.Helper()
	in.Ref = ref
	return act(c, c.InstallAddons, in)
}

func (c *scene) pruneAddons(names ...string) wire.PruneManifestsResult {
	c.T.Helper()
	return act(c, c.PruneAddons, addons.PruneAddonsInput{Ref: ref, Names: names})
}

var withoutAddons = record(func(r *cluster.Record) {
	r.Former.Addons, r.Spec.Addons = cluster.FormerAddons(*r, cluster.Spec{}), nil
})

func formerAddon(name, namespace string, manifest cluster.Source) cluster.FormerAddon {
	return cluster.FormerAddon{Manifest: cluster.Manifest{Name: name, Source: manifest}, Namespace: namespace}
}

// Whatever an addon waits for, the others are applied, and the result says what is missing.
func TestInstallAddons(t *testing.T) {
	small.test(t, func(c *scene) {
		c.addons("jobs", "never", "later", "kind", "broken", "refused", "cni", "fine")
		equal(c, addons.InstallAddonsResult{Applied: []string{"cni", "later"}, Problems: []wire.AddonProblem{
			wire.FailedAddon("broken", "call: it fails"), wire.FailedAddon("jobs", "it has not finished: its kind is not served yet"),
		}}, c.install(addons.InstallAddonsInput{Begin: true}))
		equal(c, addons.InstallAddonsResult{Applied: []string{"cni"}}, c.install(addons.InstallAddonsInput{Names: []string{"cni"}}))
		equal(c, "addon jobs: its kind is not served yet", c.install(addons.InstallAddonsInput{Names: []string{"jobs"}, Patience: time.Second}).Stuck)

		// An upgrade of Restore that has failed is shown by ichor status, and the next apply tries it again.
		c.install(addons.InstallAddonsInput{Names: []string{"broken"}, Restore: true})
		equal(c, []string{"addon broken has failed: call: it fails"}, c.Record().FailedAddons())
		fails("InstallRelease", fault.Unauthorized)(c)
		equal(c, 1, len(c.install(addons.InstallAddonsInput{Names: []string{"cni"}}).Problems))
	})
}

// A hook may need a later addon, and its call ends with the activity. Definitions come first.
func TestInstallAddonsPassesAHook(t *testing.T) {
	small.test(t, func(c *scene) {
		calls := c.addons("jobs", "hook", "cni", "fine", "kinds", "fine")
		c.Edit(func(r *cluster.Record) { r.Spec.Addons[2].Rendered.APIs = []string{"example.com/v1"} })
		equal(c, addons.InstallAddonsResult{
			Applied: []string{"cni", "kinds"}, Problems: []wire.AddonProblem{wire.FailedAddon("jobs", "it has not finished: a hook runs")},
		}, c.install(addons.InstallAddonsInput{}))
		equal(c, []string{"kinds prepared", "cni", "kinds"}, calls.all)
	})
}

// undefined knows no kind of any object.
type undefined struct{ activities.KubeAPI }

func (u undefined) DiffManifests(ctx context.Context, name string, manifest []byte) ([]live.ObjectChange, error) {
	changes, err := u.KubeAPI.DiffManifests(ctx, name, manifest)
	for i := range changes {
		changes[i].Problem = &live.DryRunProblem{Cause: live.KindNotDefined}
	}
	return changes, err
}

// Before the manifests, only an addon is upgraded whose definitions they need.
func TestInstallAddonsForManifests(t *testing.T) {
	small.test(t, func(c *scene) {
		calls, in := c.addons("kinds", "fine", "other", "fine"), addons.InstallAddonsInput{Begin: true, NoHooks: true}
		wrapKube(func(api activities.KubeAPI) activities.KubeAPI { return undefined{api} })(c)
		c.Edit(func(r *cluster.Record) {
			r.Spec.Addons[0].Rendered.APIs, r.Spec.Addons[1].Rendered.APIs = []string{"example.com/v2/Thing"}, []string{"example.org/v1/Thing"}
			r.Spec.Manifests[0].Source = c.put("{apiVersion: example.com/v2, kind: Thing, metadata: {name: a}}")
		})
		c.install(in)
		c.want(len(c.objects()) == 0, c.objects())
		c.Edit(func(r *cluster.Record) { r.Pending = activities.WorkOnObjects(r.Spec.Manifests[:1], nil) })
		c.install(in)
		equal(c, []string{"kinds prepared", "other prepared", "kinds prepared", "other prepared", "kinds"}, calls.all)
		c.want(slices.Contains(c.objects(), "Thing a"), c.objects())
	})
}

// Silence delays no change, excuses no addon that was healthy, and verifies none.
func TestBaselinesOfSilentAddons(t *testing.T) {
	small.test(t, func(c *scene) {
		c.addons("cni", "plain", "sick", "plain")
		var silent atomic.Bool
		wrapKube(func(api activities.KubeAPI) activities.KubeAPI { return silentAddons{api, &silent} })(c)
		c.Edit(func(r *cluster.Record) { r.Phase = cluster.PhaseReady })
		in, verify := addons.NoteAddonsInput{Ref: ref, Names: []string{"cni", "sick"}}, addons.VerifyAddonsInput{Ref: ref, Within: time.Minute}
		do(c, c.NoteAddons, in)
		equal(c, []string{"cni"}, plan.UnverifiedAddons(c.Record()))
		equal(c, nil, act(c, c.VerifyAddons, verify).Worse)
		equal(c, nil, plan.UnverifiedAddons(c.Record()))

		silent.Store(true)
		do(c, c.NoteAddons, in)
		worse := act(c, c.VerifyAddons, verify).Worse
		c.want(len(worse) == 1 && worse[0].Key == "cni" && worse[0].Status == health.Unknown, worse)
		equal(c, []string{"cni"}, plan.UnverifiedAddons(c.Record()))
	})
}

type silentAddons struct {
	activities.KubeAPI
	silent *atomic.Bool
}

func (s silentAddons) AddonHealth(ctx context.Context, name string, manifest []byte) ([]cluster.ObjectProblem, error) {
	if !s.silent.Load() {
		return s.KubeAPI.AddonHealth(ctx, name, manifest)
	}
	<-ctx.Done()
	return nil, ctx.Err()
}

func TestWaitAddons(t *testing.T) {
	small.test(t, func(c *scene) {
		c.addons("cni", "fine", "sick", "fine")
		equal(c, nil, act(c, c.WaitAddons, addons.WaitAddonsInput{Ref: ref, Names: []string{"cni"}}).Problems)
		equal(c, "[addon sick: Deployment a/b: 0 of 1 pods are available (see: kubectl describe)]",
			fmt.Sprint(act(c, c.WaitAddons, addons.WaitAddonsInput{Ref: ref, Names: []string{"cni", "sick"}}).Problems))
	})
}

// What an earlier Ichor has rendered is pruned, and the release of an addon that stays is not uninstalled. What is not named stays in the record.
func TestPruneAddonsAtEveryMoment(t *testing.T) {
	small.everyMoment(t, moments{
		func(c *scene) {
			c.addons("dns", "fine", "db", "fine")
			c.install(addons.InstallAddonsInput{})
			c.applyObjects(configMap("old"), configMap("later"))
			c.Edit(func(r *cluster.Record) {
				later := c.put(configMap("later"))
				r.Spec.Addons, r.Former.Manifests = r.Spec.Addons[:1], []cluster.Manifest{{Name: "ccm", Source: later}}
				r.Former.Addons = []cluster.FormerAddon{
					formerAddon("dns", "dns", c.put(configMap("old"))), formerAddon("db", "db", cluster.Source{}), formerAddon("later", "", later),
				}
			})
		},
		func(ctx context.Context, c *scene) error {
			out, err := c.PruneAddons(ctx, addons.PruneAddonsInput{Ref: ref, Names: []string{"dns", "db"}})
			return cmp.Or(err, with(ctx, c.SettleRecord, activities.SettleRecordInput{Ref: ref, PrunedAddons: out.Done}))
		},
		func(c *scene) {
			former := c.Record().Former
			c.want(c.hasRelease("dns") && len(c.objects()) == 2 && slices.Contains(c.objects(), "ConfigMap default/later"), c.objects())
			c.want(len(former.Addons) == 1 && len(former.Manifests) == 1, former)
		},
	})
}

// The last addon goes first, and one that fails does not stop the others.
func TestPruneAddonsGoesOn(t *testing.T) {
	small.test(t, func(c *scene) {
		calls := c.addons("operator", "fine", "stubborn", "fine", "database", "fine")
		withoutAddons(c)
		out := c.pruneAddons("operator", "stubborn", "database")
		c.want(len(out.Done) == 2 && len(out.Problems) == 1, out)
		equal(c, []string{"no database", "no stubborn", "no operator"}, calls.all)
		equal(c, []string{"addon stubborn is not removed: call: it fails"}, c.Record().FailedAddons())
	})
}

// An object that a finalizer holds fails the run, but leaves nothing for the next one.
func TestTerminatingObjectsFailTheRun(t *testing.T) {
	small.test(t, func(c *scene) {
		c.addons("held", "fine")
		check := func(done []string, problems []wire.AddonProblem) {
			c.T.Helper()
			c.want(len(done) == 1 && len(problems) == 1 && problems[0].Failed && strings.Contains(problems[0].Problem, "Service web"), done, problems)
			equal(c, nil, c.Record().AddonProblems)
		}
		installed := c.install(addons.InstallAddonsInput{})
		check(installed.Applied, installed.Problems)
		withoutAddons(c)
		pruned := c.pruneAddons("held")
		check(pruned.Done, pruned.Problems)
	})
}
