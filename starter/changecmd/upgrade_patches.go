package changecmd

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"

	"go.temporal.io/sdk/client"

	"github.com/ichor-project/ichor/internal/model/catalog"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/cluster/live"
	"github.com/ichor-project/ichor/internal/model/plan/driftplan"
	"github.com/ichor-project/ichor/internal/model/preview"
	"github.com/ichor-project/ichor/internal/secrets/store"
	"github.com/ichor-project/ichor/internal/service/ops/groupview"
	"github.com/ichor-project/ichor/starter/cli"
	"github.com/ichor-project/ichor/starter/plancmd"
)

// consentPatches asks before the patches of -f replace machines. talos is the version of --talos.
func (u *changeFlags) consentPatches(ctx context.Context, a *cli.App, t client.Client, st *store.Store, rec cluster.Record, l *cli.Loaded,
	talos string,
) error {
	if l == nil || u.plan || u.yes || rec.Phase != cluster.PhaseReady {
		return nil
	}
	file := *l
	file.ReuseRecorded(ctx, rec, st)
	want := file.WithDigests().Spec
	want.Talos.Version = cmp.Or(talos, want.Talos.Version)
	docs, err := plancmd.StoredCluster(a, st, rec, file, preview.Observed{}).Compare(ctx, want)
	if err != nil || !slices.ContainsFunc(docs.Configs, func(g live.GroupConfig) bool { return g.Replaces.Any() }) {
		return err
	}
	seen, _ := groupview.NewGroupReader(a.Queue).Observe(ctx, t, rec) // for the addresses of the nodes, which may have the settings already
	if docs, err = plancmd.StoredCluster(a, st, rec, file, seen).Compare(ctx, want); err != nil {
		return err
	}
	var groups []string
	for _, g := range docs.Configs {
		if g.Replaces.Any() {
			groups = append(groups, preview.NodesText(g))
		}
	}
	if len(groups) == 0 {
		return nil
	}
	text := fmt.Sprintf("The given patches replace machines of %s in cluster %q: %s.", strings.Join(groups, ", "), rec.Ref.Name,
		driftplan.ReplacementLoss(catalog.Of(rec.Spec.Cloud).Resets))
	if rec.Spec.Cloud.HasPool() {
		text += " If the pool has no free machine, " + plancmd.ReinstalledText + "."
	}
	return a.Confirmed("replace machines", text, rec.Ref.Name)
}
