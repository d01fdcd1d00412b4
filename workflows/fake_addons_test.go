package workflows

import (
	"context"
	"slices"

	"github.com/ichor-project/ichor/activities/addons"
	"github.com/ichor-project/ichor/activities/wire"
	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/model/cluster"
)

// testAddon is a rendered addon. Its digest decides what the fake cluster says of it: "waits" is never applied, and "sick" is never
// healthy.
func testAddon(name, digest string) cluster.Addon {
	return cluster.Addon{Name: name, Rendered: cluster.Rendering{From: digest, Manifest: cluster.Source{Ref: name, SHA256: digest}}}
}

var addonSick = cluster.ObjectProblem{Object: "Deployment a/b", Problem: "no pod runs", Command: "kubectl describe"}

// installs and checks are what InstallAddons and WaitAddons answer for the addons of a spec.
func installs(spec cluster.Spec, names []string) (out addons.InstallAddonsResult) {
	for _, m := range spec.AddonManifests() {
		switch name := m.Name; {
		case names != nil && !slices.Contains(names, name):
		case m.SHA256 == "waits":
			out.Problems = append(out.Problems, wire.FailedAddon(name, "a hook runs"))
		default:
			out.Applied = append(out.Applied, name)
		}
	}
	return out
}

func checks(spec cluster.Spec, names []string) (out addons.WaitAddonsResult) {
	for _, m := range spec.AddonManifests() {
		if name := m.Name; m.SHA256 == "sick" && slices.Contains(names, name) {
			out.Problems = append(out.Problems, wire.AddonProblem{Addon: name, ObjectProblem: addonSick})
		}
	}
	return out
}

// noteAddons changes the record as CommitLeg does.
func (f *fakeFleet) noteAddons(spec cluster.Spec) {
	for _, m := range spec.AddonManifests() {
		if !slices.Contains(f.record.Spec.AddonManifests(), m) {
			f.record.Pending.Add(cluster.Work{Kind: cluster.WorkAddon, Name: m.Name})
		}
	}
	f.record.Former.Addons = cluster.FormerAddons(f.record, spec)
}

func (f *fakeFleet) InstallAddons(_ context.Context, in addons.InstallAddonsInput) (addons.InstallAddonsResult, error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	out := installs(f.record.Spec, in.Names)
	f.again = in.Again
	if f.stuck != "" && in.Patience > 0 {
		return addons.InstallAddonsResult{Stuck: f.stuck}, nil
	}
	if f.stuck != "" {
		return out, fault.New(fault.NotYet, "apply addons", "%s", f.stuck)
	}
	for _, name := range out.Applied {
		if in.Begin {
			name += " begun"
		}
		f.log = append(f.log, "addon "+name)
	}
	return out, nil
}

func (f *fakeFleet) WaitAddons(_ context.Context, in addons.WaitAddonsInput) (addons.WaitAddonsResult, error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.log, f.checked = append(f.log, "health"), in.Names
	return checks(f.record.Spec, in.Names), nil
}

func (f *fakeFleet) PruneAddons(_ context.Context, in addons.PruneAddonsInput) (wire.PruneManifestsResult, error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	var out wire.PruneManifestsResult
	for _, m := range f.record.Former.Addons {
		if slices.Contains(in.Names, m.Name) {
			f.log = append(f.log, "prune "+m.SHA256)
			out.Done, out.Count = append(out.Done, m.SHA256), out.Count+1
		}
	}
	return out, nil
}
