package cloudact

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/ichor-project/ichor/activities"
	"github.com/ichor-project/ichor/activities/attempt"
	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/cloud"
	"github.com/ichor-project/ichor/internal/model/cluster"
)

// OwnImagesOf returns those of the entries of a provider's pool; none for a cloud.
func OwnImagesOf(ctx context.Context, p cloud.Provider) ([]cluster.OwnImage, error) {
	pool, ok := p.(interface {
		OwnImages(ctx context.Context) ([]cluster.OwnImage, error)
	})
	if !ok {
		return nil, nil
	}
	return pool.OwnImages(ctx)
}

// schematicsTimeout limits the check of a pool's schematics. The factory refuses an unknown one at once, and takes minutes to build the others.
const schematicsTimeout = 10 * time.Second

// unknownSchematics lists the schematics of entries that the Image Factory has no installer for. It leaves out what it cannot find out.
func unknownSchematics(ctx context.Context, c *Cloud, name string, spec cluster.Spec, pinned cluster.Pinned) (out []cloud.AccountProblem) {
	pool, _ := activities.ReadPool(ctx, c.Store, cluster.Ref{Name: name}, spec.Cloud) // the provider reports the error
	pool.Spec.Machines = slices.DeleteFunc(pool.Spec.Machines, func(m cluster.PoolMachine) bool {
		serves := func(k cluster.NodeKind) bool { return m.Serves(spec.Placements(k.Group)) }
		return m.Schematic == "" || pinned.InstallerImage == "" || !slices.ContainsFunc(spec.NodeKinds(cluster.Pool{}), serves)
	})
	images := pool.OwnImages()
	if len(images) == 0 {
		return nil
	}
	ctx, cancel := attempt.Within(ctx, schematicsTimeout)
	defer cancel()
	errs := make([]error, len(images))
	_ = attempt.Each(images, func(i int, o cluster.OwnImage) error { // errors are in the results
		errs[i] = c.Factory.CheckInstaller(ctx, pinned.WithImage(o.Schematic, "").InstallerImage)
		return nil
	})
	for i, o := range images {
		if fault.Is(errs[i], fault.Invalid) {
			out = append(out, cloud.AccountProblem{Field: cluster.PoolField, Problem: fmt.Sprintf(
				"the schematic of %s: %s; correct it, or upload that schematic to the worker's Image Factory",
				activities.JoinFirstNames(o.Machines, ", "), fault.MessageOf(errs[i]))})
		}
	}
	return out
}
