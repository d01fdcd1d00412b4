package starter

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"

	"go.temporal.io/sdk/client"

	"github.com/ichor-project/ichor/internal/cluster"
	"github.com/ichor-project/ichor/internal/plan"
	"github.com/ichor-project/ichor/internal/secrets/store"
)

// consentPatches asks before the patches of -f replace machines. talos is the version of --talos.
func (u *changeFlags) consentPatches(ctx context.Context, a *app, t client.Client, st *store.Store, rec cluster.Record, l *loaded,
	talos string,
) error {
	if l == nil || u.plan || u.yes || rec.Phase != cluster.PhaseReady {
		return nil
	}
	file := *l
	file.ReuseRecorded(ctx, rec, st)
	p := planAnswer{wanted: file.WithDigests()}
	p.wanted.Spec.Talos.Version = cmp.Or(talos, p.wanted.Spec.Talos.Version)
	err := p.compareConfigs(ctx, a.systems, rec, file, st)
	if err != nil || !slices.ContainsFunc(p.Configs, func(g cluster.GroupConfig) bool { return g.Replaces.Any() }) {
		return err
	}
	p.askGroups(ctx, a, rec, planTemporal{connected: t}) // for the addresses of the nodes, which may have the settings already
	if err := p.compareConfigs(ctx, a.systems, rec, file, st); err != nil {
		return err
	}
	var groups []string
	for _, g := range p.Configs {
		if g.Replaces.Any() {
			groups = append(groups, nodesText(g))
		}
	}
	if len(groups) == 0 {
		return nil
	}
	text := fmt.Sprintf("The given patches replace machines of %s in cluster %q: %s.", strings.Join(groups, ", "), rec.Ref.Name,
		plan.ReplacementLoss(rec.Spec.Cloud.HasPool()))
	if rec.Spec.Cloud.HasPool() {
		text += " If the pool has no free machine, " + reinstalledText + "."
	}
	return a.confirmed("replace machines", text, rec.Ref.Name)
}
