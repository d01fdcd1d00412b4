package talosact

import (
	"cmp"
	"context"
	"encoding/json"
	"slices"

	"github.com/ichor-project/ichor/activities"
	"github.com/ichor-project/ichor/activities/attempt"
	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/base/remedy"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/plan"
)

// Imports records clusters that run already. It changes no node, and nothing in Kubernetes.
type Imports struct {
	Records *activities.Records
	// Checker refuses no ProblemsIfNew, since the cluster has them already.
	Checker  activities.Checker
	Machines activities.Machines
	Kube     *activities.KubeClients
}

// ImportInput names an import by what the command has stored for it.
type ImportInput struct {
	Ref cluster.Ref `json:"ref"`
	// Key is the store key of the cluster.Import.
	Key string `json:"key"`
}

func (i *Imports) read(ctx context.Context, in ImportInput) (out cluster.Import, err error) {
	const op = "read the nodes to import"
	body, err := i.Records.Store.Object(ctx, in.Ref, in.Key)
	switch {
	case fault.Is(err, fault.NotFound):
		return out, fault.New(fault.Invalid, op, "the worker's store does not have them; run: %s", remedy.Import(remedy.File, remedy.TalosconfigFile))
	case err != nil:
		return out, err
	case json.Unmarshal(body.Reveal(), &out) != nil || len(out.Nodes) == 0:
		return out, fault.New(fault.Invalid, op, "%s is not a list of nodes", in.Key)
	}
	return out, nil
}

// OpenImportInput is a cluster to import.
type OpenImportInput struct {
	ImportInput
	Cluster cluster.Cluster `json:"cluster"`
}

// OpenImport checks the spec, and creates the record in the phase creating. It takes the place of an earlier import of the name that has not
// finished, and removes the keys of those that never got a record. Safe to repeat. Errors: Invalid; Unsafe when another cluster has the
// name, or this import is over.
func (i *Imports) OpenImport(ctx context.Context, in OpenImportInput) (cluster.Record, error) {
	defer attempt.Heartbeat(ctx, "opening the record")()
	const op = "open cluster record"
	r := i.Records
	old, rev, err := r.Store.Record(ctx, in.Ref.Name)
	switch {
	case fault.Is(err, fault.NotFound):
	case err != nil:
		return old, err
	case old.Ref == in.Ref && (old.Importing() || old.Phase == cluster.PhaseReady):
		return old, nil
	case old.Ref == in.Ref:
		return cluster.Record{}, fault.New(fault.Unsafe, op, "this import is over, and cluster %q is %s", in.Ref.Name, old.Phase)
	case old.Phase != cluster.PhaseDeleted && !old.Importing():
		return cluster.Record{}, fault.New(fault.Unsafe, op, "cluster %q exists (uid %s, phase %s)", in.Ref.Name, old.Ref.UID, old.Phase)
	}
	found, err := i.read(ctx, in.ImportInput)
	if err != nil {
		return cluster.Record{}, err
	}
	rec, err := i.newRecord(ctx, in, found)
	if err == nil {
		err = activities.InheritVolumes(&rec, old)
	}
	if err == nil {
		err = i.forgetKeys(ctx, in.Ref.Name, found.Earlier)
	}
	if err != nil {
		return rec, err
	}
	if old.Importing() { // its documents may be those of this import, too
		rec.Documents = append(rec.Documents, old.Documents...)
		for _, s := range (&cluster.Cluster{Spec: old.Spec}).Sources() {
			rec.Documents = append(rec.Documents, s.Source.Ref)
		}
		rec.Documents = plan.SortedSet(rec.Documents)
		if err := i.remove(ctx, old, cluster.Record{Ref: old.Ref}); err != nil {
			return rec, err
		}
	}
	_, err = r.Store.PutRecord(ctx, rec, rev)
	return rec, err
}

// forgetKeys is for a name that no cluster has. The caller runs under its lifecycle id, so no other import of it can finish meanwhile.
func (i *Imports) forgetKeys(ctx context.Context, name string, uids []string) error {
	for _, uid := range uids {
		if err := i.Records.Store.Forget(ctx, cluster.Record{Ref: cluster.Ref{Name: name, UID: uid}}); err != nil {
			return err
		}
	}
	return nil
}

