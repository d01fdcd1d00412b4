package addons

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/ichor-project/ichor/activities"
	"github.com/ichor-project/ichor/activities/attempt"
	"github.com/ichor-project/ichor/activities/manifestact"
	"github.com/ichor-project/ichor/activities/wire"
	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/cluster/live"
	"github.com/ichor-project/ichor/internal/model/plan"
)

// InstallAddonsInput names addons of the record's spec.
type InstallAddonsInput struct {
	Ref cluster.Ref `json:"ref"`
	// Names are the addons to install or upgrade; nil for all.
	Names []string `json:"names,omitzero"`
	// Node is the address of a control plane, whose API server may answer before the endpoint does.
	Node string `json:"node,omitempty"`
	// Begin ends the call when no addon makes progress any more. Hooks and webhooks need nodes, which may need other addons.
	Begin bool `json:"begin,omitempty"`
	// NoHooks only creates namespaces and CustomResourceDefinitions, since hooks and templates may need manifests that are applied later.
	// An addon is installed or upgraded all the same if the API server refuses objects of these manifests until then.
	NoHooks bool `json:"noHooks,omitempty"`
	// Restore also upgrades unchanged releases that have drifted, or whose charts now render other objects.
	Restore bool `json:"restore,omitempty"`
	// Behind is that of cluster.ReleaseOptions.
	Behind bool `json:"behind,omitempty"`
	// Again are those that have failed in an earlier run and have not changed since. What they wait for may never come, so
	// the call waits a fifth of its time for them alone.
	Again []string `json:"again,omitempty"`
	// Patience, if set, ends the call when addons have waited for the same things for so long, and none for a hook.
	Patience time.Duration `json:"patience,omitempty"`
}

const (
	// againPart divides the time of InstallAddons for addons that are tried again.
	againPart = 5
	// hookPolls times Timing.Poll is how long a hook keeps the next addon waiting.
	hookPolls = 15
)

// InstallAddonsResult names the addons that are deployed, and says what is missing of the others.
type InstallAddonsResult struct {
	Applied  []string            `json:"applied,omitempty"`
	Problems []wire.AddonProblem `json:"problems,omitempty"`
	// Kept are objects that were not deleted or not updated, each with the reason.
	Kept []string `json:"kept,omitempty"`
	// Stuck says for what the addons wait, if Patience has ended the call.
	Stuck string `json:"stuck,omitempty"`
}

// InstallAddons installs and upgrades the Helm releases of addons in their order, and gives the machines the rights that they need. One that
// waits or fails does not stop the others. It is no error when the time is over; the result and the record say what is missing. Safe to repeat
// and to run twice at once. Errors: those of the record and of the Kubernetes API.
func (ad *Addons) InstallAddons(ctx context.Context, in InstallAddonsInput) (InstallAddonsResult, error) {
	api, rec, err := ad.Kube.API(ctx, in.Ref)
	if err == nil && in.Node != "" {
		api, err = ad.Kube.FirstAPI(ctx, in.Ref, in.Node, api, ad.Timing)
	}
	if err != nil {
		return InstallAddonsResult{}, err
	}
	run := &installation{Addons: ad, api: api, rec: rec, in: in, rights: map[string]error{}, waits: map[string]string{}, running: map[string]*helmCall{}}
	run.left = slices.DeleteFunc(slices.Clone(rec.Spec.Addons), func(a cluster.Addon) bool { return in.Names != nil && !slices.Contains(in.Names, a.Name) })
	if run.prepare(ctx); in.NoHooks {
		if run.keepNeeded(ctx); len(run.left) == 0 {
			return InstallAddonsResult{}, ctx.Err()
		}
	}
	if err := run.await(ctx); err != nil && !fault.Is(err, fault.NotYet) {
		return run.out, err
	}
	for _, a := range run.left {
		run.out.Problems = append(run.out.Problems, wire.FailedAddon(a.Name, "it has not finished: "+run.waits[a.Name]))
	}
	_, err = activities.SwapRecord(ctx, ad.Store, time.Now, in.Ref, func(rec *cluster.Record) (bool, error) {
		was, due := rec.AddonProblems, len(rec.Pending)
		rec.AddonProblems = map[string]string{}
		for name, why := range was {
			if _, has := rec.Spec.Addon(name); has && !slices.Contains(run.out.Applied, name) {
				rec.AddonProblems[name] = why
			}
		}
		for _, p := range run.out.Problems {
			if rec.AddonProblems[p.Addon] = p.Problem; in.Restore && !rec.LacksAddon(p.Addon) { // as after any upgrade that has failed
				rec.Pending.Add(cluster.Work{Kind: cluster.WorkAddon, Name: p.Addon})
			}
		}
		return !maps.Equal(was, rec.AddonProblems) || len(rec.Pending) > due, nil
	})
	run.out.Problems = append(run.out.Problems, run.terminating...)
	return run.out, err
}

