package activities

import (
	"bytes"
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/ichor-project/ichor/internal/cluster"
	"github.com/ichor-project/ichor/internal/fault"
)

// AddonAPI is the part of KubeAPI for addons.
type AddonAPI interface {
	// ApplyAddon applies the objects of an addon and runs its hooks, and returns what it waits for; empty when all is done.
	// rendering identifies the manifest; without it, only what comes before the first hook is applied. Errors: Invalid when an
	// object is refused or a hook has failed.
	ApplyAddon(ctx context.Context, name, namespace, rendering string, manifest []byte) (waits string, err error)
	// AddonHealth returns the objects of an addon that are not healthy.
	AddonHealth(ctx context.Context, name string, manifest []byte) ([]cluster.ObjectProblem, error)
}

// AddonProblem is an addon that is not applied, or an object of it that is not healthy.
type AddonProblem struct {
	Addon string `json:"addon"`
	cluster.ObjectProblem
}

func (p AddonProblem) String() string { return "addon " + p.Addon + ": " + p.ObjectProblem.String() }

// InstallAddonsInput names addons of the record's spec.
type InstallAddonsInput struct {
	Ref cluster.Ref `json:"ref"`
	// Names are the addons to apply; nil for all.
	Names []string `json:"names,omitzero"`
	// Node is the address of a control plane, whose API server may answer before the endpoint does.
	Node string `json:"node,omitempty"`
	// Begin ends the call when no addon makes progress any more. Hooks and webhooks need nodes, which may need other addons.
	Begin bool `json:"begin,omitempty"`
	// NoHooks applies what comes before the first hook of each addon. Hooks may need manifests that are applied later.
	NoHooks bool `json:"noHooks,omitempty"`
	// Again are those that an earlier run could not apply and that have not changed since. What they wait for may never come, so
	// the call waits a fifth of its time for them alone.
	Again []string `json:"again,omitempty"`
	// Patience, if set, ends the call when addons have waited for the same things for so long.
	Patience time.Duration `json:"patience,omitempty"`
}

// againPart divides the time of InstallAddons for addons that are tried again.
const againPart = 5

// InstallAddonsResult names the addons that are applied completely, and says what is missing of the others.
type InstallAddonsResult struct {
	Applied  []string       `json:"applied,omitempty"`
	Problems []AddonProblem `json:"problems,omitempty"`
	// Stuck says for what the addons wait, if Patience has ended the call.
	Stuck string `json:"stuck,omitempty"`
}

// InstallAddons applies addons by server-side apply, runs their hooks, and gives the machines the rights that they need. One that
// waits or fails does not stop the others. It is no error when the time is over; the result says what is missing. Safe to repeat
// and to run twice at once. Errors: those of the record and of the Kubernetes API.
func (k *Kube) InstallAddons(ctx context.Context, in InstallAddonsInput) (InstallAddonsResult, error) {
	api, rec, err := k.api(ctx, in.Ref)
	if err == nil && in.Node != "" {
		api, err = k.firstAPI(ctx, ApplyAddonsInput{Ref: in.Ref, Node: in.Node}, api)
	}
	if err != nil {
		return InstallAddonsResult{}, err
	}
	run := &installation{Kube: k, api: api, rec: rec, rights: map[string]error{}, noHooks: in.NoHooks}
	for _, m := range rec.Spec.AddonManifests() {
		if in.Names == nil || slices.Contains(in.Names, cluster.AddonOf(m)) {
			run.left = append(run.left, m)
		}
	}
	begun := time.Now()
	moved, last := begun, ""
	end, limited := ctx.Deadline()
	// Each check applies all objects of the addons that are left.
	pause := func(n int) time.Duration { return time.Duration(min(n, 8)) * k.Timing.Poll }
	err = pollAt(ctx, "apply addons", pause, func(ctx context.Context) (bool, string, error) {
		before := run.state()
		err := run.pass(ctx)
		after := run.state()
		late := limited && time.Since(begun) > end.Sub(begun)/againPart
		if err == nil && run.ends(in, before != after, late) {
			return true, after, nil
		}
		if after != last {
			moved, last = time.Now(), after
		}
		// Those that are tried again end the call by themselves.
		if in.Patience > 0 && time.Since(moved) >= in.Patience && !run.ends(in, true, true) {
			run.stuck = after
			if err != nil {
				run.stuck = cut(err.Error())
			}
			return true, after, nil
		}
		return false, after, err
	})
	if err != nil && !fault.Is(err, fault.NotYet) {
		return run.result(), err
	}
	return run.result(), nil
}

// installation applies the addons of a cluster.
type installation struct {
	*Kube
	api KubeAPI
	rec cluster.Record
	// left are the addons that are not applied yet, and waits says for what each of them waits.
	left  []cluster.Manifest
	waits map[string]string
	// rights has the names of the addons that have their rights in the cloud, or the reason why they cannot get them.
	rights  map[string]error
	applied []string
	failed  []AddonProblem
	noHooks bool
	stuck   string
}

