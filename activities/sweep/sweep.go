package sweep

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/ichor-project/ichor/activities"
	"github.com/ichor-project/ichor/activities/attempt"
	"github.com/ichor-project/ichor/activities/backup"
	"github.com/ichor-project/ichor/activities/reach"
	"github.com/ichor-project/ichor/activities/wire"
	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/cloud"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/plan/repairplan"
)

// Schedules manages the schedules of sweeps.
type Schedules interface {
	// EnsureSchedule creates or updates the schedule of a cluster.
	EnsureSchedule(ctx context.Context, ref cluster.Ref, s wire.SweepSettings) error
	// RenewSchedule gives an existing schedule the settings and the encryption key of this
	// worker. An absent one is success: the cluster is being deleted.
	RenewSchedule(ctx context.Context, ref cluster.Ref, s wire.SweepSettings) error
	// DeleteSchedule deletes the schedule. An absent one is success.
	DeleteSchedule(ctx context.Context, ref cluster.Ref) error
}

// Owners asks node groups for their machines.
type Owners interface {
	// Claims returns the machine ids, Ichor's and the cloud's, of the node groups with these
	// workflow ids. Errors: Unavailable when one of the workflows does not answer, was
	// terminated or does not exist. Earlier answers of groups that have not changed since may
	// stand in, but only if they claim all listed machines.
	Claims(ctx context.Context, groups []string, listed []cloud.Machine) ([]string, error)
}

// IsClaimed reports whether one of a machine's ids is among those of Owners.Claims.
func IsClaimed(m cloud.Machine, ids []string) bool {
	return slices.Contains(ids, m.Ref.Cloud) || slices.Contains(ids, m.Ref.ID)
}

// Sweeps schedules sweeps and finds the orphans of a cluster.
type Sweeps struct {
	// Kept is needed for ForgetGoneVolumes only.
	Kept KeptVolumes

	Store     activities.Store
	Clouds    activities.Clouds
	Schedules Schedules
	Owners    Owners
	Settings  wire.SweepSettings
	// Kube renews the list of what a cluster's controllers made, and finds local volumes. It may be nil in tests of other activities.
	Kube *activities.KubeClients
	// Backups may be nil where no backups are scheduled. BackupEvery is the worker's setting.
	Backups     backup.BackupSchedules
	BackupEvery time.Duration

	// renewed has the uids of clusters whose schedules this worker has renewed, with the time between backups.
	renewed sync.Map
}

// EnsureSweepInput names a cluster.
type EnsureSweepInput struct {
	Ref cluster.Ref `json:"ref"`
}

// EnsureSweep schedules sweeps and backups of etcd for a cluster, unless the settings of the
// worker or the spec switch them off.
func (s *Sweeps) EnsureSweep(ctx context.Context, in EnsureSweepInput) error {
	defer attempt.Heartbeat(ctx, "scheduling sweeps")()
	if _, err := s.ensureBackups(ctx, in.Ref, nil); err != nil {
		return err
	}
	if s.Settings.Mode == wire.SweepOff || s.Settings.Mode == "" {
		return nil
	}
	return s.Schedules.EnsureSchedule(ctx, in.Ref, s.Settings)
}

// DeleteSweep deletes the schedules of EnsureSweep. Absent ones are success. Schedules are
// named after the cluster, so it keeps those of a later cluster with the same name.
func (s *Sweeps) DeleteSweep(ctx context.Context, in EnsureSweepInput) error {
	defer attempt.Heartbeat(ctx, "ending sweeps")()
	switch rec, _, err := s.Store.Record(ctx, in.Ref.Name); {
	case err == nil && rec.Ref != in.Ref:
		return nil
	case err != nil && !fault.Is(err, fault.NotFound):
		return err
	}
	if s.Backups != nil {
		if err := s.Backups.DeleteBackups(ctx, in.Ref); err != nil {
			return err
		}
	}
	return s.Schedules.DeleteSchedule(ctx, in.Ref)
}

