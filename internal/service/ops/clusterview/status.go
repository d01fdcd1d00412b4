// Package clusterview reads the status of clusters from the store and from Temporal, and concludes their problems.
package clusterview

import (
	"context"
	"slices"
	"time"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/base/remedy"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/health"
	"github.com/ichor-project/ichor/internal/model/plan/outdated"
	"github.com/ichor-project/ichor/internal/service/ops/groupview"
	"github.com/ichor-project/ichor/internal/service/ops/report"
	"github.com/ichor-project/ichor/internal/service/ops/runs"
	"github.com/ichor-project/ichor/internal/service/ops/sourceview"
	"github.com/ichor-project/ichor/workflows/api"
)

// ClusterStatus is the answer of `ichor status`: the record in the store and, if Temporal answers, the running operations.
type ClusterStatus struct {
	Cluster    cluster.Ref     `json:"cluster"`
	Phase      cluster.Phase   `json:"phase"`
	Cloud      cluster.Cloud   `json:"cloud"`
	Talos      string          `json:"talos,omitempty"`
	Contract   string          `json:"contract,omitempty"`
	Kubernetes string          `json:"kubernetes,omitempty"`
	Image      string          `json:"image,omitempty"`
	Endpoint   string          `json:"endpoint,omitempty"`
	SpecDigest string          `json:"specDigest,omitempty"`
	Created    time.Time       `json:"created,omitzero"`
	Updated    time.Time       `json:"updated,omitzero"`
	Failure    string          `json:"failure,omitempty"`
	Lifecycle  *runs.Lifecycle `json:"lifecycle,omitempty"`
	Progress   *api.Progress   `json:"progress,omitempty"`
	// Health is ok, problem or unknown. State also tells a wait from a problem, and has the phases.
	Health string       `json:"health,omitempty"`
	State  report.State `json:"state,omitempty"`
	// Changing is set while nodes may lack the recorded versions.
	Changing *VersionChange    `json:"changing,omitempty"`
	Labels   map[string]string `json:"labels,omitempty"`
	// Owner is the source that follows the cluster.
	Owner *sourceview.Owner `json:"owner,omitempty"`
	// VersionsAhead are the versions of an unfinished upgrade that new control planes get, AheadSince a time before which none had them.
	VersionsAhead cluster.Components `json:"ahead,omitzero"`
	AheadSince    time.Time          `json:"aheadSince,omitzero"`
	sourceview.Holds
	// Doing is what the running operation and the node groups do now.
	Doing []Work `json:"doing,omitempty"`
	// NodeWork is the work on nodes that has outlived its operation.
	NodeWork []NodeWork `json:"nodeWork,omitempty"`
	// Upgrade is the status of a running upgrade, LastUpgrade the report of the last one.
	Upgrade     *api.UpgradeStatus `json:"upgrade,omitempty"`
	LastUpgrade string             `json:"lastUpgrade,omitempty"`
	Groups      []api.GroupStatus  `json:"groups,omitempty"`
	// Backup is the state of backups; nil if that is not known.
	Backup *BackupState `json:"backup,omitempty"`
	// BackupAttempts are the last scheduled and the last requested backup, if they still run or have failed since the last complete one.
	BackupAttempts []BackupAttempt `json:"backupAttempts,omitempty"`
	// Addons are those of the record.
	Addons []Addon `json:"addons,omitempty"`
	// Issuer is the cluster's OIDC issuer if the cloud trusts it, and Roles are those of its pods.
	Issuer string            `json:"issuer,omitempty"`
	Roles  []cluster.PodRole `json:"roles,omitempty"`
	// ControlPlanes are addresses of the machine API, from the record.
	ControlPlanes []cluster.NodeAddress `json:"controlPlanes,omitempty"`
	// Survivors are the worker nodes that are protected since a restore.
	Survivors []string `json:"survivors,omitempty"`
	// KeptVolumes are those that deleted clusters with this name have left in the cloud.
	KeptVolumes []cluster.ControllerResource `json:"keptVolumes,omitempty"`
	// Conditions are those of all groups, by type.
	Conditions health.Conditions `json:"conditions,omitempty"`
	// Problems are the problems with their remedies.
	Problems []report.Problem `json:"troubles,omitempty"`
	// Notes tell of what is wrong, and stops nothing.
	Notes []report.Problem `json:"notes,omitempty"`
	// Refused has the refused signals of workflows other than the last run and the groups.
	Refused []Refusals `json:"refused,omitempty"`
	// Workers is why no operation continues; empty while a worker runs.
	Workers string `json:"workers,omitempty"`
	// Unknown lists what could not be read, with the reasons.
	Unknown []string `json:"unknown,omitempty"`

	// Unfinished is what the record lacks of a change that has begun.
	Unfinished []string `json:"-"`
	// WaitsForPerson says that something goes on only after a person has approved or resumed it.
	WaitsForPerson bool `json:"waitsForPerson,omitempty"`
	// PhaseText is Phase for people, and Nodes are the nodes of all groups, ready only as far as that is known.
	PhaseText string             `json:"phaseText,omitempty"`
	Nodes     []api.MemberStatus `json:"nodes,omitempty"`
	report.Warned

	// cli has the settings for advised commands of temporal.
	cli remedy.Temporal
	// lost are the node groups of the record that Temporal does not have.
	lost []string
	// unmanaged says why, and barred that the installation may not work on the cluster.
	unmanaged report.Problem
	barred    bool
	// record is the cluster's. unlocked says that Temporal has answered, and no operation runs.
	record   cluster.Record
	unlocked bool
	// listed says that the group of the control planes has the cloud's list of its machines; only set while it has no member.
	listed bool
	// unasked says that the groups could not be asked, for lack of Temporal or of a worker.
	unasked bool
	// brief says that a run which has ended is not queried: a worker would have to replay it.
	brief bool
	// unlisted is the number of ready nodes that a brief state lacks, since their groups are at rest.
	unlisted int
	// uncounted says that the cluster is recorded as ready, and that not all groups know their nodes.
	uncounted bool
	// ofGroups are the problems that the conditions of the groups have.
	ofGroups []report.Problem
	// cutOff are the problems of querySteps.
	cutOff []report.Problem
	// unmet is what the last run has left, if that was an apply.
	unmet []report.Problem
	// loss says why the cluster would be lost with the machine of the store.
	loss []report.Problem
	// typos are those of its stored documents.
	typos []report.Problem
	// misplaced are the cluster's runs that wait on a task queue without a worker for them.
	misplaced runs.StrandedRuns
}