// pass tries each addon that is left once. An addon that waits does not stop the others.
func (i *installation) pass(ctx context.Context) error {
	var left []cluster.Manifest
	waits := map[string]string{}
	for n, m := range i.left {
		name := cluster.AddonOf(m)
		lacks := i.grant(ctx, name) // before its controllers start
		body, err := i.manifest(ctx, i.rec.Ref, m)
		why := ""
		if err == nil {
			rendering := m.SHA256
			if i.noHooks {
				rendering = ""
			}
			why, err = i.api.ApplyAddon(ctx, name, i.addon(name).Namespace, rendering, body.Reveal())
		}
		if err == nil && why == "" && lacks != nil {
			if why = lacks.Error(); !fault.Retryable(lacks) { // its end is what a person has to do, so it is not cut
				i.failed = append(i.failed, AddonProblem{Addon: name, ObjectProblem: cluster.ObjectProblem{Problem: why}})
				continue
			}
		}
		switch {
		case ctx.Err() != nil || fault.Is(err, fault.Unavailable, fault.RateLimited): // the others would not get an answer, either
			i.left = append(left, i.left[n:]...)
			if err == nil {
				err = ctx.Err()
			}
			return err
		case err != nil && fault.Retryable(err):
			why = err.Error()
		case err != nil:
			i.failed = append(i.failed, AddonProblem{Addon: name, ObjectProblem: cluster.ObjectProblem{Problem: cut(err.Error())}})
			continue
		case why == "":
			i.applied = append(i.applied, name)
			continue
		}
		left, waits[name] = append(left, m), cut(why)
	}
	i.left, i.waits = left, waits
	return nil
}

// ends reports whether there is nothing more to wait for. late says that the time for addons that are tried again is over.
func (i *installation) ends(in InstallAddonsInput, progress, late bool) bool {
	waits := func(m cluster.Manifest) bool { return !late || !slices.Contains(in.Again, cluster.AddonOf(m)) }
	return in.Begin && !progress || !slices.ContainsFunc(i.left, waits)
}

// grant gives the machines the rights that an addon needs, and returns why it has not all of them.
func (i *installation) grant(ctx context.Context, name string) error {
	if err, known := i.rights[name]; known {
		return err
	}
	err := rolePolicies{i.Clouds, i.Store}.attach(ctx, i.rec, i.addon(name))
	if err == nil || !fault.Retryable(err) {
		i.rights[name] = err
	}
	return err
}

func (i *installation) addon(name string) cluster.Addon {
	for _, a := range i.rec.Spec.Addons {
		if a.Name == name {
			return a
		}
	}
	return cluster.Addon{}
}

// state says what the addons that are left wait for.
func (i *installation) state() string {
	var out []string
	for _, m := range i.left {
		name := cluster.AddonOf(m)
		out = append(out, fmt.Sprintf("addon %s: %s", name, i.waits[name]))
	}
	return strings.Join(firstOf(out, mostNames), "; ")
}

func (i *installation) result() InstallAddonsResult {
	out := InstallAddonsResult{Applied: i.applied, Problems: i.failed, Stuck: i.stuck}
	for _, m := range i.left {
		name := cluster.AddonOf(m)
		out.Problems = append(out.Problems,
			AddonProblem{Addon: name, ObjectProblem: cluster.ObjectProblem{Problem: "it is not applied completely: " + i.waits[name]}})
	}
	return out
}

// WaitAddonsInput names addons that are applied.
type WaitAddonsInput struct {
	Ref   cluster.Ref `json:"ref"`
	Names []string    `json:"names,omitempty"`
}

// WaitAddonsResult lists the objects that are not healthy.
type WaitAddonsResult struct {
	Problems []AddonProblem `json:"problems,omitempty"`
}

// WaitAddons returns when all objects of the addons are healthy. It is no error when the time is over; the result names the
// objects that are not. Errors: those of the record and of the Kubernetes API.
func (k *Kube) WaitAddons(ctx context.Context, in WaitAddonsInput) (WaitAddonsResult, error) {
	var out WaitAddonsResult
	err := poll(ctx, "wait for addons", 2*k.Timing.Poll, func(ctx context.Context) (bool, string, error) {
		api, rec, err := k.api(ctx, in.Ref)
		if err != nil {
			return false, apiSilent, err
		}
		var found []AddonProblem
		for _, m := range rec.Spec.AddonManifests() {
			name := cluster.AddonOf(m)
			if !slices.Contains(in.Names, name) {
				continue
			}
			body, err := k.manifest(ctx, rec.Ref, m)
			if err != nil {
				return false, "", err
			}
			objects, err := api.AddonHealth(ctx, name, body.Reveal())
			if err != nil {
				return false, apiSilent, err
			}
			for _, o := range objects {
				o.Problem = cut(o.Problem)
				found = append(found, AddonProblem{Addon: name, ObjectProblem: o})
			}
		}
		if out.Problems = found[:min(len(found), mostNames)]; len(found) == 0 {
			return true, "", nil
		}
		return false, found[0].String(), nil
	})
	if fault.Is(err, fault.NotYet) {
		err = nil
	}
	return out, err
}

