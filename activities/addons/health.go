package addons

import (
	"context"

	"github.com/ichor-project/ichor/activities"
	"github.com/ichor-project/ichor/activities/attempt"
	"github.com/ichor-project/ichor/activities/wire"
	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/model/cluster"
)

// WaitAddonsInput names addons that are installed.
type WaitAddonsInput struct {
	Ref   cluster.Ref `json:"ref"`
	Names []string    `json:"names,omitempty"`
}

// WaitAddonsResult lists the objects that are not healthy.
type WaitAddonsResult struct {
	Problems []wire.AddonProblem `json:"problems,omitempty"`
}

// WaitAddons returns when all objects of the addons are healthy. It is no error when the time is over; the result names the
// objects that are not. Errors: those of the record and of the Kubernetes API.
func (ad *Addons) WaitAddons(ctx context.Context, in WaitAddonsInput) (WaitAddonsResult, error) {
	var out WaitAddonsResult
	manifests := map[string][]byte{}
	err := attempt.Poll(ctx, "wait for addons", 2*ad.Timing.Poll, func(ctx context.Context) (bool, string, error) {
		api, rec, err := ad.Kube.API(ctx, in.Ref)
		if err != nil {
			return false, activities.APISilent, err
		}
		var found []wire.AddonProblem
		for _, name := range in.Names {
			if a, _ := rec.Spec.Addon(name); manifests[name] == nil {
				if manifests[name], err = (Observer{ad.Store, ad.Kube}).manifest(ctx, api, rec, a); err != nil {
					return false, activities.APISilent, err
				}
			}
			objects, err := api.AddonHealth(ctx, name, manifests[name])
			if err != nil {
				return false, activities.APISilent, err
			}
			for _, o := range objects {
				o.Problem = wire.Clip(o.Problem)
				found = append(found, wire.AddonProblem{Addon: name, ObjectProblem: o})
			}
		}
		if out.Problems = found[:min(len(found), wire.MostNames)]; len(found) == 0 {
			return true, "", nil
		}
		return false, found[0].String(), nil
	})
	if fault.Is(err, fault.NotYet) {
		err = nil
	}
	return out, err
}
