package ops

import (
	"context"

	"github.com/ichor-project/ichor/internal/cluster"
	"github.com/ichor-project/ichor/internal/fault"
	"github.com/ichor-project/ichor/internal/phrase"
	"github.com/ichor-project/ichor/internal/plan"
	"github.com/ichor-project/ichor/workflows/api"
)

// Change is the spec that a source has for a cluster, compared with the cluster's record.
type Change struct {
	Cluster cluster.Ref
	// Source is empty if none follows the cluster. Commit has its author and subject only if it is the source's latest.
	Source, File string
	Commit       cluster.GitCommit
	State        cluster.FollowState
	Message      string
	Digest       string
	// Removes is what the source deletes only after an approval.
	Removes []string
	Changes []plan.FieldChange
	// Actions are those for which the source waits. They are bound to Digest.
	Actions []Action
}

// Change compares a cluster with its file. It asks no node; groups only give the numbers of machines. Errors: NotFound for the cluster, and
// Conflict while the source reads a newer commit.
func (s *Service) Change(ctx context.Context, name string, groups []api.GroupStatus) (Change, error) {
	st, rec, err := recordOf(ctx, s.queue.in, name)
	if err != nil {
		return Change{}, err
	}
	out := Change{Cluster: rec.Ref}
	f, followed := st.Sources().Following(ctx, rec)[name]
	if !followed || f.Err != nil {
		return out, f.Err
	}
	c := f.Cluster
	out.Source, out.File, out.State, out.Message, out.Digest = f.Source.Name, c.File, c.State, c.Message, c.Digest
	out.Commit.ID, out.Removes, out.Actions = c.Commit, c.Removes, sourceActions(f.Source, c)
	for i := range out.Actions {
		out.Actions[i].Seen.UID = rec.Ref.UID
	}
	if status, err := st.Sources().Status(ctx, f.Source); err == nil && status.Commit.ID == c.Commit {
		out.Commit = status.Commit
	}
	if c.State == cluster.FollowInvalid || c.State == cluster.FollowMissing {
		return out, nil // the stored spec is that of an earlier commit
	}
	spec, err := st.Sources().Spec(ctx, f.Source, name)
	switch {
	case fault.Is(err, fault.NotFound) && c.State == cluster.FollowRefused:
		return out, nil
	case err != nil:
		return out, err
	case spec.Digest() != c.Digest:
		return out, fault.New(fault.Conflict, "read the spec of "+name, "the source is reading a newer commit")
	}
	sizes := map[string]int{}
	for _, g := range groups {
		sizes[g.Group] = g.Target
	}
	out.Changes = plan.WithResets(plan.WithWithdrawnTalos(plan.ChangedFields(rec.Spec, spec.Spec, sizes), rec), rec.Spec.Cloud)
	return out, nil
}

// Replaces reports whether a changed field replaces machines.
func Replaces(c plan.FieldChange) bool {
	return c.Effect == plan.EffectReplace && (c.Machines == nil || *c.Machines > 0)
}

// EffectText says what a changed field does to the cluster.
func EffectText(c plan.FieldChange) string {
	affects := func(verb, what string) string {
		if c.Machines == nil {
			return verb + " " + what + "s"
		}
		return verb + " " + phrase.Count(*c.Machines, what)
	}
	text := map[plan.Effect]string{
		plan.EffectNone: "none", plan.EffectNow: "at once", plan.EffectNewMachines: "new machines only", plan.EffectRefused: "refused",
		plan.EffectConfig: affects("changes", "node"), plan.EffectReboot: affects("drains and reboots", "node"),
		plan.EffectReplace: affects("replaces", "machine"),
		plan.EffectCreate:  affects("creates", "machine"), plan.EffectDelete: affects("drains and deletes", "machine"),
	}[c.Effect]
	if c.WithNodes {
		text = "together with the node changes (at once if applied alone)"
	}
	if c.Note != "" {
		text += ": " + c.Note
	}
	if Replaces(c) {
		text += "; " + plan.ReplacementLoss(c.Resets)
	}
	return text
}