// installation installs the addons of a cluster.
type installation struct {
	*Addons
	api activities.KubeAPI
	rec cluster.Record
	in  InstallAddonsInput
	out InstallAddonsResult
	// left are the addons that are not deployed yet, and waits says for what each of them waits.
	left  []cluster.Addon
	waits map[string]string
	// rights has the names of the addons that have their rights in the cloud, or the reason why they cannot get them.
	rights map[string]error
	// running are the calls that wait for a hook.
	running map[string]*helmCall
	// terminating are the problems of deployed addons whose deleted objects are not gone.
	terminating []wire.AddonProblem
}

// prepare applies what templates look for, so that they do not depend on the order: the Secrets and manifests of a new cluster, and
// the missing definitions of all addons. What fails here fails again where it is reported.
func (i *installation) prepare(ctx context.Context) {
	defer attempt.Heartbeat(ctx, "applying namespaces and definitions")()
	if i.in.Begin && !i.in.NoHooks {
		values := activities.SecretValues{Secrets: i.Secrets, Clouds: i.Clouds, Store: i.Store, Ref: i.rec.Ref, Spec: i.rec.Spec}
		_ = manifestact.GivePodsRoles(ctx, i.api, i.rec, i.Timing)
		_, _ = manifestact.SetSecrets(ctx, values, i.api, i.rec.Spec.Secrets)
		_, _ = manifestact.ApplyManifests(ctx, i.Store, i.api, i.rec, i.rec.Spec.Manifests)
	}
	for _, a := range i.left {
		if i.in.NoHooks || len(a.Rendered.APIs) > 0 && len(i.left) > 1 {
			_, _ = i.install(ctx, a, cluster.ReleaseOptions{Prepare: true}, nil)
		}
	}
}

// keepNeeded leaves only the addons that define kinds whose objects in the pending manifests the API server refuses: these may be written for
// the next version of the definition, which comes only with the upgrade. It applies what it can of the manifests, for their hooks.
func (i *installation) keepNeeded(ctx context.Context) {
	defer attempt.Heartbeat(ctx, "comparing manifests with the definitions")()
	i.left = slices.DeleteFunc(i.left, func(a cluster.Addon) bool { return len(a.Rendered.APIs) == 0 })
	if len(i.left) == 0 {
		return
	}
	pending, refused := activities.ChangedManifests(activities.AppliedManifests(i.rec), i.rec.Spec.Manifests), map[string]bool{}
	for _, m := range pending {
		body, _ := manifestact.ReadManifest(ctx, i.Store, i.rec.Ref, m) // what fails here fails again where the manifests are applied
		changes, _ := i.api.DiffManifests(ctx, m.Name, body.Reveal())
		for _, c := range changes {
			if c.Problem != nil {
				refused[c.APIVersion+"/"+c.Kind] = true
			}
		}
	}
	i.left = slices.DeleteFunc(i.left, func(a cluster.Addon) bool {
		return !slices.ContainsFunc(a.Rendered.APIs, func(api string) bool { return refused[api] })
	})
	if len(i.left) == 0 {
		return
	}
	i.in.Begin = false // the manifests wait for its hooks
	for _, m := range cluster.InApplyOrder(pending) {
		_, _ = manifestact.ApplyManifests(ctx, i.Store, i.api, i.rec, []cluster.Manifest{m})
	}
}

// APIsOfOthers returns the APIs that some addons define, except those of one addon.
func APIsOfOthers(all []cluster.Addon, own cluster.Addon) (out []string) {
	for _, a := range all {
		out = append(out, plan.Except(a.Rendered.APIs, own.Rendered.APIs)...)
	}
	return out
}

func (i *installation) install(ctx context.Context, a cluster.Addon, o cluster.ReleaseOptions, hook func(string)) ([]live.ObjectChange, error) {
	r, err := ReadRelease(ctx, i.Store, i.rec, i.rec.Spec, a)
	if err != nil {
		return nil, err
	}
	o.Behind = i.in.Behind
	return i.api.InstallRelease(ctx, r, o, hook)
}

// helmCall is a call of InstallRelease. hooked is closed when it reaches its first hook, and done when it has its result.
type helmCall struct {
	hook         atomic.Value
	hooked, done chan struct{}
	changes      []live.ObjectChange
	err          error
}

