package starter

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"text/tabwriter"
	"time"

	"github.com/spf13/cobra"
	enumspb "go.temporal.io/api/enums/v1"
	"go.temporal.io/api/serviceerror"
	"go.temporal.io/sdk/client"

	"github.com/ichor-project/ichor/internal/cluster"
	"github.com/ichor-project/ichor/internal/fault"
	"github.com/ichor-project/ichor/internal/plan"
	"github.com/ichor-project/ichor/internal/remedy"
	"github.com/ichor-project/ichor/workflows/api"
)

// state is the answer of `ichor status`: the record in the store and, if Temporal answers, the running operations.
type state struct {
	Cluster    cluster.Ref   `json:"cluster"`
	Phase      cluster.Phase `json:"phase"`
	Cloud      cluster.Cloud `json:"cloud"`
	Talos      string        `json:"talos,omitempty"`
	Contract   string        `json:"contract,omitempty"`
	Kubernetes string        `json:"kubernetes,omitempty"`
	Image      string        `json:"image,omitempty"`
	Endpoint   string        `json:"endpoint,omitempty"`
	SpecDigest string        `json:"specDigest,omitempty"`
	Created    time.Time     `json:"created,omitzero"`
	Updated    time.Time     `json:"updated,omitzero"`
	Failure    string        `json:"failure,omitempty"`
	Lifecycle  *lifecycle    `json:"lifecycle,omitempty"`
	Progress   *api.Progress `json:"progress,omitempty"`
	// Health is ok, problem or unknown.
	Health string            `json:"health,omitempty"`
	Labels map[string]string `json:"labels,omitempty"`
	// Owner is the source that follows the cluster.
	Owner *owner `json:"owner,omitempty"`
	// Ahead are the versions of an unfinished upgrade that new control planes get, AheadSince a time before which none had them.
	Ahead      cluster.Components `json:"ahead,omitzero"`
	AheadSince time.Time          `json:"aheadSince,omitzero"`
	clusterHolds
	// Doing is what the running operation and the node groups do now.
	Doing []work `json:"doing,omitempty"`
	// NodeWork is the work on nodes that has outlived its operation.
	NodeWork []nodeWork `json:"nodeWork,omitempty"`
	// Upgrade is the status of a running upgrade, LastUpgrade the report of the last one.
	Upgrade     *api.UpgradeStatus `json:"upgrade,omitempty"`
	LastUpgrade string             `json:"lastUpgrade,omitempty"`
	Groups      []api.GroupStatus  `json:"groups,omitempty"`
	// Backup is the state of backups; nil if that is not known.
	Backup *backupState `json:"backup,omitempty"`
	// ControlPlanes are addresses of the machine API, from the record.
	ControlPlanes []cluster.NodeAddress `json:"controlPlanes,omitempty"`
	// Survivors are the worker nodes that are protected since a restore.
	Survivors []string `json:"survivors,omitempty"`
	// Problems are the problems with their remedies.
	Problems []problem `json:"troubles,omitempty"`
	// Refused has the refused signals of workflows other than the last run and the groups.
	Refused []refusals `json:"refused,omitempty"`
	// Workers is why no operation continues; empty while a worker runs.
	Workers string `json:"workers,omitempty"`
	// Unknown lists what could not be read, with the reasons.
	Unknown []string `json:"unknown,omitempty"`

	// cli has the settings for advised commands of temporal.
	cli remedy.Temporal
	// lost are the node groups of the record that Temporal does not have.
	lost []string
	// record is the cluster's. unlocked says that Temporal has answered, and no operation runs.
	record   cluster.Record
	unlocked bool
	// listed says that the group of the control planes has the cloud's list of its machines; only set while it has no member.
	listed bool
	// unasked says that the groups could not be asked, for lack of Temporal or of a worker.
	unasked bool
	// brief says that a run which has ended is not queried: a worker would have to replay it.
	brief bool
	// cutOff are the problems of querySteps.
	cutOff []problem
	// unmet is what the last run has left, if that was an apply.
	unmet []problem
	// misplaced are the cluster's runs that wait on a task queue without a worker for them.
	misplaced strandedRuns
}

