// Package plancmd has the command plan. It adds to the preview of a spec what the account, the charts and a worker say, and prints it.
package plancmd

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"text/tabwriter"
	"time"

	"github.com/spf13/cobra"

	"github.com/ichor-project/ichor/internal/base/phrase"
	"github.com/ichor-project/ichor/internal/base/remedy"
	"github.com/ichor-project/ichor/internal/model/catalog"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/cluster/live"
	"github.com/ichor-project/ichor/internal/model/plan"
	"github.com/ichor-project/ichor/internal/model/plan/driftplan"
	"github.com/ichor-project/ichor/internal/model/plan/upgradeplan"
	"github.com/ichor-project/ichor/internal/model/preview"
	"github.com/ichor-project/ichor/internal/secrets/store"
	"github.com/ichor-project/ichor/internal/service/ops"
	"github.com/ichor-project/ichor/internal/service/ops/runs"
	"github.com/ichor-project/ichor/starter/cli"
	"github.com/ichor-project/ichor/starter/machinecmd"
	"github.com/ichor-project/ichor/starter/show"
)

// Plan is what `ichor plan` prints.
type Plan struct {
	Cluster string `json:"cluster"`
	Digest  string `json:"digest"`
	// PlanDigest is the same as long as the spec would do the same to the same cluster.
	PlanDigest string    `json:"planDigest"`
	Create     []planned `json:"create,omitempty"`
	// Exists is the phase of a cluster of this name that is recorded.
	Exists cluster.Phase `json:"exists,omitempty"`
	// Differences are the fields in which the recorded spec differs.
	Differences []string `json:"differences,omitempty"`
	// Unchangeable are those that no upgrade can change, with the reasons.
	Unchangeable []string `json:"unchangeable,omitempty"`
	// Preview has the same differences by field, with what each of them does to a ready cluster.
	preview.Preview
	// Removed are objects that only former manifests have. ichor apply --prune deletes them.
	Removed []string `json:"removed,omitempty"`
	// Addons are the objects that a change of the addons of a ready cluster creates, changes and deletes.
	Addons []live.ObjectChange `json:"addons,omitempty"`
	// Rendered are the addons of which these come from their charts alone, not from a dry run against the cluster.
	Rendered []string `json:"rendered,omitempty"`
	// Objects are those that changed manifests of a ready cluster create and change.
	Objects []live.ObjectChange `json:"objects,omitempty"`
	// Drift is how a ready cluster differs from its record. Unknown says what could not be compared or checked, and why.
	Drift   []driftplan.Difference `json:"drift,omitempty"`
	Unknown []string               `json:"unknown,omitempty"`
	// Stages name the nodes that are changed, and Problems are the reasons for which a worker refuses the change. Only ichor plan has them.
	Stages   []upgradeplan.StagePlan `json:"stages,omitempty"`
	Problems []plan.Refusal          `json:"problems,omitempty"`
	// InPlace is upgradeplan.UpgradePlan.InPlace of a worker.
	InPlace []string `json:"inPlace,omitempty"`
	// Running is the operation that changes the cluster now.
	Running *runs.Lifecycle `json:"running,omitempty"`
	// Supersedes is the id of that run if apply cancels it.
	Supersedes string `json:"supersedes,omitempty"`
	// OnlyLabels says that apply records the labels and starts no operation.
	OnlyLabels bool   `json:"onlyLabels,omitempty"`
	Verdict    string `json:"verdict"`
	SpecReview

	Wanted cluster.Cluster `json:"-"`
	// Unread is why the size of a group is not known although Temporal was reached. Changes may lack its deletions.
	Unread error `json:"-"`
	// refused is the error with which apply would end for Problems.
	refused error
	// failing counts the Warnings of objects that the API server will refuse.
	failing int
	// byWorker says that a worker has planned the change, so that InPlace is known.
	byWorker bool
}

