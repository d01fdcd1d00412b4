package importcmd

import (
	"context"
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"path"
	"slices"

	"go.temporal.io/sdk/client"
	"go.temporal.io/sdk/temporal"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/base/phrase"
	"github.com/ichor-project/ichor/internal/base/remedy"
	"github.com/ichor-project/ichor/internal/clients/talos"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/secrets"
	"github.com/ichor-project/ichor/internal/secrets/store"
	"github.com/ichor-project/ichor/internal/service/ops/report"
	"github.com/ichor-project/ichor/internal/service/ops/runs"
	"github.com/ichor-project/ichor/internal/specs/importer"
	"github.com/ichor-project/ichor/starter/changecmd"
	"github.com/ichor-project/ichor/starter/cli"
	"github.com/ichor-project/ichor/starter/show"
	"github.com/ichor-project/ichor/workflows/api"
)

// record is the second step. Keys and configs go from the nodes to the store, and never through Temporal.
func (i importSteps) record(ctx context.Context, file string) error {
	c, proven, err := i.prove(ctx, file)
	if err != nil {
		return err
	}
	name := proven.Cluster.Metadata.Name
	t, err := i.temporal.Dial(ctx)
	if err != nil {
		return err
	}
	defer t.Close()
	if err := i.queue.RequireUpdatedWorkers(ctx, t); err != nil {
		return err
	}
	if err := i.queue.CheckUnlocked(ctx, t, name); err != nil {
		return err
	}
	st, err := i.store.OpenStoreToWrite(ctx)
	if err != nil {
		return err
	}
	defer func() { _ = st.Close() }() // nothing is buffered
	if err := refuseRecorded(ctx, st, name, c.Bundle); err != nil {
		return err
	}
	if err := i.cfg.Local.PassCredentials(ctx, i.Err, cli.SpecNeeds(proven.Cluster.Spec)); err != nil {
		return err
	}
	run, err := i.start(ctx, t, st, c, proven)
	if err != nil {
		return err
	}
	if i.detach {
		return i.Started(name, run.GetRunID())
	}
	var result api.ImportResult
	if err := i.runs.Follow(ctx, t, name, api.TypeImportCluster, run, &result); err != nil {
		if report.KindOf(err) == fault.Invalid { // the workers may have another store
			err = i.store.WithWorkerStore(ctx, t, st.Location(), err)
		}
		return err
	}
	return i.imported(result)
}

// prove reads the spec and the cluster, and compares them.
func (i importSteps) prove(ctx context.Context, file string) (c importer.Cluster, proven importer.Proven, err error) {
	i.SpecFile = file
	req, err := i.request()
	if err != nil {
		return c, proven, err
	}
	w := importer.Written{Files: cli.FilesOf(file)}
	if w.Spec, err = i.ReadSpec(file); err != nil {
		return c, proven, cli.UsageError{Err: err}
	}
	if req, err = w.Complete(req); err != nil {
		return c, proven, err
	}
	if c, err = i.read(ctx, req); err != nil {
		return c, proven, err
	}
	proven, err = w.Prove(ctx, c)
	return c, proven, err
}

// refuseRecorded refuses a name that is taken, and a cluster that Ichor manages already. Two that are imported at once meet in the claims
// of their machines.
func refuseRecorded(ctx context.Context, st *store.Store, name string, bundle secrets.Value) error {
	op := "import cluster " + name
	all, err := st.Records(ctx)
	if err != nil {
		return err
	}
	for _, listed := range all {
		rec, _, err := st.Record(ctx, listed.Ref.Name)
		if err != nil {
			return fmt.Errorf("find out whether it is cluster %q: %w", listed.Ref.Name, err)
		}
		own, same := rec.Ref.Name == name, false
		if rec.Phase.Managed() && rec.Pinned.Bundle != "" && (!own || !rec.Importing()) {
			if same, err = hasAuthority(ctx, st, rec, bundle); err != nil {
				return err
			}
		}
		switch {
		case same && rec.Importing():
			return fault.New(fault.Conflict, op, "its import as %q has not finished; unless that is running, remove it from the store: %s",
				rec.Ref.Name, remedy.FinishDeletion(rec.Ref.Name))
		case same:
			return fault.New(fault.Conflict, op, "Ichor manages it already: cluster %q has the same CA; nothing was changed; see: %s",
				rec.Ref.Name, remedy.Status(rec.Ref.Name))
		case !own, rec.Phase == cluster.PhaseDeleted, rec.Importing():
		case rec.Phase == cluster.PhaseReleased:
			return runs.RefuseReleased(rec)
		default:
			return fault.New(fault.Conflict, op, "another cluster has that name; describe this one with another: %s",
				remedy.DescribeAgain("NAME", remedy.TalosconfigFile))
		}
	}
	return nil
}

