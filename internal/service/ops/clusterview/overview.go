package clusterview

import (
	"cmp"
	"slices"
	"time"

	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/health"
	"github.com/ichor-project/ichor/internal/service/ops/runs"
	"github.com/ichor-project/ichor/workflows/api"
)

// Overview is what a row of the console shows besides that of `ichor list`.
type Overview struct {
	Provider string `json:"provider,omitempty"`
	Zone     string `json:"zone,omitempty"`
	// Backup is nil if the state of the backups is not known, or the cluster is not ready.
	Backup         *BackupState    `json:"backup,omitempty"`
	BackupAttempts []BackupAttempt `json:"backupAttempts,omitempty"`
	// Running is the operation that runs, and Steps are its steps, as far as they are known.
	Running *runs.Lifecycle  `json:"running,omitempty"`
	Steps   []api.StepStatus `json:"steps,omitempty"`
	// Ready is how many of the Nodes are known to be ready. Both are zero unless all groups of a ready cluster know their nodes.
	Nodes int `json:"nodes,omitempty"`
	Ready int `json:"ready,omitempty"`
}

func (s ClusterStatus) overview() *Overview {
	o := &Overview{Provider: s.Cloud.Provider, Zone: s.Cloud.Zone, Backup: s.Backup, BackupAttempts: s.BackupAttempts}
	if l := s.Lifecycle; l != nil && l.Running {
		o.Running, o.Steps = l, s.Steps()
	}
	if s.uncounted {
		return o
	}
	o.Nodes, o.Ready = len(s.Nodes)+s.unlisted, s.unlisted
	for _, n := range s.Nodes {
		if n.Phase == api.MemberReady {
			o.Ready++
		}
	}
	return o
}

// Steps are those of the latest run as `ichor watch` shows them; none if it has not answered.
func (s ClusterStatus) Steps() []api.StepStatus {
	if s.Progress == nil {
		return nil
	}
	p := *s.Progress
	if p.Steps = slices.Clone(p.Steps); s.Upgrade != nil {
		p = RolloutProgress(p, *s.Upgrade, s.Cluster.Name)
	}
	return p.Steps
}

// With returns a row with what a later status of its cluster says. The support of its versions stays as it was.
func (i ListedCluster) With(s ClusterStatus) ListedCluster {
	i.take(s)
	i.Ref, i.Phase, i.Labels, i.Talos, i.Kubernetes, i.Overview = s.Cluster, s.Phase, s.Labels, s.Talos, s.Kubernetes, s.overview()
	return i
}

// Faults are the reasons of the row's conditions that are False.
func (i ListedCluster) Faults() (out []string) {
	for _, c := range i.Conditions {
		if c.Status == health.False {
			out = append(out, string(c.Reason))
		}
	}
	return out
}

// Addon is an addon of the cluster's record.
type Addon struct {
	Name      string `json:"name"`
	Chart     string `json:"chart,omitempty"`
	Namespace string `json:"namespace,omitempty"`
	// Pending says that its installation or upgrade has not finished, and Failure why the last attempt has failed.
	Pending bool   `json:"pending,omitempty"`
	Failure string `json:"failure,omitempty"`
	// Conditions are those that are False.
	Conditions health.Conditions `json:"conditions,omitempty"`
}

func addonsOf(rec cluster.Record, all health.Conditions) (out []Addon) {
	for _, a := range rec.Spec.Addons {
		one := Addon{Name: a.Name, Chart: cmp.Or(a.Chart.String(), a.Preset), Namespace: a.Namespace, Pending: rec.LacksAddon(a.Name)}
		if one.Pending {
			one.Failure = rec.AddonProblems[a.Name]
		}
		if all.Has(health.AddonHealthy) {
			one.Conditions = health.Conditions{all.Addon(a.Name)}.ByType()
		}
		out = append(out, one)
	}
	return out
}

// LastAt is the time of the newest sound backup; zero if there is none.
func (b *BackupState) LastAt() time.Time {
	if b == nil || b.Last == nil {
		return time.Time{}
	}
	return b.Last.At
}