// NewPlan returns the command plan.
func NewPlan(a *cli.App) *cobra.Command {
	c := &cobra.Command{
		Use:   "plan -f FILE",
		Short: "Show what a spec would create or change",
		Long: `plan shows what ichor apply would do, without locking the cluster. For a new cluster it
lists the resources and checks the account's quotas, flavors, images and credentials, or the
machines of its pool. For an existing cluster it lists the changes, their effects, drift and
pre-flight results. Pass the strategy flags that you will pass to ichor apply.

Exit codes: 3 if the cloud account fails a check or an immutable field changed; 4 if
pre-flight checks fail, or a dry run shows that a manifest or an addon would fail. Drift
does not affect the exit code.

The changes cover spec fields, machine configs and Kubernetes objects. Anything that could
not be checked, for example without a worker, is listed as unknown. For the pre-flight
checks, the spec's documents are written to the store, where they have no effect. Values of
Kubernetes objects are hidden, except images, replicas and resources.

The effects, with their names in JSON:

  now            applies at once; with withNodes, when the nodes change
  new-machines   affects only machines created from now on
  config         changes the machine config or Kubernetes version of running nodes
  reboot         drains and reboots nodes
  replace        replaces machines; each new one is ready before the old one is drained,
                 except on a pool without a free machine, which reinstalls nodes in place
  create, delete creates machines, or drains and deletes them
  none           the field is only used at creation
  refused        the field cannot be changed

For a folder, plan checks all files as ichor validate does, and then groups clusters with
equal changes. The exit code is the lowest of the clusters' codes other than 0. JSON has
groups (clusters, summary, changes) and plans: each cluster's plan with file, exitCode and error.

-o markdown prints a pull request comment of at most 60,000 bytes.

JSON: changes (field, from, to, effect, machines, note), configs (group, reboots, replaces,
changes), removes (deletions for which a Git source needs an approval), objects, addons,
rendered (addons without a dry run), removed (what --prune deletes), stages, inPlace (groups
whose nodes are reinstalled in place), drift, problems, warnings, unknown, lacks, notAsked,
running, supersedes (the run that apply cancels), onlyLabels (apply starts no operation) and
planDigest.`,
		Args: cobra.NoArgs,
	}
	file := cli.FileOrFolderFlag(c)
	offline := c.Flags().Bool("offline", false, "do not contact Temporal, the cloud or nodes")
	var flags StrategyFlags
	flags.AddStrategyFlags(c)
	c.RunE = func(cmd *cobra.Command, _ []string) error {
		ctx := cmd.Context()
		via := Via{offline: *offline}
		if a.StrategyWords = TypedStrategy(cmd); cli.IsFolder(*file) {
			return planFolder(ctx, a, *file, &flags, via)
		}
		l, err := a.LoadSpec(ctx, *file)
		if err != nil {
			return err
		}
		strategy, err := flags.Strategy(a, l.Cluster.Spec, a.Store.RecordReader(ctx, l.Cluster.Metadata.Name))
		if err != nil {
			return err
		}
		a.SpecFile, a.IsStrategy = *file, false
		answer, err := PlanSpec(ctx, a, l, via)
		if err != nil {
			return err
		}
		if answer.Exists == cluster.PhaseReady && answer.Refusal() == nil {
			a.Store.TellOwner(ctx, answer.Cluster, ops.AfterChange)
			if err := answer.askWorker(ctx, a, l, strategy, via); err != nil {
				return err
			}
		}
		return cmp.Or(printPlanAnswer(a, answer), MissingError(answer.Lacks), answer.Refusal())
	}
	return c
}

func printPlanAnswer(a *cli.App, answer Plan) error {
	switch a.Config.Output {
	case cli.OutputJSON:
		return a.PrintJSON(answer)
	case cli.OutputMarkdown:
		return answer.printMarkdown(a.Out)
	default:
		return answer.print(a.Out)
	}
}

