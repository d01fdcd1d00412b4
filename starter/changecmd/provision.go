package changecmd

import (
	"cmp"
	"context"
	"fmt"
	"strings"

	"github.com/spf13/cobra"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/base/phrase"
	"github.com/ichor-project/ichor/internal/base/remedy"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/plan"
	"github.com/ichor-project/ichor/internal/secrets/store"
	"github.com/ichor-project/ichor/internal/service/ops/report"
	"github.com/ichor-project/ichor/internal/service/ops/runs"
	"github.com/ichor-project/ichor/starter/cli"
	"github.com/ichor-project/ichor/starter/machinecmd"
	"github.com/ichor-project/ichor/starter/plancmd"
	"github.com/ichor-project/ichor/starter/show"
	"github.com/ichor-project/ichor/workflows/api"
)

// NewProvision returns the command provision.
func NewProvision(a *cli.App) *cobra.Command {
	c := &cobra.Command{
		Use:   "provision -f FILE",
		Short: "Create a cluster; ichor apply does this too",
		Long: `provision creates the cluster of a spec without asking, and shows the progress. Ctrl-C only
stops watching. It never changes an existing cluster, and refuses if that has another spec.

Prefer ichor apply, which both creates and updates clusters.`,
		Args:   cobra.NoArgs,
		Hidden: true,
	}
	file := cli.FileFlag(c)
	detach := c.Flags().Bool("detach", false, "start the operation and return")
	c.RunE = func(cmd *cobra.Command, _ []string) (err error) {
		ctx := cmd.Context()
		p := change{app: a}
		if p.file, err = a.LoadSpec(ctx, *file); err != nil {
			return err
		}
		if p.store, err = a.Store.OpenStoreToWrite(ctx); err != nil {
			return err
		}
		defer func() { _ = p.store.Close() }() // nothing is buffered
		if err := refuseChange(ctx, a, p.store, &p.file); err != nil {
			return err
		}
		if err := a.Config.Local.PassCredentials(ctx, a.Err, cli.SpecNeeds(p.file.Cluster.Spec)); err != nil {
			return err
		}
		if p.temporal, err = a.Temporal.Dial(ctx); err != nil {
			return err
		}
		defer p.temporal.Close()
		if err := a.Queue.RequireUpdatedWorkers(ctx, p.temporal); err != nil {
			return err
		}
		spec, err := p.publish(ctx)
		if err != nil {
			return err
		}
		p.input.Cluster = spec.Metadata.Name
		return p.run(ctx, operation{api.TypeProvisionCluster, summary(spec), Details(spec), spec.Spec.Cloud.Provider, cluster.PhaseCreating, spec}, *detach)
	}
	return c
}

// refuseChange refuses another spec for an existing cluster, and lists the fields that differ. The workflow
// would refuse it as well.
func refuseChange(ctx context.Context, a *cli.App, st *store.Store, l *cli.Loaded) error {
	name := l.Cluster.Metadata.Name
	rec, _, err := st.Record(ctx, name)
	if err != nil && !fault.Is(err, fault.NotFound) {
		return err
	}
	if refusal := plan.NeedsImport(name, l.Cluster.Spec, rec); refusal != nil || err != nil || !rec.Phase.Managed() {
		return cmp.Or(refusal, runs.RefuseReleased(rec))
	}
	l.ReuseRecorded(ctx, rec, st)
	c := l.WithDigests()
	if plancmd.Holds(rec, c, c.Digest()) {
		if rec.Phase == cluster.PhaseReady {
			l.Cluster.Metadata.Labels = rec.Labels // provisioning changes no cluster
		}
		return nil
	}
	const most = 8
	changed := plancmd.Differences(rec.Spec, c.Spec)
	if more := len(changed) - most; more > 0 {
		changed = append(changed[:most], fmt.Sprintf("and %d more", more))
	}
	advice, cannot := plancmd.ChangeAdvice(rec, l.Cluster.Spec, a.SpecFile, a.StrategyWords...)
	return fault.New(fault.Conflict, "provision cluster "+name,
		"it exists (uid %s, phase %s) with another spec, and provisioning never changes a cluster; %s\n  %s",
		rec.Ref.UID, rec.Phase, advice, strings.Join(append(changed, cannot...), "\n  "))
}

// printProvisioned prints the result of a creation.
func printProvisioned(ui *cli.Terminal, name string, r api.ProvisionResult, warnings []plan.Refusal) error {
	if err := ui.PrintOutcome(r, r.Message); err != nil || ui.IsJSON() {
		return err
	}
	if r.Endpoint != "" {
		fmt.Fprintf(ui.Out, "  endpoint:     %s\n", r.Endpoint)
	}
	fmt.Fprintf(ui.Out, "  status:       %s\n  credentials:  %s --write kubeconfig\n", remedy.Status(name), remedy.Kubeconfig(name))
	show.PrintRefusals(ui.Out, "Warnings", warnings)
	return nil
}

// missingNodesError is the error of a run that has ended without some worker nodes.
func missingNodesError(name string, missing []api.MissingNode) error {
	if len(missing) == 0 {
		return nil
	}
	text := fmt.Sprintf("cluster %q is ready, but lacks %s:", name, phrase.Count(len(missing), "worker node"))
	for _, m := range missing {
		text += fmt.Sprintf("\n  group %s: %s", m.Group, m.Reason)
	}
	return report.FailRun("", "%s\nIchor keeps trying new machines; to see them: %s. To try at once: %s",
		text, remedy.Status(name), remedy.ContinueApply(remedy.File))
}

// summary is the title of the run in the Temporal UI.
func summary(c cluster.Cluster) string {
	s := c.Spec
	workers := s.Machines() - s.ControlPlane.Replicas
	place := s.Cloud.Provider + " " + s.Cloud.Zone
	if s.Cloud.HasPool() {
		place = machinecmd.PlaceOf(s.Cloud)
	}
	return fmt.Sprintf("%s: %s and %s on %s", c.Metadata.Name, phrase.Count(s.ControlPlane.Replicas, "control plane"), phrase.Count(workers, "worker"), place)
}

// Details is the fixed part of the run's page in the Temporal UI.
func Details(c cluster.Cluster) string {
	n := c.Normalise()
	var b strings.Builder
	fmt.Fprintf(&b, "Talos %s, Kubernetes %s, spec digest `%s`, on failure: %s\n\n", n.Spec.Talos.Version, n.Spec.Kubernetes.Version, n.Digest()[:12],
		n.Spec.OnFailure)
	fmt.Fprintf(&b, "- %s: %d × %s in %s\n", cluster.ControlPlaneGroup, n.Spec.ControlPlane.Replicas, n.Spec.ControlPlane.Flavor, n.Spec.ControlPlane.Zone)
	for _, g := range n.Spec.NodeGroups {
		fmt.Fprintf(&b, "- %s: %d × %s in %s (%d to %d)\n", g.Name, g.InitialCount(), g.Flavor, g.Zone, g.Min, g.Max)
	}
	return b.String()
}