// FindOrphansInput names a cluster and has the result of the previous sweep.
type FindOrphansInput struct {
	Ref cluster.Ref   `json:"ref"`
	Age time.Duration `json:"age"`
	// Suspects are the cloud ids that the previous sweep found in no node group.
	Suspects []string `json:"suspects,omitempty"`
	// Since is how long each suspect has been in no node group, by Temporal's clock: those of
	// clouds and workers may differ.
	Since map[string]time.Duration `json:"since,omitempty"`
}

// FindOrphansResult is the result of one sweep.
type FindOrphansResult struct {
	// Unclaimed are the cloud ids of machines in no node group, sorted.
	Unclaimed []string `json:"unclaimed,omitempty"`
	// Orphans were unclaimed in two sweeps and for long enough. Planes are control planes of
	// which the same is true; no sweep deletes them, since they may run a member of etcd.
	Orphans []cloud.Machine `json:"orphans,omitempty"`
	Planes  []cloud.Machine `json:"planes,omitempty"`
	// Spared describes the orphans that are not deleted, since they have local volumes or that is not known.
	Spared []string `json:"spared,omitempty"`
	// Mode is the mode of the worker that did the sweep.
	Mode wire.SweepMode `json:"mode,omitempty"`
	Seen int            `json:"seen"`
	// Skipped is the reason why nothing was compared.
	Skipped string `json:"skipped,omitempty"`
}

// FindOrphans compares the machines that have the cluster's tags with those of its node
// groups. It changes nothing but what ReconcilePool and RemoveTalosListener do.
// Groups are asked after the list was made, so that a machine that is created in between is no orphan.
func (s *Sweeps) FindOrphans(ctx context.Context, in FindOrphansInput) (FindOrphansResult, error) {
	defer attempt.Heartbeat(ctx, "comparing machines with node groups")()
	if err := s.renew(ctx, in.Ref); err != nil {
		return FindOrphansResult{}, err
	}
	out := FindOrphansResult{Mode: s.Settings.Mode}
	if out.Mode == wire.SweepOff {
		out.Skipped = "sweeps are disabled by --sweep"
		return out, nil
	}
	rec, _, err := activities.ReadRecord(ctx, s.Store, in.Ref)
	if err == nil {
		err = s.removeListener(ctx, rec)
	}
	if err != nil {
		return out, err
	}
	if rec.Phase != cluster.PhaseReady {
		out.Skipped = "the cluster is " + string(rec.Phase)
		return out, nil
	}
	p, _, err := s.Clouds.Open(ctx, rec.Spec.Cloud)
	if err != nil {
		return out, err
	}
	s.Kube.RefreshControllerObjects(ctx, rec, p)
	s.Kube.ReconcilePool(ctx, p, cloud.Owner{Cluster: rec.Ref})
	machines, err := p.ListMachines(ctx, cloud.Owner{Cluster: rec.Ref})
	if err != nil {
		return out, err
	}
	claimed, err := s.Owners.Claims(ctx, groupsOf(rec, machines), machines)
	if err != nil {
		if fault.Is(err, fault.Unavailable, fault.NotYet) {
			out.Skipped = err.Error()
			return out, nil
		}
		return out, err
	}
	out.Seen = len(machines)
	for _, m := range machines {
		if IsClaimed(m, claimed) {
			continue
		}
		out.Unclaimed = append(out.Unclaimed, m.Ref.Cloud)
		switch {
		case !slices.Contains(in.Suspects, m.Ref.Cloud) || in.Since[m.Ref.Cloud] < s.age(in):
		case m.Role == cluster.RoleWorker:
			out.Orphans = append(out.Orphans, m)
		default:
			out.Planes = append(out.Planes, m)
		}
	}
	slices.Sort(out.Unclaimed)
	if out.Mode == wire.SweepDelete {
		out.Orphans, out.Spared = s.spare(ctx, rec, out.Orphans)
	}
	return out, nil
}

// removeListener removes the one for the machine API that a run has left which was terminated while it let new administrators in.
func (s *Sweeps) removeListener(ctx context.Context, rec cluster.Record) error {
	if len(rec.Former.Admins) == 0 {
		return nil
	}
	p, _, err := s.Clouds.Open(ctx, rec.Spec.Cloud)
	if err != nil {
		return err
	}
	return reach.RemoveTalosListener(ctx, p, rec, p.Capabilities().Poll)
}

