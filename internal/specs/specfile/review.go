package specfile

import (
	"bytes"
	"context"
	"slices"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/clients/talos/machineconfig"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/cluster/decode"
	"github.com/ichor-project/ichor/internal/model/cluster/input"
	"github.com/ichor-project/ichor/internal/model/cluster/validate"
	"github.com/ichor-project/ichor/internal/specs/check"
)

// review checks a spec with its documents. ProblemsIfNew that the cluster has already are among the warnings. The error says that it is not
// known which those are.
func (r Reader) review(ctx context.Context, l Loaded) (validate.Review, error) {
	l.Documents = r.withWithheld(ctx, l)
	found, err := r.reviewAlone(ctx, l)
	if r.Kubernetes != "" && len(found.ProblemsIfNew) > 0 { // the worker finds what only that version refuses
		later := l
		later.Cluster.Spec.Kubernetes.Version = r.Kubernetes
		then, _ := r.reviewAlone(ctx, later) // it has the same error
		found.ProblemsIfNew = slices.DeleteFunc(found.ProblemsIfNew, func(p input.Problem) bool { return !slices.Contains(then.ProblemsIfNew, p) })
	}
	if !r.Running {
		image, _ := storedReview{r}.changes(ctx, l.Cluster, l.Documents) // without the store, the worker decides
		found.ProblemsIfNew = append(found.ProblemsIfNew, image...)
	}
	return found, err
}

// storedReview is the part of a review that reads what the store has of a cluster.
type storedReview struct{ Reader }

// changes finds what is wrong only as a change of the cluster.
func (r storedReview) changes(ctx context.Context, c cluster.Cluster, documents map[string][]byte) (input.Problems, error) {
	out, err := r.etcdImage(ctx, c, documents)
	if err != nil || !check.HasOpaqueImage(c.Spec) {
		return out, err
	}
	has, err := r.existing(ctx, c.Metadata.Name)
	return append(out, check.DroppedExtensionSettings(has.Spec, c.Spec, documents)...), err
}

// etcdImage finds an image of etcd that cannot read the data of the cluster.
func (r storedReview) etcdImage(ctx context.Context, c cluster.Cluster, documents map[string][]byte) (input.Problems, error) {
	version, field := machineconfig.EtcdOfSpec(c.Spec, documents)
	if field == "" {
		return nil, nil
	}
	has, err := r.existing(ctx, c.Metadata.Name)
	if err != nil || has.Metadata.Name == "" {
		return nil, err
	}
	stored, err := r.storedToReview(ctx, has)
	if err != nil {
		return nil, err
	}
	var out input.Problems
	if why := machineconfig.RefusedEtcdChange(version, has.Spec, stored); why != "" {
		out.Add(field, "%s", why)
	}
	return out, nil
}

// reviewAlone is review without what depends on the data of etcd.
func (r Reader) reviewAlone(ctx context.Context, l Loaded) (validate.Review, error) {
	c := l.Cluster
	found := reviewWith(c, l.Documents)
	if r.Running {
		return validate.Review{Problems: found.Problems, Warnings: append(found.Warnings, found.ProblemsIfNew...)}, nil
	}
	oneContract := c.Spec.Talos.Contract != "" || cluster.MinorOf(c.Spec.Talos.Version) == machineconfig.FirstContract
	if len(found.ProblemsIfNew) == 0 && (oneContract || !slices.ContainsFunc(c.Sources(), hasPatches)) {
		return found, nil // the store has nothing to add
	}
	has, err := r.existing(ctx, c.Metadata.Name)
	// A cluster keeps its config contract when Talos is upgraded.
	switch t, kept := &c.Spec.Talos, has.Spec.Talos.Contract; {
	case t.Contract != "":
	case kept == "":
		found.Problems = offerContract(c, l.Documents, found.Problems)
	case kept < cluster.MinorOf(t.Version): // minors have two digits
		t.Contract = kept
		found = reviewWith(c, l.Documents)
	}
	if len(found.ProblemsIfNew) == 0 {
		return found, nil
	}
	if err != nil || has.Metadata.Name == "" {
		return found, err
	}
	return storedReview{r}.excuse(ctx, c, has, found)
}

// NewProblems returns the ProblemsIfNew in the documents and settings of a published spec that its cluster does not have already. Documents
// that are missing in the store, or damaged, are left out: the caller names them. Errors are those of the store.
func (r Reader) NewProblems(ctx context.Context, c cluster.Cluster) (input.Problems, error) {
	documents, err := storedReview{r}.storedToReview(ctx, c)
	inSpec := slices.Concat(check.References(c.Spec, check.Options{}).ProblemsIfNew, check.GatesOf(c.Spec), check.OpenEndpoint(c.Spec))
	if err != nil || len(documents)+len(inSpec) == 0 && !check.NeedsServiceConfigs(c.Spec) && !check.HasOpaqueImage(c.Spec) {
		return nil, err
	}
	image, err := storedReview{r}.changes(ctx, c, documents)
	found := reviewWith(c, documents)
	if err != nil || len(found.ProblemsIfNew) == 0 {
		return image, err
	}
	has, err := r.existing(ctx, c.Metadata.Name)
	if err == nil && has.Metadata.Name != "" {
		found, err = storedReview{r}.excuse(ctx, c, has, found)
	}
	return append(found.ProblemsIfNew, image...), err
}