// ReadStatus answers also without Temporal, with what is unknown.
func ReadStatus(ctx context.Context, q *runs.TaskQueue, name string) (ClusterStatus, error) {
	st, err := runs.StoreOf(ctx, q.Installation)
	if err != nil {
		return ClusterStatus{}, err
	}
	rec, missing := runs.ReadRecord(ctx, st, name)
	if missing != nil && !fault.Is(missing, fault.NotFound) {
		return ClusterStatus{}, missing
	}
	s := stateOf(name, rec)
	s.cli = q.Installation.TemporalCLI()
	if s.Owner, err = sourceview.OwnerOf(ctx, st, rec); err != nil {
		s.Unknown = append(s.Unknown, "its source: "+err.Error())
	}
	t, err := q.Installation.Temporal(ctx)
	if err != nil {
		if missing != nil {
			return s, missing
		}
		s.readStore(ctx, q, st, err)
		s.Conclude(time.Now())
		return s, nil
	}
	s.readAll(ctx, q, t, st, q.ForeignRuns(ctx, t, runs.IDsOf(name)))
	if s.Workers == "" {
		s.addRefused(ctx, t)
	}
	if l := s.Lifecycle; l != nil {
		if l.Type == api.TypeApplyCluster {
			l.Origin = originOf(ctx, t, q.Installation.Payloads(), name, l.RunID)
		}
		if l.RunsAs() == api.TypeRollingUpgrade && !l.Running && !l.ChangedNothing {
			s.LastUpgrade = lastUpgrade(ctx, t, name, l.RunID)
		}
	}
	s.Survivors = s.survivors()
	s.Conclude(time.Now())
	if missing != nil && (s.Lifecycle == nil || !s.Lifecycle.Running) && len(s.misplaced) == 0 {
		return s, missing
	}
	return s, nil
}