// PlanSpec returns what a spec would create or change.
func PlanSpec(ctx context.Context, a *cli.App, l cli.Loaded, via Via) (Plan, error) {
	p := Plan{Cluster: l.Cluster.Metadata.Name}
	rec, recorded, err := a.Store.Recorded(ctx, p.Cluster)
	if err == nil {
		err = cmp.Or(runs.RefuseReleased(rec), plan.NeedsImport(p.Cluster, l.Cluster.Spec, rec))
	}
	if err != nil {
		return p, err
	}
	p.SpecReview = ReviewSpec(l, rec, catalog.TestedTalos())
	advice, changes := "", rec.Phase == cluster.PhaseReady
	var st *store.Store
	if recorded {
		if st, err = a.Store.OpenStore(ctx); err != nil {
			return p, err
		}
		defer func() { _ = st.Close() }() // nothing is buffered
		l.ReuseRecorded(ctx, rec, st)
		if rec.TakesCorrection() {
			c := l.WithDigests()
			changes = !Holds(rec, c, c.Digest())
		}
		if changes {
			p.Removed = removedObjects(ctx, rec, l, st)
			if p.Objects, err = manifestObjects(ctx, rec, l, st); err != nil {
				p.Unknown = append(p.Unknown, "the objects of changed manifests: "+err.Error())
			}
			if err := p.renderAddons(ctx, a.Store.SpecReader(nil), rec, l); err != nil {
				return p, err
			}
		}
		advice, p.Unchangeable = ChangeAdvice(rec, l.Cluster.Spec, a.SpecFile, a.StrategyWords...)
	}
	p.Wanted = l.WithDigests()
	p.Digest = p.Wanted.Digest()
	p.decide(p.Wanted, rec, recorded, advice)
	planLabels(ctx, a, via, rec, &p)
	switch {
	case p.OnlyLabels:
	case len(p.Create) > 0:
		p.planMirror(ctx, a)
		p.askAccount(ctx, a, l, via)
	case changes:
		if err := p.compare(ctx, a, st, rec, l, via); err != nil {
			return p, err
		}
	}
	if p.Refusal() != nil {
		p.Supersedes = ""
		if len(p.Unchangeable) == 0 { // otherwise the advice says what to revert
			p.Verdict = "apply would refuse this spec"
		}
	}
	addLabelChanges(rec, &p)
	p.PlanDigest = p.contentDigest(rec)
	return p, nil
}

// decide compares with what is recorded; advice is how the cluster comes to another spec.
func (p *Plan) decide(c cluster.Cluster, rec cluster.Record, recorded bool, advice string) {
	if recorded && rec.Phase != cluster.PhaseDeleted {
		p.Exists = rec.Phase
		if !Holds(rec, c, p.Digest) {
			p.Differences = Differences(rec.Spec, c.Spec)
		}
	}
	same := p.Exists != "" && Holds(rec, c, p.Digest)
	switch {
	case p.Exists == "":
		p.Create = createdBy(c)
		p.Verdict = fmt.Sprintf("apply creates the cluster with %d machines", c.Spec.Machines())
	case !same:
		p.Verdict = "the cluster exists with another spec: " + advice
	case p.Exists == cluster.PhaseReady:
		p.Verdict = "no changes: the cluster exists and its spec is the same"
	case p.Exists == cluster.PhaseDeleting:
		p.Verdict = "apply refuses: the deletion of the cluster has not finished; run " + string(remedy.FinishDeletion(p.Cluster))
	default:
		p.Create = createdBy(c)
		p.Verdict = "apply continues an earlier run that did not finish"
	}
}

// Holds reports whether a record has the whole spec of a cluster.
func Holds(rec cluster.Record, c cluster.Cluster, digest string) bool {
	return rec.SpecDigest == digest && plan.SameSpec(rec.Spec, c.Spec)
}

func (p Plan) print(out io.Writer) error {
	if err := p.PrintContent(out); err != nil {
		return err
	}
	fmt.Fprintf(out, "\n%s\n", phrase.Sentence(p.Verdict))
	return nil
}

