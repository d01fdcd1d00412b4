package starter

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"text/tabwriter"
	"time"

	"github.com/google/uuid"
	"go.temporal.io/sdk/client"
	"go.temporal.io/sdk/temporal"

	"github.com/ichor-project/ichor/internal/cluster"
	"github.com/ichor-project/ichor/internal/connect"
	"github.com/ichor-project/ichor/internal/fault"
	"github.com/ichor-project/ichor/internal/plan"
	"github.com/ichor-project/ichor/internal/remedy"
	"github.com/ichor-project/ichor/workflows/api"
)

// nodeDrift is a node and in what it differs from the cluster's record.
type nodeDrift struct {
	plan.UpgradeNode
	Differs []string `json:"differs,omitempty"`
}

// drift is what `ichor status --drift` prints.
type drift struct {
	Cluster string        `json:"cluster"`
	Want    plan.Versions `json:"want"`
	Nodes   []nodeDrift   `json:"nodes"`
	// Drifted is how many nodes differ or did not answer.
	Drifted int `json:"drifted"`
	// Differences are all that were found. Unknown says what could not be compared, and why.
	Differences []plan.Difference `json:"differences"`
	Unknown     []string          `json:"unknown,omitempty"`
	// NodesOnly says that the workers are of an earlier release, which compares versions and machine configs only.
	NodesOnly bool `json:"nodesOnly,omitempty"`
	// Running is the operation that changes the cluster now. Nodes that it has not reached yet differ.
	Running *lifecycle `json:"running,omitempty"`
}

// drift compares a cluster with its record. Differences are an error, except those of objects in Kubernetes, which
// controllers and people change for good reasons. What did not answer is an error, too.
func (a upgradeCommands) drift(ctx context.Context, name string) error {
	t, rec, err := a.store.dialRecord(ctx, name)
	if err != nil {
		return err
	}
	defer t.Close()
	if err := a.queue.refuseMistaken(ctx, t, name); err != nil {
		return err
	}
	var d drift
	older, err := a.queue.workersLack(ctx, t, api.TypeCheckDrift)
	if err != nil {
		return err
	}
	if !older {
		if why := noWorkers(ctx, t, a.cfg.TaskQueue); why != "" {
			return fault.New(fault.Unavailable, "compare "+name+" with its record", "%s", why)
		}
		r, err := a.checkDrift(ctx, t, name, 0)
		if err != nil {
			return err
		}
		d = driftOf(name, r.Want, r.Nodes)
		d.Differences, d.Unknown = append(d.Differences, r.Differences...), r.Unknown
	} else if d, err = a.nodesOnly(ctx, t, rec); err != nil {
		return err
	}
	if l, lerr := describe(ctx, t, name); lerr == nil && l != nil && l.Running {
		d.Running = l
	}
	if a.isJSON() {
		err = a.printJSON(d)
	} else {
		err = d.print(a.out)
	}
	failing := slices.DeleteFunc(slices.Clone(d.Differences), func(x plan.Difference) bool { return x.Remedy == plan.RemedyRestore })
	if err != nil || len(failing)+len(d.Unknown) == 0 {
		return err
	}
	found := foundText(len(failing), len(d.Unknown))
	if d.Running != nil {
		return failRun("", "cluster %q has drifted: %s; %s is changing the cluster; watch it with: %s", name, found, d.Running.Type, remedy.Watch(name))
	}
	return failRun("", "cluster %q has drifted: %s; see the remedies above", name, found)
}

// foundText counts what a comparison has found.
func foundText(differences, unknown int) string {
	if unknown == 0 {
		return count(differences, "difference")
	}
	return fmt.Sprintf("%s, %d unknown", count(differences, "difference"), unknown)
}

// checkDrift runs CheckDrift. within limits the time for each part of the cluster; 0 is the workflow's default.
func (a upgradeCommands) checkDrift(ctx context.Context, t client.Client, name string, within time.Duration) (api.DriftReport, error) {
	var r api.DriftReport
	limit := cmp.Or(2*within, planTimeout)
	run, err := t.ExecuteWorkflow(ctx, client.StartWorkflowOptions{
		ID: cluster.DriftID(name) + "-" + uuid.NewString(), TaskQueue: a.cfg.TaskQueue, WorkflowExecutionTimeout: limit,
		TypedSearchAttributes: temporal.NewSearchAttributes(api.AttrCluster.ValueSet(name), api.AttrKind.ValueSet("drift")),
		StaticSummary:         name + ": compare the cluster with its record",
	}, api.TypeCheckDrift, api.CheckDriftInput{Cluster: name, Within: cluster.Duration(within)})
	if err != nil {
		return r, connect.CLI.Fault("start "+api.TypeCheckDrift, err)
	}
	err = outcomeWithin(ctx, limit, run, &r)
	if err != nil && ctx.Err() != nil {
		ending, cancel := context.WithTimeout(context.WithoutCancel(ctx), queryTimeout)
		defer cancel()
		_ = t.CancelWorkflow(ending, run.GetID(), run.GetRunID()) // otherwise it ends by itself
		fmt.Fprintln(a.err, "\nStopped; nothing was changed.")
		return r, interrupted{}
	}
	return r, runFailure(err)
}