func (i *Imports) newRecord(ctx context.Context, in OpenImportInput, found cluster.Import) (cluster.Record, error) {
	c, digest, err := i.Checker.Check(ctx, in.Cluster)
	if err == nil && !c.Spec.Talos.IsPlain() {
		err = fault.New(fault.Invalid, "check the cluster spec", "spec.talos.base: must be plain for an import")
	}
	if err == nil {
		err = activities.HaveBodies(ctx, i.Records, c)
	}
	if err != nil {
		return cluster.Record{}, err
	}
	now := i.Records.Now().UTC()
	rec := cluster.Record{
		Ref: in.Ref, Phase: cluster.PhaseCreating, Spec: c.Spec, SpecDigest: digest, Pinned: cluster.Pinned{Bundle: found.Bundle},
		Endpoint: c.Spec.Endpoint.URL(), Nodes: map[string]cluster.NodeRecord{}, Repair: cluster.RepairNever,
		Imported: cluster.Imported{At: now, Withheld: found.Withheld}, Labels: c.Metadata.Labels, CreatedAt: now, UpdatedAt: now,
	}
	for _, s := range found.Withheld {
		rec.Documents = append(rec.Documents, s.Ref)
	}
	for _, n := range found.Nodes {
		if n.Record.WasControlPlane = n.Role == cluster.RoleControlPlane; n.Record.WasControlPlane {
			rec.ControlPlanes = append(rec.ControlPlanes, n.AddressIn(in.Ref))
			rec.BootstrapMachine = rec.ControlPlanes[0].MachineID // so that nothing bootstraps a second etcd
		}
		rec.Nodes[n.Name] = n.Record
	}
	return rec, nil
}

// ClaimImported makes the machines of an import members of its cluster. It contacts none. Safe to repeat. Errors: Unsafe when another cluster
// has one of them, or the import was discarded.
func (i *Imports) ClaimImported(ctx context.Context, in ImportInput) error {
	defer attempt.Heartbeat(ctx, "claiming the machines")()
	r := i.Records
	if goesOn, err := i.goesOn(ctx, in.Ref); !goesOn {
		return err
	}
	found, err := i.read(ctx, in)
	if err != nil {
		return err
	}
	claims, err := r.Claims.All(ctx)
	if err != nil {
		return err
	}
	own, used := map[string]cluster.Claim{}, map[string]cluster.Claim{}
	for _, c := range claims {
		own[c.MAC] = c
		for _, mac := range append([]string{c.MAC}, c.MACs...) {
			if !c.Free() && c.Use.Cluster != in.Ref {
				used[mac] = c
			}
		}
	}
	for _, n := range found.Nodes {
		if at := slices.IndexFunc(n.MACs, func(mac string) bool { return !used[mac].Free() }); at >= 0 {
			c := used[n.MACs[at]]
			return fault.New(fault.Unsafe, "claim "+n.Name, "cluster %q has its machine, as %s (%s)", c.Use.Cluster.Name, c.Name, c.State)
		}
	}
	for _, n := range found.Nodes {
		if c := own[n.MAC]; c.Free() {
			if _, err := r.Claims.Put(ctx, i.member(c, n, in.Ref)); err != nil {
				return err
			}
		}
	}
	// An attempt that was given up for lost may get here after the import was discarded.
	if _, err = i.goesOn(ctx, in.Ref); fault.Is(err, fault.Unsafe) {
		return cmp.Or(activities.FreeClaims(ctx, r, in.Ref), err)
	}
	return err
}

// member returns a free claim as that of a node. Its machine counts as configured, so it is reset when it is given back.
func (i *Imports) member(c cluster.Claim, n cluster.NodeToImport, ref cluster.Ref) cluster.Claim {
	now := i.Records.Now().UTC()
	c.Identity, c.MACs, c.Name, c.State, c.Since, c.Note, c.LastCluster = n.Identity, n.MACs, n.Name, cluster.ClaimMember, now, "", ref.Name
	c.Use = cluster.MachineUse{
		Cluster: ref, Group: n.Record.Group, Role: n.Role, MachineID: n.AddressIn(ref).MachineID, Zone: n.Record.Zone, Flavor: n.Record.Flavor,
		Began: now, Sent: now, Address: n.Address, Private: n.Private, ProviderID: n.ProviderID, Disk: n.Record.Disk,
	}
	return c
}