func newStatus(a *app) *cobra.Command {
	c := &cobra.Command{
		Use:   "status NAME",
		Short: "Show a cluster's problems, operation and nodes",
		Long: `status shows a cluster's problems with their remedies, its running operation and its nodes.
If Temporal is unreachable, it shows the last recorded state and lists what is unknown.

Scripts should check the JSON field "health" (ok, problem or unknown), because "phase" is
only the last recorded phase.

--drift compares machines, network, versions, machine configs, labels, taints, manifests and
Secrets with the record. It exits with 1 if something differs or is unreachable. Drift in
Secrets, manifests and addons does not affect the exit code.

Workers read the nodes every --node-interval (a setting of ichor-worker), and each group
shows the age of its last read. Nodes are unknown if they cannot be read, or if the last
read is older than --reconcile-interval plus five node intervals (20 minutes by default).
Stopped or missing machines are detected within --reconcile-interval, or about a minute
after their node becomes NotReady.

JSON: troubles (what, do), owner (the source; its fleet is the cluster's entry in ichor fleet
show), groups (read is the time of the last read, silent is set while nodes are unreachable),
and doing (what, node, group, since, until, waits, seen, retried, do).
pause and soak are set while they hold up changes, and nodeWork
while a node is still being changed by an operation that has ended. With kine, the group cp
has database: address, fault (unreachable, refused or unusable), error, wentBack and
notServing (control planes whose API server does not work).

JSON with --drift: cluster, want, nodes (each with differs), drifted, differences (where,
what, remedy, correctable), unknown and running.`,
		Args: cobra.ExactArgs(1),
	}
	drift := c.Flags().Bool("drift", false, "compare the cluster with what Ichor last applied")
	c.RunE = func(cmd *cobra.Command, args []string) error {
		if *drift {
			return upgradeCommands{a}.drift(cmd.Context(), args[0])
		}
		return a.printState(cmd.Context(), args[0])
	}
	return c
}

func (a *app) printState(ctx context.Context, name string) error {
	s, err := a.state(ctx, name)
	if err != nil {
		return err
	}
	if a.isJSON() {
		return a.printJSON(s)
	}
	return s.print(a.out, time.Now())
}

func (a *app) state(ctx context.Context, name string) (state, error) {
	st, err := a.store.openStore(ctx)
	if err != nil {
		return state{}, err
	}
	defer func() { _ = st.Close() }() // nothing is buffered
	rec, missing := record(ctx, st, name)
	if missing != nil && !fault.Is(missing, fault.NotFound) {
		return state{}, missing
	}
	s := stateOf(name, rec)
	s.cli = a.cfg.temporalCLI()
	s.Owner, err = ownerOf(ctx, st, rec)
	if err = cmp.Or(err, s.Owner.readTurn(ctx, st, name)); err != nil {
		s.Unknown = append(s.Unknown, "its source: "+err.Error())
	}
	s.readBackups(ctx, a, st, rec)
	t, err := a.temporal.dial(ctx)
	if err != nil {
		if missing != nil {
			return s, missing
		}
		s.Unknown, s.unasked = append(s.Unknown, err.Error()), true
		s.conclude(time.Now())
		return s, nil
	}
	defer t.Close()
	s.query(ctx, a, t, st, a.queue.foreignRuns(ctx, t, idsOf(name)))
	if s.Workers == "" {
		s.addRefused(ctx, t)
	}
	if l := s.Lifecycle; l != nil {
		if l.Type == api.TypeApplyCluster {
			l.Origin = a.temporal.originOf(ctx, t, name, l.RunID)
		}
		if l.Type == api.TypeApplyCluster && l.Status == completed {
			if s.unmet, err = unmetProblems(ctx, t, name, l.RunID); err != nil {
				s.Unknown = append(s.Unknown, err.Error())
			}
		}
		if l.runsAs() == api.TypeRollingUpgrade && !l.Running && !l.ChangedNothing {
			s.LastUpgrade = lastUpgrade(ctx, t, name, l.RunID)
		}
	}
	s.queryWork(ctx, t, a.temporal.payloads)
	s.queryBackups(ctx, t)
	s.Survivors = s.survivors()
	s.conclude(time.Now())
	if missing != nil && (s.Lifecycle == nil || !s.Lifecycle.Running) && len(s.misplaced) == 0 {
		return s, missing
	}
	return s, nil
}