// await repeats pass until there is nothing more to wait for. No call of Helm outlives it.
func (i *installation) await(ctx context.Context) error {
	var calls sync.WaitGroup
	defer calls.Wait()
	outer, stop := context.WithCancel(ctx)
	defer stop()
	start := func(a cluster.Addon) *helmCall {
		c := &helmCall{hooked: make(chan struct{}), done: make(chan struct{})}
		reached := sync.OnceFunc(func() { close(c.hooked) })
		c.hook.Store("Helm is running")
		options := cluster.ReleaseOptions{Restore: i.in.Restore, Coming: APIsOfOthers(i.left, a)}
		calls.Go(func() {
			defer close(c.done)
			c.changes, c.err = i.install(outer, a, options, func(hook string) { c.hook.Store(hook); reached() })
		})
		return c
	}
	begun := time.Now()
	moved, last := begun, ""
	end, limited := ctx.Deadline()
	pause := func(n int) time.Duration { return time.Duration(min(n, 8)) * i.Timing.Poll }
	return attempt.PollAt(ctx, "install addons", pause, func(ctx context.Context) (bool, string, error) {
		before := i.state()
		err := i.pass(ctx, start)
		after := i.state()
		if err == nil && i.ends(before != after, limited && time.Since(begun) > end.Sub(begun)/againPart) {
			return true, after, nil
		}
		if after != last {
			moved, last = time.Now(), after
		}
		// Those that are tried again end the call by themselves.
		if i.in.Patience > 0 && time.Since(moved) >= i.in.Patience && len(i.running) == 0 && !i.ends(true, true) {
			if i.out.Stuck = after; err != nil {
				i.out.Stuck = wire.Clip(err.Error())
			}
			return true, after, nil
		}
		return false, after, err
	})
}

// pass tries each addon that is left, one after the other, but waits only briefly for a hook: it may need a later addon.
func (i *installation) pass(ctx context.Context, start func(cluster.Addon) *helmCall) error {
	for _, a := range slices.Clone(i.left) {
		lacks := i.grant(ctx, a) // before its controllers start
		c := i.running[a.Name]
		if c == nil {
			c = start(a)
			i.running[a.Name] = c
			i.follow(ctx, c)
		}
		select {
		case <-c.done:
			delete(i.running, a.Name)
		default:
			if i.waits[a.Name] = fmt.Sprint(c.hook.Load()); ctx.Err() != nil {
				return fault.New(fault.NotYet, "install addons", "timed out")
			}
			continue
		}
		switch err := cmp.Or(c.err, lacks); {
		case fault.Is(c.err, fault.Unavailable, fault.RateLimited) || ctx.Err() != nil && err != nil: // the others would get no answer, either
			i.waits[a.Name] = wire.Clip(err.Error())
			return err
		case err == nil:
			i.out.Applied, i.out.Kept = append(i.out.Applied, a.Name), wire.FirstOf(append(i.out.Kept, wire.KeptOf(c.changes)...), wire.MostNames)
			i.terminating = append(i.terminating, terminating(a.Name, c.changes)...)
		case fault.Retryable(err):
			i.waits[a.Name] = wire.Clip(err.Error())
			continue
		default: // its end is what a person has to do, so it is cut late
			i.out.Problems = append(i.out.Problems, wire.FailedAddon(a.Name, fmt.Sprintf("%.1500s", err)))
		}
		i.left = slices.DeleteFunc(i.left, func(o cluster.Addon) bool { return o.Name == a.Name })
	}
	return nil
}

// follow returns when a call has ended, or has waited for hooks for a while. In a new cluster they wait for its nodes.
func (i *installation) follow(ctx context.Context, c *helmCall) {
	var enough <-chan time.Time
	for hooked := c.hooked; ; {
		select {
		case <-hooked:
			if hooked, enough = nil, time.After(hookPolls*i.Timing.Poll); !i.in.Begin {
				continue
			}
		case <-enough:
		case <-c.done:
		case <-ctx.Done():
		}
		return
	}
}

// ends reports whether there is nothing more to wait for. late says that the time for addons that are tried again is over.
func (i *installation) ends(progress, late bool) bool {
	waits := func(a cluster.Addon) bool { return !late || !slices.Contains(i.in.Again, a.Name) }
	return i.in.Begin && !progress && (late || len(i.running) == 0) || !slices.ContainsFunc(i.left, waits)
}

// grant gives the machines the rights that an addon needs, and returns why it has not all of them.
func (i *installation) grant(ctx context.Context, a cluster.Addon) error {
	if err, known := i.rights[a.Name]; known {
		return err
	}
	err := Policies{i.Clouds, i.Store}.attach(ctx, i.rec, a)
	if err == nil || !fault.Retryable(err) {
		i.rights[a.Name] = err
	}
	return err
}

// state says what the addons that are left wait for.
func (i *installation) state() string {
	var out []string
	for _, a := range i.left {
		out = append(out, fmt.Sprintf("addon %s: %s", a.Name, i.waits[a.Name]))
	}
	return strings.Join(wire.FirstOf(out, wire.MostNames), "; ")
}