// stateOf returns what the record says.
func stateOf(name string, rec cluster.Record) ClusterStatus {
	if rec.Phase == cluster.PhaseDeleted { // the record keeps them for a recovery
		rec.Roles = cluster.Roles{}
	}
	return ClusterStatus{
		Cluster: cluster.Ref{Name: name, UID: rec.Ref.UID}, Phase: rec.Phase, Cloud: rec.Spec.Cloud, Talos: rec.Pinned.TalosVersion,
		Contract: rec.Pinned.Contract, Kubernetes: rec.Pinned.KubernetesVersion, Image: rec.Pinned.Image, Endpoint: rec.Endpoint,
		SpecDigest: rec.SpecDigest, Created: rec.CreatedAt, Updated: rec.UpdatedAt, Failure: rec.Failure, ControlPlanes: rec.ControlPlanes,
		Labels: rec.Labels, VersionsAhead: rec.VersionsAhead, AheadSince: rec.AheadSince, record: rec,
		Holds:      sourceview.HoldsOf(rec, time.Now()),
		Unfinished: outdated.UnfinishedChange(rec), KeptVolumes: cluster.KeptResources(name, rec.KeptVolumes()),
		Issuer: rec.Roles.Web.Issuer, Roles: rec.Roles.Pods,
	}
}

// nodes returns the members of all groups or, without groups, the nodes in the progress of the last run. Once that has ended,
// it does not know whether they are ready.
func (s ClusterStatus) nodes(now time.Time) []api.MemberStatus {
	var out []api.MemberStatus
	for _, g := range s.Groups {
		out = append(out, groupview.MemberRows(groupview.AsKnown(g, now))...)
	}
	if len(out) == 0 && s.Progress != nil {
		out = displayPhases(s.Progress.Nodes)
		for i := range out {
			if out[i].Phase == api.MemberReady && s.unlocked {
				out[i].Phase, out[i].Since = groupview.PhaseUnknown, time.Time{}
			}
		}
	}
	return out
}

// addConditions sets those of the groups and of the nodes, those of the cluster while it is meant to be ready, and what they tell people.
func addConditions(s *ClusterStatus, now time.Time) {
	if len(s.backupProblem(now)) == 0 { // this command may have seen a backup that the workers do not know yet
		s.Groups = slices.Clone(s.Groups)
		for i := range s.Groups {
			s.Groups[i].Backups = nil
		}
	}
	_, lockedOut := lockOut(*s)
	c := groupview.Cluster{Record: s.record, Operating: s.Lifecycle != nil && s.Lifecycle.Running, LockedOut: len(lockedOut) > 0}.Conclude(s.Groups, now)
	s.Groups, s.ofGroups, s.Notes, s.Unknown = c.Groups, c.Problems, c.Notes, append(s.Unknown, c.Unknown...)
	s.Addons = addonsOf(s.record, c.All)
	var each []health.Conditions
	for _, g := range s.Groups {
		each = append(each, g.Conditions)
	}
	if s.Phase == cluster.PhaseReady {
		s.Conditions = health.OfCluster(each, !s.unasked && len(each) >= len(s.record.GroupWorkflows))
	}
}

func displayPhases(nodes []api.MemberStatus) []api.MemberStatus {
	out := slices.Clone(nodes)
	for i := range out {
		out[i].Phase = groupview.DisplayPhase(out[i])
	}
	return out
}