// stateOf returns what the record says.
func stateOf(name string, rec cluster.Record) state {
	return state{
		Cluster: cluster.Ref{Name: name, UID: rec.Ref.UID}, Phase: rec.Phase, Cloud: rec.Spec.Cloud, Talos: rec.Pinned.TalosVersion,
		Contract: rec.Pinned.Contract, Kubernetes: rec.Pinned.KubernetesVersion, Image: rec.Pinned.Image, Endpoint: rec.Endpoint,
		SpecDigest: rec.SpecDigest, Created: rec.CreatedAt, Updated: rec.UpdatedAt, Failure: rec.Failure, ControlPlanes: rec.ControlPlanes,
		Labels: rec.Labels, Ahead: rec.Ahead, AheadSince: rec.AheadSince, record: rec, clusterHolds: holdsOf(rec, time.Now()),
	}
}

// groupOf queries a running group. The query is rejected by runs that have ended, and repeated after one that
// has continued as new.
func groupOf(ctx context.Context, t client.Client, id string) (api.GroupStatus, error) {
	var g api.GroupStatus
	ctx, cancel := context.WithTimeout(ctx, queryTimeout)
	defer cancel()
	for {
		r, err := t.QueryWorkflowWithOptions(ctx, &client.QueryWorkflowWithOptionsRequest{
			WorkflowID: id, QueryType: api.QueryGroup, QueryRejectCondition: enumspb.QUERY_REJECT_CONDITION_NOT_OPEN,
		})
		switch {
		case err != nil:
			return g, err
		case r.QueryRejected == nil:
			return g, r.QueryResult.Get(&g)
		case r.QueryRejected.GetStatus() != enumspb.WORKFLOW_EXECUTION_STATUS_CONTINUED_AS_NEW:
			return g, serviceerror.NewNotFound("the group has ended")
		case !sleep(ctx, retryAfter):
			return g, ctx.Err()
		}
	}
}

// nodes returns the members of all groups or, without groups, the nodes in the progress of the last run. Once that has ended,
// it does not know whether they are ready.
func (s state) nodes(now time.Time) []api.MemberStatus {
	var out []api.MemberStatus
	for _, g := range s.Groups {
		out = append(out, memberRows(asKnown(g, now))...)
	}
	if len(out) == 0 && s.Progress != nil {
		out = displayPhases(s.Progress.Nodes)
		for i := range out {
			if out[i].Phase == api.MemberReady && s.unlocked {
				out[i].Phase, out[i].Since = phaseUnknown, time.Time{}
			}
		}
	}
	return out
}

// printNotes prints what the last run has left, and what else is good to know.
func (s state) printNotes(out io.Writer) {
	if p := s.Progress; p != nil {
		if len(p.Remaining) > 0 {
			fmt.Fprintf(out, "\nResources that the failed run left (remove them with: %s):\n", remedy.FinishDeletion(s.Cluster.Name))
			for _, r := range p.Remaining {
				fmt.Fprintf(out, "  %s\n", printable(r))
			}
		}
		for _, n := range p.Notes {
			fmt.Fprintf(out, "\nNote: %s\n", printable(n))
		}
	}
	printWentBack(out, controlPlanesIn(s.Groups))
	if len(s.Survivors) > 0 {
		fmt.Fprintf(out, "\nNote: %s\n", printable(plan.SurvivorsAdvice(s.Cluster.Name, s.Survivors)))
	}
	if note := s.Owner.turn().note; note != "" {
		fmt.Fprintf(out, "\nNote: %s\n", printable(note))
	}
	if s.Soak != nil && s.Upgrade == nil {
		fmt.Fprintf(out, "\nNote: %s\n", printable(s.soakText()))
	}
	if l := s.Lifecycle; l != nil && l.ChangedNothing {
		fmt.Fprintf(out, "\nNote: the last run has changed nothing: %s\n", printable(l.Failure))
	}
}