func hasAuthority(ctx context.Context, st *store.Store, rec cluster.Record, bundle secrets.Value) (bool, error) {
	other, err := st.GetObject(ctx, rec.Pinned.Bundle)
	if fault.Is(err, fault.NotFound) { // its deletion has removed the keys
		return false, nil
	} else if err != nil {
		return false, err
	}
	return talos.SameAuthority(other, bundle)
}

// start stores what the worker needs, and starts it. The keys are removed again unless a run may have begun.
func (i importSteps) start(ctx context.Context, t client.Client, st *store.Store, c importer.Cluster, p importer.Proven) (client.WorkflowRun, error) {
	name := p.Cluster.Metadata.Name
	ref := cluster.Ref{Name: name, UID: cluster.UIDOf(name, rand.Text())}
	undo := func(err error) error {
		return errors.Join(err, st.DeletePrefix(context.WithoutCancel(ctx), store.InstancePrefix(ref)))
	}
	in, err := storeImport(ctx, st, ref, c, p)
	if err != nil {
		return nil, undo(err)
	}
	run, err := i.runs.Start(ctx, t, name, api.TypeImportCluster, name+": import "+phrase.Count(len(p.Nodes), "node"), changecmd.Details(in.Cluster),
		[]temporal.SearchAttributeUpdate{
			api.AttrPhase.ValueSet(string(cluster.PhaseCreating)), api.AttrCloud.ValueSet(in.Cluster.Spec.Cloud.Provider),
		}, in)
	if fault.Is(err, fault.Conflict) {
		err = undo(err)
	}
	return run, err
}

// storeImport stores the documents of the spec, the keys, the list of nodes, and the configs that they had.
func storeImport(ctx context.Context, st *store.Store, ref cluster.Ref, c importer.Cluster, p importer.Proven) (in api.ImportInput, err error) {
	in = api.ImportInput{UID: ref.UID, Key: importKey(ref)}
	if in.Cluster, err = p.Publish(ctx, cluster.Record{}, st); err != nil {
		return in, err
	}
	found := cluster.Import{Bundle: store.BundleKey(ref), Nodes: p.Nodes}
	for _, sum := range slices.Sorted(maps.Keys(p.Withheld)) {
		key, _, err := st.PutBody(ctx, ref.Name, p.Withheld[sum])
		if err != nil {
			return in, err
		}
		found.Withheld = append(found.Withheld, cluster.Source{Ref: key, SHA256: sum})
	}
	configs := map[string]string{}
	for _, n := range c.Nodes {
		configs[n.Name] = n.Config.RevealString()
	}
	if found.Earlier, err = earlierImports(ctx, st, ref.Name); err != nil {
		return in, err
	}
	list, _ := json.Marshal(found) // strings always encode
	had, _ := json.Marshal(configs)
	bodies := []secrets.Value{secrets.NewValue(list), secrets.NewValue(had), c.Bundle}
	for i, key := range []string{in.Key, in.Key + "-configs", found.Bundle} { // the next import finds the others by the first
		if _, err := st.PutObject(ctx, key, bodies[i]); err != nil {
			return in, err
		}
	}
	return in, nil
}

// importKey is where the list of nodes of an import is kept.
func importKey(ref cluster.Ref) string { return store.InstancePrefix(ref) + "import" }

// earlierImports returns the uids under which the store has imports of a name.
func earlierImports(ctx context.Context, st *store.Store, name string) (uids []string, err error) {
	keys, err := st.List(ctx, store.ClusterPrefix(name))
	for _, key := range keys {
		if uid := path.Base(path.Dir(key)); key == importKey(cluster.Ref{Name: name, UID: uid}) {
			uids = append(uids, uid)
		}
	}
	return uids, err
}

func (i importSteps) imported(r api.ImportResult) error {
	if i.IsJSON() {
		return i.PrintResult(r)
	}
	out, name := i.Out, r.Cluster.Name
	fmt.Fprintln(out)
	show.PrintMessage(out, r.Message)
	fmt.Fprintf(out, "  endpoint:  %s\n  backup:    %s\n  status:    %s\n", r.Endpoint, r.Backup, remedy.Status(name))
	fmt.Fprintf(out, "Earlier talosconfigs stay valid until you run: %s\n", remedy.RotateAuthority(name, string(cluster.TalosCA)))
	return nil
}
