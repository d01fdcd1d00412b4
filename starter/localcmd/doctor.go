package localcmd

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"slices"
	"strings"
	"text/tabwriter"
	"time"

	"github.com/spf13/cobra"
	enumspb "go.temporal.io/api/enums/v1"
	"go.temporal.io/api/workflowservice/v1"
	"go.temporal.io/sdk/client"

	"github.com/ichor-project/ichor/internal/base/build"
	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/base/phrase"
	"github.com/ichor-project/ichor/internal/base/remedy"
	"github.com/ichor-project/ichor/internal/model/catalog"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/process/connect"
	"github.com/ichor-project/ichor/internal/process/installation"
	"github.com/ichor-project/ichor/internal/process/owner"
	"github.com/ichor-project/ichor/internal/secrets/store"
	"github.com/ichor-project/ichor/internal/service/ops/report"
	"github.com/ichor-project/ichor/internal/service/ops/runs"
	"github.com/ichor-project/ichor/starter/cli"
	"github.com/ichor-project/ichor/starter/plancmd"
	"github.com/ichor-project/ichor/workflows/api"
)

// finding is the result of one check of ichor doctor.
type finding struct {
	Name string `json:"name"`
	// State is ok, warning, problem, or unknown if an earlier check failed.
	State string `json:"state"`
	// Detail is the result, Remedy says how to correct a problem.
	Detail string        `json:"detail,omitempty"`
	Remedy remedy.Remedy `json:"remedy,omitempty"`
}

// clockLimit is how far clocks may differ: certificates are valid from a minute before
// they are made.
const clockLimit = 30 * time.Second

// NewDoctor returns the command doctor.
func NewDoctor(a *cli.App) *cobra.Command {
	c := &cobra.Command{
		Use:   "doctor [-f FILE]",
		Short: "Check Temporal, workers, store, credentials and clocks",
		Long: `doctor checks Temporal, Ichor workers, the store, clocks and every cluster's cloud
credentials or pool, and its database with kine. With -f it also checks the cloud account or
the machines against the spec, and shows the same warnings as ichor plan does for a new
cluster. It tests a write to the store, and names damaged objects.

If it finds problems, it prints remedies and exits with 1. Warnings do not affect the exit code.

JSON: a list of name, state (ok, warning, problem or unknown), detail and remedy.`,
		Args: cobra.NoArgs,
	}
	file := cli.FileFlag(c)
	c.RunE = func(cmd *cobra.Command, _ []string) error {
		e := doctor{app: a}
		var l *cli.Loaded
		if *file != "" {
			found, err := a.LoadSpec(cmd.Context(), *file)
			if err != nil {
				return err
			}
			l = &found
		}
		e.all(cmd.Context(), l)
		if a.IsJSON() {
			if err := a.PrintJSON(e.findings); err != nil {
				return err
			}
		} else if err := printFindings(a.Out, e.findings); err != nil {
			return err
		}
		return e.verdict()
	}
	return c
}

// doctor collects findings; later ones build on earlier ones.
type doctor struct {
	app      *cli.App
	findings []finding
}

func (e *doctor) ok(name, format string, args ...any) {
	e.findings = append(e.findings, finding{Name: name, State: report.StateOK, Detail: fmt.Sprintf(format, args...)})
}

func (e *doctor) problem(name, detail string, do remedy.Remedy) {
	e.findings = append(e.findings, finding{Name: name, State: report.StateProblem, Detail: detail, Remedy: do})
}

func (e *doctor) unknown(name, why string) {
	e.findings = append(e.findings, finding{Name: name, State: report.StateUnknown, Detail: why})
}

func (e *doctor) verdict() error {
	n := 0
	for _, f := range e.findings {
		if f.State == report.StateProblem {
			n++
		}
	}
	if n == 0 {
		return nil
	}
	return &report.RunError{Message: phrase.Count(n, "problem")}
}

