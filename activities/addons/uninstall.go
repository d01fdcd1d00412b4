package addons

import (
	"bytes"
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/ichor-project/ichor/activities"
	"github.com/ichor-project/ichor/activities/attempt"
	"github.com/ichor-project/ichor/activities/manifestact"
	"github.com/ichor-project/ichor/activities/wire"
	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/cluster/live"
)

// PruneAddonsInput names addons.
type PruneAddonsInput struct {
	Ref   cluster.Ref `json:"ref"`
	Names []string    `json:"names,omitempty"`
}

// PruneAddons uninstalls former addons, the last one first, and detaches the policies that were attached for them. Objects that hold data
// stay, as do those that manifests of the spec have, with their policies. One that fails does not stop the others; the result and the
// record name it. Safe to repeat. Errors: those of the store, and Unavailable.
func (ad *Addons) PruneAddons(ctx context.Context, in PruneAddonsInput) (wire.PruneManifestsResult, error) {
	defer attempt.Heartbeat(ctx, "uninstalling removed addons")()
	var out wire.PruneManifestsResult
	api, rec, err := ad.Kube.API(ctx, in.Ref)
	if err != nil {
		return out, err
	}
	unnamed := func(f cluster.FormerAddon) bool { return !slices.Contains(in.Names, f.Name) }
	former := slices.DeleteFunc(slices.Clone(rec.Former.Addons), unnamed)
	// gone are the addons whose objects were seen and deleted, and moved those whose objects are in manifests now.
	gone, moved, failed := map[string]bool{}, []string{}, map[string]string{}
	for n, f := range slices.Backward(former) {
		name := f.Name
		r, err := FormerRelease(ctx, ad.Store, rec, rec.Spec, f)
		if err != nil {
			return out, err
		}
		had, err := api.ReleaseManifest(ctx, r)
		if isMoved(api, had, r.Others) { // noted first, since the release is the evidence
			moved = append(moved, name)
			stay, err := Policies{ad.Clouds, ad.Store}.leave(ctx, rec, []string{name})
			if out.Kept = append(out.Kept, stay...); err != nil {
				return out, err
			}
		}
		if err == nil {
			err = ad.uninstall(ctx, api, rec, f, r, n+1, &out)
		}
		switch {
		case ctx.Err() != nil || fault.Is(err, fault.Unavailable, fault.RateLimited):
			return out, err
		case err != nil:
			failed[f.ID()] = fmt.Sprintf("%.1500s", err)
			out.Problems = append(out.Problems, wire.FailedAddon(name, failed[f.ID()]))
		default:
			gone[name], out.Done = len(had) > 0, append(out.Done, f.ID())
		}
	}
	out.Deleted, out.Kept = wire.FirstOf(out.Deleted, wire.MostNames), wire.FirstOf(out.Kept, wire.MostNames)
	if _, err := activities.SwapRecord(ctx, ad.Store, time.Now, in.Ref, func(rec *cluster.Record) (bool, error) {
		for i, f := range rec.Former.Addons {
			if why := failed[f.ID()]; why != "" {
				rec.Former.Addons[i].Problem = why
			}
		}
		return len(failed) > 0, nil
	}); err != nil {
		return out, err
	}
	kept, err := Policies{ad.Clouds, ad.Store}.detach(ctx, rec, func(p cluster.RolePolicy) bool {
		name, taken := strings.CutPrefix(p.Addon, ofManifests)
		left := func(f cluster.FormerAddon) bool {
			return f.Name == name && !slices.Contains(out.Done, f.ID())
		}
		// One that manifests had taken over has been an addon again since.
		return !slices.Contains(moved, name) && !slices.ContainsFunc(rec.Former.Addons, left) && (!taken || gone[name])
	}, lastTry(ctx))
	out.Kept = append(out.Kept, kept...)
	return out, err
}

// FormerRelease is the release of a former addon. It has no namespace if only a manifest is to be pruned.
func FormerRelease(ctx context.Context, store activities.Store, rec cluster.Record, spec cluster.Spec, f cluster.FormerAddon) (cluster.Release, error) {
	a := cluster.Addon{Name: f.Name, Namespace: f.Namespace, Rendered: cluster.Rendering{Manifest: f.Source}}
	if f.StaysIn(spec) {
		a.Namespace = ""
	}
	return ReadRelease(ctx, store, rec, spec, a)
}

// uninstall removes a former addon within its share of the time that is left for some.
func (ad *Addons) uninstall(
	ctx context.Context, api activities.KubeAPI, rec cluster.Record, f cluster.FormerAddon, r cluster.Release, shares int, out *wire.PruneManifestsResult,
) error {
	var changes []live.ObjectChange
	if r.Namespace != "" {
		if end, limited := ctx.Deadline(); limited {
			var cancel context.CancelFunc
			ctx, cancel = context.WithTimeout(ctx, time.Until(end)*9/10/time.Duration(shares))
			defer cancel()
		}
		waits := "Helm is running"
		err := attempt.Poll(ctx, "uninstall it", 4*ad.Timing.Poll, func(ctx context.Context) (done bool, saw string, err error) {
			changes, err = api.UninstallRelease(ctx, r, cluster.ReleaseOptions{}, func(hook string) { waits = hook })
			if ctx.Err() != nil {
				return false, waits, fault.New(fault.NotYet, "", "timed out")
			}
			return err == nil, "", err
		})
		if err != nil {
			return err
		}
	}
	if f.Ref != "" { // what no release has taken over: hooks, or all objects
		pruned, err := manifestact.PruneObjects(ctx, ad.Store, api, rec, []cluster.Manifest{f.Manifest})
		if f.StaysIn(rec.Spec) || len(changes) > 0 {
			pruned = slices.DeleteFunc(pruned, func(c live.ObjectChange) bool { return c.Why != "" && c.Change != live.ChangeTerminating })
		}
		if changes = append(changes, pruned...); err != nil {
			return err
		}
	}
	out.Add(changes)
	out.Problems = append(out.Problems, terminating(r.Name, changes)...)
	return nil
}

// terminating is the problem of an addon whose deleted objects are not gone. It is only for the result of a run: another one could not help.
func terminating(addon string, changes []live.ObjectChange) []wire.AddonProblem {
	names := wire.TerminatingOf(changes)
	if len(names) == 0 {
		return nil
	}
	return []wire.AddonProblem{wire.FailedAddon(addon, wire.TerminatingText(wire.FirstOf(names, wire.ShownFields)))}
}

// isMoved reports whether other manifests have an object of an addon. One is enough: they may have another version of the chart.
func isMoved(api activities.KubeAPI, manifest []byte, others [][]byte) bool {
	return slices.ContainsFunc(bytes.Split(manifest, []byte("\n---\n")), func(object []byte) bool {
		return api.Covers(object, others) && !api.Covers(object, nil) // the latter is true for an empty document
	})
}
