package activities

import (
	"context"
	"slices"
	"time"

	"github.com/ichor-project/ichor/activities/attempt"
	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/cluster/input"
	"github.com/ichor-project/ichor/internal/model/cluster/validate"
	"github.com/ichor-project/ichor/internal/model/plan"
	"github.com/ichor-project/ichor/internal/model/plan/upgradeplan"
)

// RecordChange is a change of a record; zero fields change nothing.
type RecordChange struct {
	Ref              cluster.Ref           `json:"ref"`
	Phase            cluster.Phase         `json:"phase,omitempty"`
	Pinned           *cluster.Pinned       `json:"frozen,omitempty"`
	Endpoint         string                `json:"endpoint,omitempty"`
	BootstrapMachine string                `json:"bootstrapMachine,omitempty"`
	GroupWorkflows   []string              `json:"entities,omitempty"` // added
	ControlPlanes    []cluster.NodeAddress `json:"controlPlanes,omitempty"`
	// StillRestoring keeps the record's Restoring, which ControlPlanes end otherwise.
	StillRestoring bool           `json:"stillRestoring,omitempty"`
	Failure        string         `json:"failure,omitempty"`
	Pending        []cluster.Work `json:"due,omitempty"` // added
	// Unfinished says that nodes are about to get settings that the record lacks. Its own count as a corrective change from then on.
	Unfinished bool `json:"unfinished,omitempty"`
	// Untouched are the groups whose nodes get none of those settings.
	Untouched []string `json:"untouched,omitempty"`
	// UnlessReady refuses the change if the cluster is ready.
	UnlessReady bool `json:"unlessReady,omitempty"`
	// VersionsAhead are versions that a control plane has. Older ones than the record knows are ignored.
	VersionsAhead cluster.Components `json:"ahead,omitzero"`
	// Restored is the latest time of the data to which etcd returns. Versions that are ahead only since then are forgotten.
	Restored time.Time `json:"restored,omitzero"`
	// Survivors take the place of those of an earlier restore.
	Survivors *cluster.Survivors `json:"survivors,omitempty"`
	// Released is the name of a former image that was released. Holding is an image that is about to
	// be used: it counts as a former one until a stage of an upgrade records it, so that it is
	// released when the cluster is deleted before.
	Released string               `json:"released,omitempty"`
	Holding  *cluster.FormerImage `json:"holding,omitempty"`
	// LeftTalos is the version of a former image that is not needed any more. That of a pool has no name.
	LeftTalos string `json:"leftTalos,omitempty"`
	// RepairOn ends cluster.TemporalNamespace.RepairOff.
	RepairOn bool `json:"repairOn,omitempty"`
	// Labels take the place of the cluster's.
	Labels map[string]string `json:"labels,omitempty"`
	// Pool takes the place of that of the spec.
	Pool cluster.Source `json:"pool,omitzero"`
	// Resize is the part of a refused change that is recorded all the same.
	Resize *Resize `json:"resize,omitempty"`
	// Pause and Soak are ignored unless they follow those of the record.
	Pause cluster.Pause `json:"pause,omitzero"`
	Soak  cluster.Soak  `json:"soak,omitzero"`
}

// UpdateRecord applies a change and returns the new record. Safe to repeat. Errors: NotFound; Conflict
// when the name belongs to another uid or the phase cannot follow; Unsafe when the record has another
// bootstrap machine, or against UnlessReady.
func (r *Records) UpdateRecord(ctx context.Context, in RecordChange) (cluster.Record, error) {
	defer attempt.Heartbeat(ctx, "updating the record")()
	return SwapRecord(ctx, r.Store, r.Now, in.Ref, func(rec *cluster.Record) (bool, error) {
		if err := NotReady(*rec, in.Ref); err != nil && in.UnlessReady {
			return false, err
		}
		if err := r.replacePool(ctx, rec, in.Pool); err != nil {
			return false, err
		}
		if err := r.resize(ctx, rec, in.Resize); err != nil {
			return false, err
		}
		if err := relabel(rec, in.Labels); err != nil {
			return false, err
		}
		rec.Temporal.RepairOff = rec.Temporal.RepairOff && !in.RepairOn
		if in.Survivors != nil {
			rec.Survivors = *in.Survivors
		}
		if in.Unfinished {
			rec.HealthySettings = healthySettings(*rec)
			rec.Untouched = slices.DeleteFunc(UntouchedGroups(*rec, rec.Spec), func(g string) bool { return !slices.Contains(in.Untouched, g) })
			rec.Pending.Add(cluster.Work{Kind: cluster.WorkGroups})
		}
		return true, ApplyChange(rec, in)
	})
}

// ApplyChange changes a record in memory.
func ApplyChange(rec *cluster.Record, in RecordChange) error {
	if in.BootstrapMachine != "" {
		if rec.BootstrapMachine != "" && rec.BootstrapMachine != in.BootstrapMachine {
			return fault.New(fault.Unsafe, "choose the bootstrap machine",
				"etcd was bootstrapped on machine %s; a second bootstrap on %s would make a second cluster", rec.BootstrapMachine, in.BootstrapMachine)
		}
		rec.BootstrapMachine = in.BootstrapMachine
	}
	if in.Phase != "" && in.Phase != rec.Phase {
		if !slices.Contains(phaseAfter[rec.Phase], in.Phase) {
			return fault.New(fault.Conflict, "change the cluster's phase", "it is %s and cannot become %s", rec.Phase, in.Phase)
		}
		enter(rec, in.Phase)
	}
	if in.Pinned != nil {
		fill(&rec.Pinned, *in.Pinned)
	}
	AddObservedAhead(rec, in.VersionsAhead)
	dropAhead(rec, in.Restored)
	hold(rec, in.Pause, in.Soak)
	if in.Endpoint != "" {
		rec.Endpoint = in.Endpoint
	}
	rec.GroupWorkflows = append(rec.GroupWorkflows, plan.Except(in.GroupWorkflows, rec.GroupWorkflows)...)
	if in.ControlPlanes != nil {
		recordControlPlanes(rec, in)
	}
	if in.Failure != "" {
		rec.Failure = in.Failure
	}
	rec.Pending.Add(in.Pending...)
	changeFormer(rec, in)
	return nil
}