func (s state) print(out io.Writer, now time.Time) error {
	printProblems(out, s.problems(now))
	if err := s.printRecord(out, now); err != nil {
		return err
	}
	printWork(out, s.Doing, now)
	for _, g := range s.Groups {
		text := fmt.Sprintf("Group %s: %s", g.Group, countMembers(asKnown(g, now)).describe(g.Target))
		if g.Max > 0 {
			text += fmt.Sprintf(" (min %d, max %d)", g.Min, g.Max)
		}
		text += readAgo(g, now)
		if n := len(g.Unknown); n > 0 {
			text += fmt.Sprintf("; %s with its tags that it did not create", count(n, "machine"))
		}
		fmt.Fprintf(out, "\n%s", printable(text))
	}
	if len(s.Groups) > 0 {
		fmt.Fprintln(out)
	}
	printNodes(out, api.Progress{Nodes: s.nodes(now)}, now)
	if s.Upgrade != nil {
		if err := printUpgrade(out, *s.Upgrade, now); err != nil {
			return err
		}
	}
	s.printNotes(out)
	for _, g := range s.Groups {
		printRefused(out, "group "+g.Group+": ", g.Refused)
	}
	for _, r := range s.Refused {
		printRefused(out, r.Workflow+": ", r.Signals)
	}
	if len(s.Unknown) > 0 {
		fmt.Fprintln(out, "\nUnknown:")
	}
	for _, u := range s.Unknown {
		fmt.Fprintf(out, "  %s\n", printable(u))
	}
	return nil
}

// printRecord prints the record of a cluster and its last runs.
func (s state) printRecord(out io.Writer, now time.Time) error {
	w := tabwriter.NewWriter(out, 0, 4, 2, ' ', 0)
	row := func(key, format string, args ...any) {
		fmt.Fprintf(w, "%s\t%s\n", key, printable(fmt.Sprintf(format, args...)))
	}
	if s.Cluster.UID == "" {
		row("Cluster", "%s", s.Cluster.Name)
		row("Phase", "not recorded yet")
	} else {
		row("Cluster", "%s (uid %s)", s.Cluster.Name, s.Cluster.UID)
		phase := s.phaseText(now)
		if s.Upgrade != nil {
			phase += ", " + string(cluster.PhaseUpgrading)
		}
		row("Phase", "%s", phase)
	}
	if len(s.Labels) > 0 {
		row("Labels", "%s", labelsText(s.Labels))
	}
	if s.Owner != nil {
		row("Source", "%s", s.Owner)
	}
	if s.Cloud.Provider != "" {
		row("Cloud", "%s", placeOf(s.Cloud))
	}
	if s.Talos != "" {
		row("Versions", "Talos %s (config contract %s), Kubernetes %s", s.Talos, s.Contract, s.Kubernetes)
	}
	if a := s.Ahead; a != (cluster.Components{}) {
		since := ""
		if !s.AheadSince.IsZero() {
			since = ", since " + s.AheadSince.Local().Format(time.DateTime)
		}
		row("Ahead", "new control planes get API server %s, controller manager %s, scheduler %s%s",
			cmp.Or(a.APIServer, s.Kubernetes), cmp.Or(a.ControllerManager, s.Kubernetes), cmp.Or(a.Scheduler, s.Kubernetes), since)
	}
	if s.Endpoint != "" {
		row("Endpoint", "%s", s.Endpoint)
	}
	if !s.Created.IsZero() {
		row("Created", "%s, record of %s", s.Created.Local().Format(time.DateTime), s.Updated.Local().Format(time.DateTime))
	}
	if s.Lifecycle != nil {
		row("Last run", "%s, %s, since %s (run %s)", s.Lifecycle.Type, s.Lifecycle.Status, s.Lifecycle.Started.Local().Format(time.DateTime), s.Lifecycle.RunID)
	}
	if s.Lifecycle != nil && s.Lifecycle.Origin != nil {
		row("Spec", "%s", originText(*s.Lifecycle.Origin))
	}
	if s.Backup != nil {
		row("Last backup", "%s", s.Backup)
	}
	if s.LastUpgrade != "" {
		row("Last upgrade", "%s", printable(s.LastUpgrade))
	}
	if len(s.nodes(now)) == 0 && s.Phase != cluster.PhaseDeleted {
		for _, n := range s.ControlPlanes {
			row("Control plane", "%s, machine API at %s", n.Name, n.Address)
		}
	}
	return w.Flush()
}
