package activities

import (
	"cmp"
	"context"
	"slices"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/cluster/decode"
	"github.com/ichor-project/ichor/internal/model/cluster/patchref"
	"github.com/ichor-project/ichor/internal/secrets"
)

// secretsOf returns the values of the references in some patches. Each is read once, so all configs of a renderer have the same.
func (r *Renderer) secretsOf(ctx context.Context, patches []cluster.Patch) (map[string]secrets.Value, error) {
	out, listed := map[string]secrets.Value{}, r.Rec.Spec.Talos.References
	if len(listed) == 0 {
		return out, nil
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, p := range patches {
		for _, use := range patchref.Find(p.Body) {
			if !slices.Contains(listed, use.Ref) {
				continue
			}
			if r.have[use.Ref].Empty() {
				value, err := resolveForPatch(ctx, r.Configs, use.Ref)
				if err != nil {
					return nil, fault.New(fault.KindOf(err), "render a machine config", "%s: line %d: %v", p.Field, use.Line, err)
				}
				r.have[use.Ref] = value
			}
			out[use.Ref] = r.have[use.Ref]
		}
	}
	return out, nil
}

// CheckSecrets returns the error with which the config of a node would fail for a missing secret. The name may be empty.
func (r *Renderer) CheckSecrets(ctx context.Context, group, name string) error {
	if len(r.Rec.Spec.Talos.References) == 0 {
		return nil
	}
	patches, err := r.PatchesOfNode(ctx, RoleOfGroup(group), group, name)
	if err == nil {
		_, err = r.secretsOf(ctx, patches)
	}
	return err
}

// UsedReferences returns those of the spec's references that a patch has.
func (r *Renderer) UsedReferences(ctx context.Context) (used []string, _ error) {
	listed := r.Rec.Spec.Talos.References
	if len(listed) == 0 {
		return nil, nil
	}
	pool, err := r.Pool(ctx)
	var all []cluster.Patch
	for _, m := range pool.Spec.Machines {
		all = append(all, m.OwnPatches()...)
	}
	for _, k := range r.Rec.Spec.NodeKinds(cluster.Pool{}) {
		patches, unread := r.Patches(ctx, k.Role, k.Group)
		all, err = append(all, patches...), cmp.Or(err, unread)
	}
	for _, p := range all {
		for _, use := range patchref.Find(p.Body) {
			used = append(used, use.Ref)
		}
	}
	return slices.DeleteFunc(slices.Clone(listed), func(ref string) bool { return !slices.Contains(used, ref) }), err
}

// resolveForPatch returns the value of a reference. Errors: Invalid if there is none, since NotFound would be taken for a missing node.
func resolveForPatch(ctx context.Context, from secrets.Resolver, ref string) (secrets.Value, error) {
	value, err := from.Resolve(ctx, secrets.Ref(ref))
	switch {
	case fault.Retryable(err):
		return value, err
	case err != nil:
		return value, fault.New(fault.Invalid, "", "%v; provide it where the worker runs", err)
	case value.RevealString() == "":
		return value, fault.New(fault.Invalid, "", "%s is empty; provide it where the worker runs", ref)
	}
	if why := decode.ForeignFile(value.Reveal()); why != "" {
		return value, fault.New(fault.Invalid, "", "%s %s", ref, why)
	}
	return value, nil
}

// UnresolvedInPatches lists the references in the patches of a spec that have no value. Errors: those that may pass.
func UnresolvedInPatches(ctx context.Context, from secrets.Resolver, spec cluster.Spec) (out ProblemList, _ error) {
	for _, ref := range spec.Talos.References {
		if _, err := resolveForPatch(ctx, from, ref); fault.Retryable(err) {
			return nil, err
		} else if err != nil {
			out.Add("spec.talos.references", "%v", err)
		}
	}
	return out, nil
}