func recordControlPlanes(rec *cluster.Record, in RecordChange) {
	if rec.ControlPlanes = in.ControlPlanes; !in.StillRestoring {
		rec.Replica.PendingLoss = rec.Replica.PendingLoss && !rec.RestoresReplica()
		rec.Restoring = cluster.Restoring{}
	}
}

// changeFormer adds a held image to the former ones, and removes a released one.
func changeFormer(rec *cluster.Record, in RecordChange) {
	if h := in.Holding; h != nil && h.Image != rec.Pinned.Image && !slices.Contains(rec.Former.Images, *h) {
		rec.Former.Images = append(rec.Former.Images, *h)
	}
	if in.Released+in.LeftTalos != "" {
		rec.Former.Images = slices.DeleteFunc(rec.Former.Images, func(f cluster.FormerImage) bool {
			return f.Image == in.Released && (f.Image != "" || f.TalosVersion == in.LeftTalos)
		})
	}
}

// relabel gives a record the labels of a workflow's input, if that has any. Errors: Invalid.
func relabel(rec *cluster.Record, labels map[string]string) error {
	var problems input.Problems
	if validate.Labels(plan.LabelsField, labels, &problems); len(problems) == 0 && len(labels) > 0 {
		rec.Relabel(labels)
	}
	return fault.Wrap(fault.Invalid, "record the labels", problems.Err())
}

func hold(rec *cluster.Record, pause cluster.Pause, soak cluster.Soak) {
	if pause.Follows(rec.Pause) {
		rec.Pause = pause
	}
	if soak.Follows(rec.Soak) {
		rec.Soak = soak
	}
}

// enter changes the phase, and forgets what belongs to the one before.
func enter(rec *cluster.Record, phase cluster.Phase) {
	rec.Phase, rec.Failure = phase, ""
	if phase == cluster.PhaseReady && rec.Recovery != nil {
		rec.Recovery, rec.Replica.PendingLoss = nil, false
	}
}

// phaseAfter lists the phases that may follow a phase, so that a delayed attempt cannot restore an
// earlier one.
var phaseAfter = map[cluster.Phase][]cluster.Phase{
	cluster.PhaseCreating: {cluster.PhaseReady, cluster.PhaseFailed, cluster.PhaseDeleting, cluster.PhaseDeleted},
	cluster.PhaseFailed:   {cluster.PhaseReady, cluster.PhaseDeleting, cluster.PhaseDeleted},
	cluster.PhaseReady:    {cluster.PhaseFailed, cluster.PhaseDeleting},
	cluster.PhaseDeleting: {cluster.PhaseDeleted},
}

// fill sets the fields of have that are empty. Only the id of an image may change.
func fill(have *cluster.Pinned, add cluster.Pinned) {
	keep := func(into *string, v string) {
		if *into == "" {
			*into = v
		}
	}
	if have.TalosVersion == "" { // later only a change of the pool sets them, also to none
		have.OwnImages = add.OwnImages
	}
	keep(&have.Contract, add.Contract)
	keep(&have.TalosVersion, add.TalosVersion)
	keep(&have.KubernetesVersion, add.KubernetesVersion)
	keep(&have.Schematic, add.Schematic)
	keep(&have.Image, add.Image)
	keep(&have.ImageURL, add.ImageURL)
	keep(&have.InstallerImage, add.InstallerImage)
	keep(&have.Bundle, add.Bundle)
	// A deleted image is imported again and gets a new id. The id of another image is ignored: it
	// comes from a workflow that began before an upgrade.
	if add.ImageID != "" && (add.Image == "" || add.Image == have.Image) {
		have.ImageID = add.ImageID
	}
	keep(&have.Arch, add.Arch)
	if len(have.Variants) == 0 {
		have.Variants = add.Variants
	}
	for _, v := range add.Variants {
		if v.ImageID != "" {
			*have = have.WithImageID(v.Image, v.ImageID)
		}
	}
	if len(have.BaseConfig) == 0 {
		have.BaseConfig = add.BaseConfig
	}
}

// AddObservedAhead adds versions that a control plane has already. If the record did not know them, it is not known since when.
func AddObservedAhead(rec *cluster.Record, has cluster.Components) {
	known := upgradeplan.VersionsAhead(*rec, cluster.Components{})
	rec.VersionsAhead = upgradeplan.VersionsAhead(*rec, has)
	if rec.VersionsAhead != known || known == (cluster.Components{}) {
		rec.AheadSince = time.Time{}
	}
}

// AddPlannedAhead adds versions that a control plane is about to get.
func AddPlannedAhead(rec *cluster.Record, gets cluster.Components, now time.Time) {
	known := rec.VersionsAhead
	rec.VersionsAhead = upgradeplan.VersionsAhead(*rec, gets)
	if known == (cluster.Components{}) && rec.VersionsAhead != known {
		rec.AheadSince = now.UTC()
	}
}

// dropAhead forgets the versions that are ahead if etcd returns to a time before them. The zero time is an unknown one.
func dropAhead(rec *cluster.Record, restored time.Time) {
	if !restored.IsZero() && restored.Before(rec.AheadSince) {
		rec.VersionsAhead, rec.AheadSince = cluster.Components{}, time.Time{}
	}
}