func (e *doctor) all(ctx context.Context, l *cli.Loaded) {
	st := e.store(ctx)
	if st != nil {
		defer func() { _ = st.Close() }() // nothing is buffered
	}
	if e.app.Config.Local.TrustsAll() {
		e.findings = append(e.findings, finding{
			Name: "accounts", State: report.StateWarning, Detail: cli.TrustedAccounts,
			Remedy: "to end that, run: " + remedy.ForgetVariables(owner.TrustVariable),
		})
	}
	if l != nil {
		e.spec(ctx, st, *l)
	}
	t, err := e.app.Temporal.Dial(ctx)
	if err != nil {
		do := remedy.SetAddress()
		if e.app.Config.Local != nil {
			do = remedy.Up()
		}
		e.problem("Temporal", err.Error(), do)
		for _, name := range []string{"namespace", "search attributes", "worker", "cloud credentials", "clocks"} {
			e.unknown(name, "Temporal does not answer")
		}
		return
	}
	defer t.Close()
	e.temporal(ctx, t, st)
	for _, s := range e.app.Queue.MisplacedRuns(ctx, t, []string{"cluster/", "image/", cluster.GitSourceID("")}) {
		p := s.Problem()
		e.problem("task queue", p.What, p.Do)
	}
	e.unmanaged(ctx, t, st)
	if !e.worker(ctx, t, st) {
		e.unknown("cloud credentials", "not checked: no worker answered")
		e.unknown("clocks", "not checked: no worker answered")
		return
	}
	if !e.clocks(ctx, t) {
		e.unknown("cloud credentials", "not checked: no worker answered")
		return
	}
	e.accounts(ctx, t, st, l)
	e.databases(ctx, t, st, l)
	e.lockOuts(ctx, t, st)
}

func (e *doctor) store(ctx context.Context) *store.Store {
	st, err := e.app.Store.OpenStore(ctx)
	if err != nil {
		e.problem("store", err.Error(), remedy.UseWorkersStore())
		return nil
	}
	e.ok("store", "%s opens with its key", st.Location())
	e.storeHealth(ctx, st)
	e.loss(ctx, st)
	return st
}

// temporal checks the server and the namespace.
func (e *doctor) temporal(ctx context.Context, t client.Client, st *store.Store) {
	ctx, cancel := context.WithTimeout(ctx, cli.DialTimeout)
	defer cancel()
	info, err := t.WorkflowService().GetSystemInfo(ctx, &workflowservice.GetSystemInfoRequest{})
	if err != nil {
		e.problem("Temporal", connect.CLI.Fault("ask the server", err).Error(), remedy.SetAddress())
	} else {
		e.ok("Temporal", "answers, server %s", cmp.Or(info.GetServerVersion(), "of unknown version"))
	}
	namespace := e.app.Temporal.Namespace
	if _, err := t.ListWorkflow(ctx, &workflowservice.ListWorkflowExecutionsRequest{PageSize: 1}); err != nil {
		f := connect.CLI.Fault("list workflows", err)
		at := e.app.Config.TemporalCLI()
		at.Namespace = namespace
		do := "use another with --namespace NAME, or create it: " + remedy.CreateNamespace(at)
		if fault.Is(f, fault.Unauthorized) {
			do = remedy.Remedy("give these credentials permission to read and to start workflows in the namespace " + namespace)
		}
		e.problem("namespace", f.Error(), do)
		e.unknown("search attributes", "the namespace cannot be read")
		return
	}
	e.ok("namespace", "its workflows can be listed")
	if _, err := t.ListWorkflow(ctx, &workflowservice.ListWorkflowExecutionsRequest{
		PageSize: 1, Query: fmt.Sprintf("%s = 'x' AND %s = 'x' AND %s = 'x' AND %s = 'x'",
			api.AttrKind.GetName(), api.AttrCluster.GetName(), api.AttrPhase.GetName(), api.AttrCloud.GetName()),
	}); err != nil {
		e.problem("search attributes", connect.CLI.Fault("search workflows", err).Error(), "start a worker, which adds them: "+e.startWorker(st))
		return
	}
	e.ok("search attributes", "exist")
}

