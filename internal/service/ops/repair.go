package ops

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"

	"go.temporal.io/sdk/client"
	"go.temporal.io/sdk/temporal"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/base/phrase"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/plan/rotationplan"
	"github.com/ichor-project/ichor/internal/service/ops/report"
	"github.com/ichor-project/ichor/internal/service/ops/runs"
	"github.com/ichor-project/ichor/workflows/api"
)

// rollbackInput has the flags that are given as its strategy, also those that are false, so that they override the spec.
type rollbackInput struct {
	api.RollbackInput
	Given map[string]any `json:"strategy,omitempty"`
}

// SecretNames lists secrets for a message.
func SecretNames(names []cluster.SecretName) string {
	var out []string
	for _, s := range names {
		out = append(out, string(s))
	}
	return strings.Join(out, ", ")
}

// Preview says what an operation would do.
type Preview struct {
	// Text is for the person who confirms it.
	Text string `json:"text"`
	// Key is that of the backup that it would use; empty for none.
	Key string `json:"key,omitempty"`
	// Seen binds the request to the cluster that was described.
	Seen report.Seen `json:"seen,omitzero"`
	report.Warned
}

// RollbackRequest boots a node into its previous Talos. What is nil is as the cluster's spec says.
type RollbackRequest struct {
	NodeRequest
	OtherSlot          string            `json:"otherSlot,omitempty"`
	DrainTimeout       *cluster.Duration `json:"drainTimeout,omitempty"`
	SingleControlPlane *bool             `json:"singleControlPlane,omitempty"`
}

func (r *RollbackRequest) subject() Subject {
	return ofCluster(&r.ClusterRequest, Part("node", r.Node), Part("other slot", r.OtherSlot))
}

// RotateRequest replaces CAs and keys. The cluster of its input is ignored.
type RotateRequest struct {
	ClusterRequest
	Input api.RotateInput `json:"input"`
}

func (r *RotateRequest) subject() Subject {
	s := ofCluster(&r.ClusterRequest, SecretNames(r.Input.Secrets), partIf("lock out other nodes", r.Input.LockOutOtherNodes))
	if r.Input.State != nil {
		s.Invalid = fault.New(fault.Invalid, "", "input.state belongs to a running rotation; leave it out")
	} else if r.Input.Problem != "" { // it would not reach the run, which without secrets rotates all
		s.Invalid = fault.New(fault.Invalid, "read the request", "input: %s", fault.Clip(phrase.Printable(r.Input.Problem), 300))
	}
	return s
}

// ReplaceRequest replaces the machine of a node.
type ReplaceRequest struct {
	NodeRequest
	// Lose names the local volumes that may be lost.
	Lose []string `json:"lose,omitempty"`
}

func (r *ReplaceRequest) subject() Subject {
	return ofCluster(&r.ClusterRequest, Part("node", r.Node), Part("lose", strings.Join(r.Lose, " ")))
}

func (a operator) Replace(ctx context.Context, r ReplaceRequest) (Started, error) {
	return a.repair(ctx, r.NodeRequest, api.TypeReplaceNode, "replace "+r.Node, api.ReplaceNodeInput{Cluster: r.Cluster, Node: r.Node, Lose: r.Lose})
}

func (a lifecycler) Rollback(ctx context.Context, r RollbackRequest) (Started, error) {
	in := rollbackInput{RollbackInput: api.RollbackInput{Cluster: r.Cluster, Node: r.Node, OtherSlot: r.OtherSlot}, Given: map[string]any{}}
	if r.DrainTimeout != nil {
		in.Given["drainTimeout"] = *r.DrainTimeout
	}
	if r.SingleControlPlane != nil {
		in.Given["singleControlPlane"] = *r.SingleControlPlane
	}
	return a.repair(ctx, r.NodeRequest, api.TypeRollbackNode, "roll back "+r.Node, in)
}

func (a lifecycler) Rotate(ctx context.Context, r RotateRequest) (Started, error) {
	r.Input.Cluster = r.Cluster
	what := cmp.Or(SecretNames(r.Input.Secrets), "all CAs and keys that can be rotated")
	return a.repair(ctx, NodeRequest{ClusterRequest: r.ClusterRequest}, api.TypeRotateSecrets, "rotate "+what, r.Input)
}

// repair starts an operation on a cluster that exists.
func (a direct) repair(ctx context.Context, r NodeRequest, kind, summary string, in any) (out Started, err error) {
	if err := r.check(); err != nil {
		return out, err
	}
	if r.Node == "" && (kind == api.TypeReplaceNode || kind == api.TypeRollbackNode) {
		return out, errNoNode
	}
	name := r.Cluster
	t, rec, err := a.withRecord(ctx, name, r.Seen)
	if err != nil {
		return out, err
	}
	a.tellOwner(ctx, name, afterRepair, &out.Warned)
	if replace, ok := in.(api.ReplaceNodeInput); ok {
		if l := waitingChange(ctx, t, name, r.Node); l != nil {
			err = a.replaceThrough(ctx, t, l, ReplaceRequest{r, replace.Lose}, &out)
			return out, err
		}
		replace.UID = rec.Ref.UID
		in = replace
	}
	out.Run, err = a.start(ctx, t, r.ID, Run{Cluster: name, Type: kind}, summary, cluster.PhaseRepairing, rec, in)
	return out, err
}

// start starts a run, and returns it with its id.
func (a direct) start(ctx context.Context, t client.Client, id string, r Run, summary string, phase cluster.Phase, rec cluster.Record, in any,
) (Run, error) {
	run, err := a.queue.StartFor(ctx, t, id, r.Cluster, r.Type, r.Cluster+": "+summary, "", []temporal.SearchAttributeUpdate{
		api.AttrPhase.ValueSet(string(phase)), api.AttrCloud.ValueSet(rec.Spec.Cloud.Provider),
	}, in)
	if err != nil {
		return Run{}, err
	}
	r.RunID = run.GetRunID()
	return r, nil
}

// DescribeRotation says what stays open with the contract of the cluster.
func (a lifecycler) DescribeRotation(ctx context.Context, r RotateRequest) (Preview, error) {
	if err := r.check(); err != nil {
		return Preview{}, err
	}
	_, rec, err := runs.RecordOf(ctx, a.in, r.Cluster)
	if err != nil {
		return Preview{}, err
	}
	var replaced []cluster.SecretName
	refusals := map[string]string{}
	for _, name := range cluster.SecretNames() {
		switch why := rotationplan.NotRotatable(rec.Pinned, name); {
		case why != "":
			refusals[string(name)] = "\n    It cannot be replaced: " + why
		case len(r.Input.Secrets) == 0 || slices.Contains(r.Input.Secrets, name):
			replaced = append(replaced, name)
		}
	}
	var text strings.Builder
	fmt.Fprintf(&text, "This replaces %s of cluster %q, except what a config patch sets. Credentials signed by the old ones stop working.\n",
		cmp.Or(SecretNames(replaced), "no secret"), r.Cluster)
	text.WriteString("These are not replaced, so anyone who has a copy can still use them:\n")
	for _, e := range rotationplan.Exposures(replaced) {
		fmt.Fprintf(&text, "  %s: %s%s\n", e.Name, e.Allows, refusals[e.Name])
	}
	return Preview{Text: text.String() + "The cluster keeps running.", Seen: report.Seen{UID: rec.Ref.UID}}, nil
}