// spare returns the orphans that may be deleted, and says of the others why they stay.
func (s *Sweeps) spare(ctx context.Context, rec cluster.Record, orphans []cloud.Machine) (rest []cloud.Machine, spared []string) {
	var names []string
	var nodes []activities.CheckedNode
	for _, m := range orphans {
		names = append(names, m.Name)
		stopped := m.State == cloud.MachineStopped // it cannot register its Node object again
		nodes = append(nodes, activities.CheckedNode{Name: m.Name, Group: m.Ref.Owner.Group, Address: m.Address(), Silent: stopped, Joined: stopped})
	}
	claims, err := s.Kube.Data().LocalVolumes(ctx, wire.KubeTarget{Ref: rec.Ref}, nodes)
	refused, _ := s.Kube.Resets.Refusals(ctx, rec.Ref, names) // the pool checks again
	for _, m := range orphans {
		switch {
		case refused[m.Name] != "":
			spared = append(spared, fmt.Sprintf("%s (%s), which %s", m.Name, m.Ref.Cloud, refused[m.Name]))
		case m.State == cloud.MachineStopped && activities.GroupOf(rec, m.Role, m.Ref.Owner.Group) != nil:
			spared = append(spared, fmt.Sprintf("%s (%s), which stays until it is started, since no spec tells its volumes", m.Name, m.Ref.Cloud))
		case rec.DrainOf(m.Ref.Owner.Group).DeleteLocalVolumes, err == nil && len(claims[m.Name]) == 0:
			rest = append(rest, m)
		case err != nil:
			spared = append(spared, fmt.Sprintf("%s (%s), which stays until its volumes can be checked: %v", m.Name, m.Ref.Cloud, err))
		default:
			spared = append(spared,
				fmt.Sprintf("%s (%s), which stays for its local volumes: %s", m.Name, m.Ref.Cloud, repairplan.DescribeClaims(claims[m.Name])))
		}
	}
	return rest, spared
}

// groupsOf returns the workflow ids of all node groups that may own machines: those in the
// record and those in the tags of machines. A store that was restored from a backup may not
// know the newest group.
func groupsOf(rec cluster.Record, machines []cloud.Machine) []string {
	out := slices.Clone(rec.GroupWorkflows)
	for _, m := range machines {
		if id := cluster.GroupID(rec.Ref.Name, m.Ref.Owner.Group); m.Ref.Owner.Group != "" && !slices.Contains(out, id) {
			out = append(out, id)
		}
	}
	return out
}

// renew gives a cluster's schedules the settings of this worker, once, and again when the spec has another time
// between backups. A schedule keeps the settings, and the key by which its argument was encrypted, until it is
// updated.
func (s *Sweeps) renew(ctx context.Context, ref cluster.Ref) error {
	last, done := s.renewed.Load(ref.UID)
	if !done {
		if err := s.Schedules.RenewSchedule(ctx, ref, s.Settings); err != nil {
			return err
		}
	}
	every, err := s.ensureBackups(ctx, ref, last)
	if err == nil {
		s.renewed.Store(ref.UID, every)
	}
	return err
}

// ensureBackups ensures the schedule of backups, unless the time between them is still the last one, and returns
// that time.
func (s *Sweeps) ensureBackups(ctx context.Context, ref cluster.Ref, last any) (time.Duration, error) {
	if s.Backups == nil {
		return 0, nil
	}
	rec, _, err := activities.ReadRecord(ctx, s.Store, ref)
	if err != nil {
		return 0, err
	}
	every := rec.Spec.Backup.Interval(s.BackupEvery)
	if last == any(every) {
		return every, nil
	}
	return every, s.Backups.EnsureBackups(ctx, ref, every)
}

// age is how long a machine must have been unclaimed, less a tenth: the time between two
// sweeps varies a little.
func (s *Sweeps) age(in FindOrphansInput) time.Duration {
	age := s.Settings.Age
	if age <= 0 {
		age = in.Age
	}
	return age - age/10
}