// storedToReview returns the documents of a published spec that can have ProblemsIfNew by their fields, as far as the store has them
// undamaged: its patches, its pool, Cilium's values for BPF, files of other tools, and those with typos.
func (r storedReview) storedToReview(ctx context.Context, c cluster.Cluster) (map[string][]byte, error) {
	out := map[string][]byte{}
	for _, s := range c.Sources() {
		if s.Archive {
			continue
		}
		body, err := r.storedOrNil(ctx, c.Metadata.Name, *s.Source)
		if err != nil {
			return nil, err
		}
		if body != nil && (hasPatches(s) || s.Chart && bytes.Contains(body, []byte("bpf")) ||
			decode.ForeignFile(body) != "" || len(check.Typos(s, body).ProblemsIfNew) > 0) {
			out[s.Field] = body
		}
	}
	return out, nil
}

func hasPatches(s cluster.NamedSource) bool { return s.IsPatch() || s.Pool }

// reviewWith renders a config of each kind of node with throwaway keys.
func reviewWith(c cluster.Cluster, documents map[string][]byte) validate.Review {
	return check.Review(c, check.Options{Bodies: documents, Patches: func(c cluster.Cluster, bodies map[string][]byte) (validate.Review, error) {
		return machineconfig.ValidatePatches(c.Metadata.Name, c.Spec, machineconfig.PatchSets(c.Spec, bodies))
	}})
}

// existing returns the recorded spec of a cluster; it is empty if there is no such cluster.
func (r Reader) existing(ctx context.Context, name string) (cluster.Cluster, error) {
	c := cluster.Cluster{APIVersion: cluster.APIVersion, Kind: cluster.Kind, Metadata: cluster.Metadata{Name: name}}
	if r.Record == nil || validate.Cluster(c).Has("metadata") {
		return cluster.Cluster{}, nil
	}
	rec, err := r.Record(ctx, name)
	if fault.Is(err, fault.NotFound) || rec.Phase == cluster.PhaseDeleted {
		return cluster.Cluster{}, nil
	}
	if err != nil {
		return cluster.Cluster{}, err
	}
	c.Spec = rec.Spec
	return c, nil
}

// offerContract adds the older contract as a choice for a new cluster, if that solves problems and adds none.
func offerContract(c cluster.Cluster, documents map[string][]byte, problems input.Problems) input.Problems {
	if len(problems) == 0 || cluster.MinorOf(c.Spec.Talos.Version) == machineconfig.FirstContract {
		return problems
	}
	c.Spec.Talos.Contract = machineconfig.FirstContract
	older := reviewWith(c, documents).Problems
	if len(older) < len(problems) && !slices.ContainsFunc(older, func(p input.Problem) bool { return !slices.Contains(problems, p) }) {
		problems.Add("spec.talos.contract", "instead of converting the patches, you can write contract: %s; the cluster then keeps that config format "+
			"permanently, even with newer Talos, and does not get the defaults of newer contracts, such as the isolation of workloads",
			machineconfig.FirstContract)
	}
	return problems
}

// excuse makes warnings of the ProblemsIfNew that the same nodes of the cluster have already.
func (r storedReview) excuse(ctx context.Context, c, has cluster.Cluster, found validate.Review) (validate.Review, error) {
	documents, err := r.storedToReview(ctx, has)
	if err != nil {
		return found, err
	}
	had := reviewWith(has, documents).ProblemsIfNew
	out := validate.Review{Problems: found.Problems, Warnings: found.Warnings}
	for _, f := range found.ProblemsIfNew {
		if slices.ContainsFunc(had, func(h input.Problem) bool {
			group := groupOf(has, h.Field)
			return h.Reason == f.Reason && (group == "" || group == groupOf(c, f.Field)) &&
				check.ReferenceAt(has.Spec, h.Field) == check.ReferenceAt(c.Spec, f.Field)
		}) {
			out.Warnings.Add(f.Field, "%s (accepted, since the cluster has it already)", f.Reason)
		} else {
			out.ProblemsIfNew = append(out.ProblemsIfNew, f)
		}
	}
	return out, nil
}

// groupOf returns the group to which a field is limited; empty if it is for all nodes.
func groupOf(c cluster.Cluster, field string) string {
	for _, s := range c.Sources() {
		if s.Field == field {
			return s.Group
		}
	}
	return ""
}