// nodesOnly compares the versions and machine configs of nodes, as workers of earlier releases can.
func (a upgradeCommands) nodesOnly(ctx context.Context, t client.Client, rec cluster.Record) (drift, error) {
	name := rec.Ref.Name
	r, err := a.planOnly(ctx, t, rec, api.UpgradeInput{Cluster: name})
	if err != nil && len(r.Nodes) == 0 {
		return drift{}, err
	}
	want := plan.Versions{Talos: rec.Pinned.TalosVersion, Schematic: rec.Pinned.Schematic, Kubernetes: rec.Pinned.KubernetesVersion}
	d := driftOf(name, want, r.Nodes)
	d.NodesOnly = true
	for _, n := range r.Nodes {
		d.Differences = append(d.Differences, plan.NodeDrift(name, n, want)...)
		if n.Problem != "" {
			d.Unknown = append(d.Unknown, "node "+n.Name+": no answer: "+n.Problem)
		}
	}
	return d, nil
}

func driftOf(name string, want plan.Versions, nodes []plan.UpgradeNode) drift {
	d := drift{Cluster: name, Want: want, Nodes: []nodeDrift{}, Differences: []plan.Difference{}}
	for _, n := range nodes {
		row := nodeDrift{UpgradeNode: n, Differs: differsIn(n, want)}
		if len(row.Differs) > 0 {
			d.Drifted++
		}
		d.Nodes = append(d.Nodes, row)
	}
	return d
}

// differsIn names the parts of a node that differ from the record.
func differsIn(n plan.UpgradeNode, want plan.Versions) []string {
	if n.Problem != "" {
		return []string{"no answer: " + n.Problem}
	}
	parts := []struct{ what, have, want string }{
		{"Talos", n.Talos, want.Talos}, {"schematic", n.Schematic, want.Schematic}, {plan.ComponentKubelet, n.Kubelet, want.Kubernetes},
	}
	if n.Role == cluster.RoleControlPlane {
		parts = append(parts, []struct{ what, have, want string }{
			{plan.ComponentAPIServer, n.APIServer, want.Kubernetes},
			{plan.ComponentControllerManager, n.ControllerManager, want.Kubernetes},
			{plan.ComponentScheduler, n.Scheduler, want.Kubernetes},
		}...)
	}
	var out []string
	for _, p := range parts {
		if p.want != "" && p.have != p.want {
			out = append(out, p.what)
		}
	}
	if n.ConfigSHA256 != n.WantSHA256 {
		out = append(out, "config")
	}
	return out
}

func (d drift) print(out io.Writer) error {
	fmt.Fprintf(out, "Recorded versions of cluster %s: %s\n\n", d.Cluster, versionsText(d.Want))
	w := tabwriter.NewWriter(out, 0, 4, 2, ' ', 0)
	fmt.Fprintln(w, "NODE\tTALOS\tSCHEMATIC\tKUBELET\tAPISERVER\tCONTROLLER\tSCHEDULER\tCONFIG\tDIFFERS IN")
	dash := func(s string) string { return cmp.Or(s, "-") }
	for _, n := range d.Nodes {
		config := "-"
		switch {
		case n.Problem != "":
		case n.ConfigSHA256 == n.WantSHA256:
			config = "ok " + short(n.ConfigSHA256)
		default:
			config = "drifted " + short(n.ConfigSHA256)
		}
		fmt.Fprintf(w, "%s\t%s\t%s\t%s\t%s\t%s\t%s\t%s\t%s\n", n.Name, dash(n.Talos), dash(short(cmp.Or(n.Variant, n.Schematic))), dash(n.Kubelet),
			dash(n.APIServer), dash(n.ControllerManager), dash(n.Scheduler), config, dash(printable(strings.Join(n.Differs, ", "))))
	}
	if err := errors.Join(w.Flush(), d.printDifferences(out)); err != nil || d.Running == nil {
		return err
	}
	fmt.Fprintf(out, "\n%s has been running since %s. Nodes that it has not reached yet differ.\n", d.Running.Type,
		d.Running.Started.Local().Format(time.DateTime))
	return nil
}

// printDifferences prints what differs with its remedy, and what is not known.
func (d drift) printDifferences(out io.Writer) error {
	if len(d.Differences) > 0 {
		fmt.Fprintln(out)
		w := tabwriter.NewWriter(out, 0, 4, 2, ' ', 0)
		fmt.Fprintln(w, "WHERE\tDIFFERENCE\tREMEDY")
		for _, x := range d.Differences {
			fmt.Fprintf(w, "%s\t%s\t%s\n", printable(x.Where), printable(x.What), printable(string(plan.CurrentAdvice(x.Remedy))))
		}
		if err := w.Flush(); err != nil {
			return err
		}
	}
	if len(d.Unknown) > 0 {
		fmt.Fprintln(out, "\nUnknown:")
		for _, u := range d.Unknown {
			fmt.Fprintf(out, "  %s\n", printable(u))
		}
	}
	if d.NodesOnly {
		fmt.Fprintln(out, "\nThe workers are of an earlier release, so only versions and machine configs were compared.")
	}
	return nil
}
