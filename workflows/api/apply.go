package api

import (
	"encoding/json"

	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/cluster/decode"
	"github.com/ichor-project/ichor/internal/model/cluster/input"
	"github.com/ichor-project/ichor/internal/model/cluster/live"
	"github.com/ichor-project/ichor/internal/model/plan/driftplan"
	"github.com/ichor-project/ichor/internal/model/plan/upgradeplan"
)

const (
	// TypeApplyCluster creates the cluster of a spec, or changes it to what the spec says. It runs under
	// cluster.LifecycleID, the lock of the cluster.
	TypeApplyCluster = "ApplyCluster"

	// MemoOrigin is the memo field of a run of ApplyCluster that holds the Origin of its input.
	MemoOrigin = "ichorOrigin"
)

// ApplyInput is a cluster spec that refers to its files by digest, as in ProvisionInput, and what may
// be done to reach it. Decoding never fails, so that bad input becomes one clear error.
type ApplyInput struct {
	cluster.Cluster
	// Strategy overrides fields of the spec's updates.
	Strategy upgradeplan.UpgradeStrategy `json:"strategy,omitzero"`
	StrategyMerge
	// RemoveGroups are node groups that the spec lacks and whose deletion is confirmed. A spec that
	// lacks another group is Invalid. Unknown names are ignored.
	RemoveGroups []string `json:"removeGroups,omitempty"`
	Removals
	// Restore applies all manifests and Secrets again. Without it they stay as people and controllers
	// have changed them in the cluster.
	Restore bool `json:"restore,omitempty"`
	// DriftOnly refuses the run if it would change versions, configs or machines of existing nodes (Conflict).
	DriftOnly bool `json:"driftOnly,omitempty"`
	// From is the digest of the recorded spec for which the change was reviewed. If the cluster has
	// another one, nothing is changed (Conflict). It is ignored for a cluster that does not exist.
	From string `json:"from,omitempty"`
	// Origin says where the spec comes from. If a source has started the run, its cluster must belong to that source.
	Origin *SpecOrigin `json:"origin,omitempty"`
	// State is carried through continue-as-new only.
	State *UpgradeState `json:"state,omitempty"`

	// Problem is why strict decoding failed, without values.
	Problem string `json:"-"`
}

// Removals are the approvals for deleting machines and objects that a spec no longer has.
type Removals struct {
	// Shrink confirms that groups with more machines than their max are reduced to it. Without it
	// these machines stay.
	Shrink bool `json:"shrink,omitempty"`
	// ShrinkGroups limits Shrink to these groups; empty for all.
	ShrinkGroups []string `json:"shrinkGroups,omitempty"`
	// Prune confirms that objects are deleted that only removed manifests contain. Without it they stay.
	Prune bool `json:"prune,omitempty"`
	// RemoveAddons are addons that the spec lacks and whose removal is confirmed. Without it, or Prune, their objects stay.
	RemoveAddons []string `json:"removeAddons,omitempty"`
	// Lose names the local volumes that may be lost with the machines that the change deletes.
	Lose live.LossConsent `json:"lose,omitempty"`
}

// SpecOrigin names the file and the commit of a spec. Every field may be empty.
type SpecOrigin struct {
	// Source is the name of the source that follows the repository.
	Source string `json:"source,omitempty" text:"verbatim"`
	// Repository is its URL, without credentials. Path is the spec file in it.
	Repository string `json:"repository,omitempty" text:"verbatim"`
	Path       string `json:"path,omitempty" text:"verbatim"`
	Commit     string `json:"commit,omitempty" text:"verbatim"`
	Author     string `json:"author,omitempty" text:"verbatim"`
	// Subject is the first line of the commit's message.
	Subject string `json:"subject,omitempty" text:"verbatim"`
}

// UnmarshalJSON remembers every problem, by field and without values. Together with Dropped it is as strict as the CLI.
func (in *ApplyInput) UnmarshalJSON(b []byte) error { return in.decode(b, decode.Stored) }

func (in *ApplyInput) decode(b []byte, into func([]byte, any) (input.Positions, error)) error {
	type plain ApplyInput
	var fields map[string]json.RawMessage
	if json.Unmarshal(b, &fields) == nil && len(fields["state"]) > 0 { // an earlier run has written it
		if problem := decodeStrict(fields["state"], &in.State); problem != "" {
			in.Problem = "state: " + problem
			return nil
		}
		delete(fields, "state")
		rest, err := json.Marshal(fields)
		if err != nil {
			return err
		}
		b = rest
	}
	written, err := into(b, (*plain)(in))
	if err == nil {
		err = emptyFields(in.Spec, written)
	}
	if err != nil {
		in.Problem = err.Error()
	}
	in.Cleared = clearedIn(b)
	upgradeplan.AcceptStage(&in.Strategy)
	return nil
}

// ApplyResult is the report of ApplyCluster. After a change of a cluster it has all fields of
// UpgradeResult.
type ApplyResult struct {
	UpgradeResult
	Endpoint string `json:"endpoint,omitempty"`
	// Created says that the run has created the cluster, or finished its creation. Machines is the
	// number of its nodes then.
	Created  bool `json:"created,omitempty"`
	Machines int  `json:"machines,omitempty"`
	// Missing is that of ProvisionResult.
	Missing []MissingNode `json:"missing,omitempty"`
	// Unchanged says that the cluster was as the spec says, and that nothing was changed.
	Unchanged bool `json:"unchanged,omitempty"`
	// Corrected names what had been changed without Ichor and was put right.
	Corrected []string `json:"corrected,omitempty"`
	// Differences are those that a comparison has found after the change. Unknown says what gave no answer to it.
	Differences []driftplan.Difference `json:"differences,omitempty"`
	Unknown     []string               `json:"unknown,omitempty"`
}

// IsMet reports whether the cluster was seen to be as its spec says.
func (r ApplyResult) IsMet() bool { return len(driftplan.Unmet(r.Differences))+len(r.Unknown) == 0 }