// PruneAddonsInput names addons.
type PruneAddonsInput struct {
	Ref   cluster.Ref `json:"ref"`
	Names []string    `json:"names,omitempty"`
}

// PruneAddons deletes the objects that only former versions of the addons have, and detaches the policies that were attached for
// them. Objects that hold data stay, as do those that another client manages and those whose chart says so. The policies of an addon
// stay, too, when manifests of the spec have taken over its objects. Safe to repeat. Errors: those of the store when a manifest
// cannot be read; then nothing is deleted.
func (k *Kube) PruneAddons(ctx context.Context, in PruneAddonsInput) (PruneManifestsResult, error) {
	defer heartbeat(ctx, "deleting objects of former addons")()
	api, rec, err := k.api(ctx, in.Ref)
	if err != nil {
		return PruneManifestsResult{}, err
	}
	left := func(m cluster.Manifest) bool { return !slices.Contains(in.Names, cluster.AddonOf(m)) }
	former := slices.DeleteFunc(slices.Clone(rec.FormerAddons), left)
	out, err := k.prune(ctx, api, rec, former)
	if err != nil {
		return out, err
	}
	moved, err := k.movedAddons(ctx, api, rec, former)
	if err != nil {
		return out, err
	}
	policies := rolePolicies{k.Clouds, k.Store}
	stay, err := policies.leave(ctx, rec, moved)
	out.Kept = append(out.Kept, stay...)
	if err != nil {
		return out, err
	}
	kept, err := policies.detach(ctx, rec, func(addon string) bool {
		name, taken := strings.CutPrefix(addon, ofManifests)
		of := func(m cluster.Manifest) bool { return cluster.AddonOf(m) == name }
		switch {
		case slices.Contains(moved, name):
			return false
		case taken: // unless it has been an addon again since
			return slices.ContainsFunc(former, of)
		}
		return !slices.ContainsFunc(rec.FormerAddons, func(m cluster.Manifest) bool { return of(m) && left(m) })
	}, lastTry(ctx))
	out.Kept = append(out.Kept, kept...)
	return out, err
}

// movedAddons returns the names of the former addons with policies of which manifests of the spec have objects. One object is enough:
// the manifests may have another version of the chart.
func (k *Kube) movedAddons(ctx context.Context, api KubeAPI, rec cluster.Record, former []cluster.Manifest) ([]string, error) {
	var out []string
	for _, m := range former {
		name := cluster.AddonOf(m)
		if !slices.ContainsFunc(rec.Policies, func(p cluster.RolePolicy) bool { return strings.TrimPrefix(p.Addon, ofManifests) == name }) {
			continue
		}
		current, err := k.bodies(ctx, rec.Ref, rec.Spec.Manifests)
		if err != nil {
			return nil, err
		}
		body, err := k.manifest(ctx, rec.Ref, m)
		if err != nil {
			return nil, err
		}
		for object := range bytes.SplitSeq(body.Reveal(), []byte("\n---\n")) {
			if api.Covers(object, current) && !api.Covers(object, nil) { // the latter is true for an empty document
				out = append(out, name)
				break
			}
		}
	}
	return out, nil
}

// dueAddon begins the entries of a record's Due that name addons to apply.
const dueAddon = "addon/"

// DueAddons returns the names of the addons that a record says are to be applied.
func DueAddons(rec cluster.Record) []string {
	var out []string
	for _, due := range rec.Due {
		name, ok := strings.CutPrefix(due, dueAddon)
		if ok && slices.ContainsFunc(rec.Spec.Addons, func(a cluster.Addon) bool { return a.Name == name }) {
			out = append(out, name)
		}
	}
	return out
}

// LeftAddons returns the addons that a record says are to be applied, and that another spec has as they are.
func LeftAddons(rec cluster.Record, spec cluster.Spec) []string {
	changed := changedManifests(rec.Spec.AddonManifests(), spec.AddonManifests())
	return slices.DeleteFunc(DueAddons(rec), func(name string) bool {
		return slices.ContainsFunc(changed, func(m cluster.Manifest) bool { return cluster.AddonOf(m) == name })
	})
}

// DueOf returns the entries of a record's Due for addons.
func DueOf(addons []string) []string {
	var out []string
	for _, name := range addons {
		out = append(out, dueAddon+name)
	}
	return out
}

// titleOf names a manifest or an addon in messages.
func titleOf(m cluster.Manifest) string {
	if name := cluster.AddonOf(m); name != "" {
		return "addon " + name
	}
	return "manifest " + m.Name
}