// worker checks the workers, and reports whether one runs.
func (e *doctor) worker(ctx context.Context, t client.Client, st *store.Store) bool {
	if why := runs.NoWorkers(ctx, t, e.app.Config.TaskQueue); why != "" {
		e.problem("worker", why, "start one with the same store: "+e.startWorker(st))
		return false
	}
	d, err := t.DescribeTaskQueue(ctx, e.app.Config.TaskQueue, enumspb.TASK_QUEUE_TYPE_WORKFLOW)
	if err != nil {
		e.problem("worker", connect.CLI.Fault("ask for workers", err).Error(), "give these credentials permission to read task queues")
		return false
	}
	var versions, stores []string
	pollers := installation.ActiveWorkers(d)
	for _, p := range pollers {
		w := installation.ParseIdentity(p.GetIdentity())
		versions = append(versions, cmp.Or(w.Version, "unknown"))
		if w.Store != "" {
			stores = append(stores, w.Store)
		}
	}
	versions, stores = phrase.Distinct(versions), phrase.Distinct(stores)
	own := build.Version()
	if !slices.Equal(versions, []string{own}) {
		e.problem("worker", fmt.Sprintf("has version %s, but this command has %s", strings.Join(versions, " and "), own),
			"install the same version of both, the worker first")
	} else {
		e.ok("worker", "%s on task queue %s, version %s", phrase.Count(len(pollers), "worker"), e.app.Config.TaskQueue, own)
	}
	if st != nil && len(stores) > 0 && !slices.Equal(stores, []string{st.Location()}) {
		e.problem("store of the workers", fmt.Sprintf("is %s; this command uses %s", strings.Join(stores, " and "), st.Location()),
			remedy.UseWorkersStore())
	}
	return true
}

// startWorker is the command that starts a worker with the store and the task queue of this command. st is nil if the store does not open.
func (e *doctor) startWorker(st *store.Store) remedy.Remedy {
	location := ""
	if st != nil {
		location = st.Location()
	}
	return e.app.Config.StartWorker(location, e.app.Config.TaskQueue)
}

// accounts has a worker check the credentials of all clouds in use.
func (e *doctor) accounts(ctx context.Context, t client.Client, st *store.Store, l *cli.Loaded) {
	specs := map[cluster.Cloud]cluster.Cluster{}
	var order []cluster.Cloud
	add := func(c cluster.Cluster) {
		if _, known := specs[c.Spec.Cloud]; !known {
			order = append(order, c.Spec.Cloud)
			c.Spec.Kine = cluster.Kine{} // databases reports it
			specs[c.Spec.Cloud] = c
		}
	}
	if l != nil {
		if err := e.app.Store.StoreDocuments(ctx, *l, cluster.PoolField); err != nil {
			e.unknown("the pool", err.Error())
		} else {
			add(l.WithDigests()) // bodies of other documents stay here
		}
	}
	recorded, unread := records(ctx, st)
	for _, rec := range recorded {
		add(cluster.Cluster{Metadata: cluster.Metadata{Name: rec.Ref.Name}, Spec: cluster.Spec{Cloud: rec.Spec.Cloud}})
	}
	if unread == "" && len(order) == 0 {
		unread = "the store has no clusters"
	}
	if unread != "" && l == nil {
		unread += "; check those of a spec with: " + string(remedy.CheckSpec(remedy.File))
	}
	if unread != "" {
		e.unknown("cloud credentials", unread)
	}
	for _, c := range order {
		name, fine := fmt.Sprintf("credentials of %s in %s", c.Provider, c.Zone), "are accepted ("+c.Credentials+")"
		if c.HasPool() {
			name, fine = "pool of cluster "+specs[c].Metadata.Name, "can be read by the worker"
		}
		answer, err := e.app.Queue.AskAccount(ctx, t, specs[c].Metadata.Name, specs[c].Spec)
		if err != nil {
			do := remedy.Remedy("check the log of ichor-worker and its connection to the cloud")
			if plancmd.Refused(err) && !c.HasPool() {
				do = plancmd.CredentialsRemedy(c.Credentials)
			}
			e.problem(name, err.Error(), do)
			continue
		}
		e.ok(name, "%s", fine)
		var found plancmd.SpecReview
		found.AddAccount(specs[c].Spec, answer.CheckAccountResult, nil)
		e.report(found)
	}
}