// PrintContent prints everything but the verdict. What is added here belongs in printMarkdown, too.
func (p Plan) PrintContent(out io.Writer) error {
	p.printHead(out)
	printFieldChanges(out, p.Changes)
	if err := cmp.Or(p.printUnready(out), printConfigs(out, p.Configs, p.Wanted.Spec.Updates), printLacks(out, p.Lacks)); err != nil {
		return err
	}
	printStageNodes(out, p.Stages)
	printObjectChanges(out, "Objects of manifests", p.Objects)
	printObjectChanges(out, p.addonsTitle(), p.Addons)
	printNeeds(out, p)
	printRemoved(out, p.Removed)
	printDrift(out, p.Drift)
	show.PrintRefusals(out, "Problems", p.Problems)
	show.PrintRefusals(out, "Warnings", p.Warnings)
	p.printUnknown(out)
	return nil
}

// printHead names the cluster and the spec.
func (p Plan) printHead(out io.Writer) {
	s := p.Wanted.Spec
	fmt.Fprintf(out, "Cluster %s on %s: Talos %s (config contract %s), Kubernetes %s\n",
		p.Cluster, machinecmd.PlaceOf(s.Cloud), s.Talos.Version, s.Talos.Contract, s.Kubernetes.Version)
	onFailure := ""
	if len(p.Create) > 0 { // a change is never rolled back
		onFailure = ", on failure: " + s.OnFailure
	}
	fmt.Fprintf(out, "Spec digest %s%s\n", p.Digest[:12], onFailure)
}

// printUnready lists what is created of a cluster that is not ready, and how its record differs.
func (p Plan) printUnready(out io.Writer) error {
	if len(p.Create) > 0 {
		fmt.Fprintln(out)
		w := tabwriter.NewWriter(out, 0, 4, 2, ' ', 0)
		fmt.Fprintln(w, "COUNT\tKIND\tNAME\tZONE\tDETAIL")
		for _, r := range p.Create {
			fmt.Fprintf(w, "%d\t%s\t%s\t%s\t%s\n", r.Count, r.Kind, r.Name, r.Zone, r.Detail)
		}
		if err := w.Flush(); err != nil {
			return err
		}
	}
	if len(p.Changes) == 0 && p.Exists != cluster.PhaseReady {
		for _, d := range p.Differences {
			fmt.Fprintf(out, "  differs: %s\n", d)
		}
	}
	return nil
}

// notAskedText says what was not asked, and why; it is empty if all was.
func (p Plan) notAskedText() string {
	switch {
	case p.NotAsked == "":
		return ""
	case p.Exists == cluster.PhaseReady:
		return "The numbers of machines are not known: " + p.NotAsked
	case p.Wanted.Spec.Cloud.HasPool():
		return "The machines were not checked: " + p.NotAsked
	}
	return "The account was not checked: " + p.NotAsked
}

// printUnknown says what was not asked, and which operation may still change the plan.
func (p Plan) printUnknown(out io.Writer) {
	if text := p.notAskedText(); text != "" {
		fmt.Fprintf(out, "\n%s\n", phrase.Printable(text))
	}
	if len(p.Unknown) > 0 {
		fmt.Fprintln(out, "\nUnknown:")
	}
	for _, u := range p.Unknown {
		fmt.Fprintf(out, "  %s\n", phrase.Printable(u))
	}
	p.printRunning(out)
}

// printRunning says which operation runs. The plan is of the record as it is, which that operation may change.
func (p Plan) printRunning(out io.Writer) {
	if p.Running == nil {
		return
	}
	next := "Other changes must wait for it, and the plan may differ afterwards."
	if p.Supersedes != "" {
		next = "It has another spec and is blocked or waiting: apply cancels it (run " + p.Supersedes + ") and then starts."
	}
	fmt.Fprintf(out, "\n%s has been running since %s. %s\n", p.Running.Type, p.Running.Started.Local().Format(time.DateTime), next)
}