// goesOn reports whether an import has begun and not finished. Errors: Unsafe unless its cluster is ready then.
func (i *Imports) goesOn(ctx context.Context, ref cluster.Ref) (bool, error) {
	rec, _, err := i.Records.Store.Record(ctx, ref.Name)
	if err == nil && (rec.Ref != ref || !rec.Importing() && rec.Phase != cluster.PhaseReady) {
		err = fault.New(fault.Unsafe, "import cluster "+ref.Name, "this import is over")
	}
	return err == nil && rec.Importing(), err
}

// FinishImport makes an imported cluster ready, with the workflow ids of its groups, and returns its record. From then on the import cannot be
// discarded. Safe to repeat. Errors: Unsafe when it was.
func (i *Imports) FinishImport(ctx context.Context, in ImportInput) (cluster.Record, error) {
	defer attempt.Heartbeat(ctx, "recording the import")()
	if _, err := i.goesOn(ctx, in.Ref); err != nil {
		return cluster.Record{}, err
	}
	return activities.SwapRecord(ctx, i.Records.Store, i.Records.Now, in.Ref, func(rec *cluster.Record) (bool, error) {
		if !rec.Importing() {
			return false, nil
		}
		change := activities.RecordChange{Phase: cluster.PhaseReady}
		for _, k := range rec.Spec.NodeKinds(cluster.Pool{}) {
			change.GroupWorkflows = append(change.GroupWorkflows, cluster.GroupID(in.Ref.Name, k.Group))
		}
		return true, activities.ApplyChange(rec, change)
	})
}

// DiscardImportInput names an import that has failed.
type DiscardImportInput struct {
	ImportInput
	// Spec and the list of nodes name its files while it has no record.
	Spec cluster.Spec `json:"spec,omitzero"`
}

// DiscardImport frees the claims of an unfinished import, deletes its keys and files, lets its backups expire, and sets its record's phase to
// deleted. It contacts no machine. Safe to repeat. Errors: Unsafe when the import has finished.
func (i *Imports) DiscardImport(ctx context.Context, in DiscardImportInput) error {
	defer attempt.Heartbeat(ctx, "discarding the import")()
	r := i.Records
	rec, _, err := r.Store.Record(ctx, in.Ref.Name)
	switch {
	case err != nil && !fault.Is(err, fault.NotFound):
		return err
	case rec.Ref != in.Ref && (err != nil || rec.Phase == cluster.PhaseDeleted):
		return i.forgetUnrecorded(ctx, in)
	case rec.Ref != in.Ref: // files under the name may be those of the cluster that has it
		return r.Store.Forget(ctx, cluster.Record{Ref: in.Ref})
	case rec.Phase == cluster.PhaseDeleted:
		return nil
	case !rec.Importing():
		return fault.New(fault.Unsafe, "discard the import", "cluster %q is %s; nothing was removed", in.Ref.Name, rec.Phase)
	}
	if err := i.remove(ctx, rec, rec); err != nil {
		return err
	}
	_, err = r.UpdateRecord(ctx, activities.RecordChange{Ref: in.Ref, Phase: cluster.PhaseDeleted, UnlessReady: true})
	return err
}

// forgetUnrecorded removes the keys and files of an import that has ended before it had a record.
func (i *Imports) forgetUnrecorded(ctx context.Context, in DiscardImportInput) error {
	found, err := i.read(ctx, in.ImportInput)
	if err != nil && !fault.Is(err, fault.Invalid, fault.Unsafe) { // the list is gone, or the input names none
		return err
	}
	files := cluster.Record{Ref: in.Ref, Spec: in.Spec}
	for _, s := range found.Withheld {
		files.Documents = append(files.Documents, s.Ref)
	}
	return i.Records.Store.Forget(ctx, files)
}

// remove removes what the store has of an unfinished import beside its record, and the files that another record names.
func (i *Imports) remove(ctx context.Context, rec, files cluster.Record) error {
	r := i.Records
	if err := activities.FreeClaims(ctx, r, rec.Ref); err != nil {
		return err
	}
	if now := r.Now(); r.Backups != nil {
		if err := r.Backups.End(ctx, activities.EndedBackups{Ref: rec.Ref, Where: rec.Spec.Backup.Store(), At: now, Until: now}); err != nil {
			return err
		}
	}
	return r.Store.Forget(ctx, files)
}
