package api

import (
	"github.com/ichor-project/ichor/activities/wire"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/cluster/live"
	"github.com/ichor-project/ichor/internal/model/plan"
	"github.com/ichor-project/ichor/internal/model/plan/rotationplan"
)

// TypeRotateSecrets replaces certificate authorities and keys of a cluster.
const TypeRotateSecrets = "RotateSecrets"

// RotateInput names a cluster and the secrets to replace.
type RotateInput struct {
	Cluster string `json:"cluster"`
	// Secrets are among cluster.SecretNames. None means all that the cluster's machine configs allow.
	Secrets []cluster.SecretName `json:"secrets,omitempty"`
	// OldTokens is how long tokens of the former service account key are accepted after the new one is in use. Without it, until no running
	// pod uses one.
	OldTokens *cluster.Duration `json:"oldTokens,omitempty"`
	// PauseBeforeSigning waits for the signal resume when all API servers publish the new service account key and none signs with it yet.
	PauseBeforeSigning bool `json:"pauseBeforeSigning,omitempty"`
	// LockOutOtherNodes goes on although Nodes that are no member of a group are Ready. They do not get the new secrets.
	LockOutOtherNodes bool `json:"lockOutOtherNodes,omitempty"`
	// ControlPlanesFirst continues a replacement of the machine token with the control planes, although worker nodes may still lack it.
	ControlPlanesFirst bool `json:"controlPlanesFirst,omitempty"`
	// State is carried through continue-as-new only.
	State *RotateState `json:"state,omitempty"`

	Problem string `json:"-"`
}

// UnmarshalJSON decodes strictly and remembers the problem.
func (in *RotateInput) UnmarshalJSON(b []byte) error {
	type plain RotateInput
	in.Problem = decodeStrict(b, (*plain)(in))
	return nil
}

// RotateState is carried through continue-as-new. Everything else is read again from the record.
type RotateState struct {
	// Left are the secrets that are not replaced yet.
	Left   []cluster.SecretName `json:"left"`
	Result RotateResult         `json:"result"`
}

// RotateResult says which secrets are new.
type RotateResult struct {
	Cluster cluster.Ref `json:"cluster"`
	// Secrets were replaced, and Kept cannot be, with the reasons.
	Secrets []cluster.SecretName `json:"secrets,omitempty"`
	Kept    []plan.Refusal       `json:"kept,omitempty"`
	// Exposures are all that this rotation has not replaced, with what each leaves open.
	Exposures []rotationplan.Exposure `json:"exposures,omitempty"`
	// Nodes counts the nodes that have proven to refuse the former secrets.
	Nodes int `json:"nodes"`
	// OtherNodes are no member of a group, and have not got the new secrets.
	OtherNodes []string `json:"otherNodes,omitempty"`
	// Restarted are the workloads that were restarted, since they may use the Kubernetes API.
	Restarted []live.WorkloadRef `json:"restarted,omitempty"`
	// Tokens are the Kubernetes Secrets with a new token of a service account; Encrypted counts those that were encrypted with the new key.
	Tokens    []string `json:"tokens,omitempty"`
	Encrypted int      `json:"encrypted,omitempty"`
	// OtherTokens are the Secrets in kube-system of bootstrap tokens that no machine config has. They stay valid.
	OtherTokens []string `json:"otherTokens,omitempty"`
	// Snapshots of etcd were stored before the first change and after the last.
	Snapshots []wire.SnapshotResult `json:"snapshots,omitempty"`
	Message   string                `json:"message"`
}

// Outcome says what was replaced.
func (r RotateResult) Outcome() string { return r.Message }