// clocks compares the worker's clock with this one, and reports whether a worker answered.
func (e *doctor) clocks(ctx context.Context, t client.Client) bool {
	answer, err := e.app.Queue.AskAccount(ctx, t, "", cluster.Spec{})
	if err != nil {
		e.problem("clocks", err.Error(), "check the log of ichor-worker, and that its version is that of this command")
		return false
	}
	if answer.Behind.Abs() > clockLimit {
		e.problem("clocks", fmt.Sprintf("the worker's clock differs from this machine's by %s", answer.Behind.Abs().Round(time.Second)),
			"synchronise both, for example with: timedatectl set-ntp true")
	} else {
		e.ok("clocks", "agree")
	}
	return true
}

// spec reports what is known of a spec without a worker.
func (e *doctor) spec(ctx context.Context, st *store.Store, l cli.Loaded) {
	var rec cluster.Record
	if name := l.Cluster.Metadata.Name; st != nil {
		if found, _, err := st.Record(ctx, name); err == nil && found.Phase != cluster.PhaseDeleted { // accounts reports errors
			rec = found
			e.ok("cluster "+name, "exists; %s shows what the spec would change", remedy.CompareSpec(e.app.SpecFile))
		}
	}
	e.app.Config.Local.WarnOfUnsaved(e.app.Err, l.Cluster.Spec)
	e.report(plancmd.ReviewSpec(l, rec, catalog.TestedTalos()))
}

func (e *doctor) report(r plancmd.SpecReview) {
	for _, l := range r.Lacks {
		f := finding{Name: cmp.Or(l.Field, "account"), State: report.StateProblem, Detail: l.Problem, Remedy: l.Remedy}
		if l.Later {
			f.State = report.StateWarning
		}
		e.findings = append(e.findings, f)
	}
	for _, w := range r.Warnings {
		e.findings = append(e.findings, finding{Name: cmp.Or(w.Field, "spec"), State: report.StateWarning, Detail: w.Reason})
	}
}

// records returns the records of existing clusters. unread is why some may be missing.
func records(ctx context.Context, st *store.Store) (out []cluster.Record, unread string) {
	if st == nil {
		return nil, "the store cannot be opened, so its clusters are unknown"
	}
	all, err := st.Records(ctx)
	if err != nil {
		return nil, "the store cannot list its clusters: " + err.Error()
	}
	for _, s := range all {
		if s.Err == nil && !s.Phase.Managed() {
			continue
		}
		rec, _, err := st.Record(ctx, s.Ref.Name)
		if err != nil {
			unread = fmt.Sprintf("cluster %q cannot be read: %v", s.Ref.Name, err)
			continue
		}
		out = append(out, rec)
	}
	return out, unread
}

func printFindings(out io.Writer, findings []finding) error {
	w := tabwriter.NewWriter(out, 0, 4, 2, ' ', 0)
	marks := map[string]string{report.StateOK: "✔", report.StateWarning: "!", report.StateProblem: "✘", report.StateUnknown: "?"}
	for _, f := range findings {
		fmt.Fprintf(w, "%s %s\t%s\n", marks[f.State], f.Name, phrase.Printable(f.Detail))
		if f.Remedy != "" {
			fmt.Fprintf(w, "  \t→ %s\n", phrase.Printable(string(f.Remedy)))
		}
	}
	return w.Flush()
}
