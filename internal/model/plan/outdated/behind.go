// Package outdated decides whether a cluster is behind its spec, or runs versions whose support ends.
package outdated

import (
	"fmt"
	"path"
	"slices"
	"strings"
	"time"

	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/cluster/live"
	"github.com/ichor-project/ichor/internal/model/gitops"
	"github.com/ichor-project/ichor/internal/model/plan"
)

// BehindReason is a class of reasons for which a cluster is behind. Scripts and metrics have these values.
type BehindReason string

// Reasons for which a cluster is behind.
const (
	BehindSpec              BehindReason = "spec"
	BehindTalosPatch        BehindReason = "talos-patch"
	BehindKubernetesPatch   BehindReason = "kubernetes-patch"
	BehindTalosSupport      BehindReason = "talos-support"
	BehindKubernetesSupport BehindReason = "kubernetes-support"
)

// Support says whether a minor version still gets patches from its makers.
type Support string

// States of support.
const (
	Supported      Support = "supported"
	SupportEnding  Support = "ending"
	SupportEnded   Support = "ended"
	SupportUnknown Support = "unknown"
)

const (
	// supportWarning is how long before the end of its support a Kubernetes counts as behind.
	supportWarning = 60 * 24 * time.Hour
	// releasesLife is how long a list of releases proves that there is no newer one. Workers renew it daily.
	releasesLife = 3 * 24 * time.Hour
)

// Lag is one thing in which a cluster is behind.
type Lag struct {
	Reason BehindReason `json:"reason"`
	What   string       `json:"what"`
	// key stays the same until the cluster gets another version, or its support ends.
	key string
}

// SupportStatus says how up to date a cluster is.
type SupportStatus struct {
	TalosSupport      Support `json:"talosSupport,omitempty"`
	KubernetesSupport Support `json:"kubernetesSupport,omitempty"`
	// KubernetesSupportEnds is the last day of support, such as 2027-06-28; empty if it is not known.
	KubernetesSupportEnds string `json:"kubernetesSupportEnds,omitempty"`
	Behind                []Lag  `json:"behind,omitempty"`
	// BehindUnknown says for which reasons it cannot be decided whether the cluster is behind.
	BehindUnknown []string `json:"behindUnknown,omitempty"`
}

// SupportStatusOf decides whether a cluster is behind. from is empty if no source follows it. Only a ready cluster has such a status.
func SupportStatusOf(rec cluster.Record, from gitops.Following, talos live.TalosReleases, now time.Time) SupportStatus {
	var s SupportStatus
	if rec.Phase != cluster.PhaseReady {
		return s
	}
	s.compareSpec(rec, from)
	s.compareTalos(rec.Pinned.TalosVersion, talos, now)
	s.compareKubernetes(rec.Pinned.KubernetesVersion, now)
	return s
}

func (s *SupportStatus) add(reason BehindReason, key, format string, args ...any) {
	s.Behind = append(s.Behind, Lag{Reason: reason, What: fmt.Sprintf(format, args...), key: string(reason) + " " + key})
}

func (s *SupportStatus) unknown(format string, args ...any) {
	s.BehindUnknown = append(s.BehindUnknown, fmt.Sprintf(format, args...))
}

func (s *SupportStatus) compareSpec(rec cluster.Record, from gitops.Following) {
	c, source := from.Cluster, cluster.Owner{Source: rec.Owner.Source}
	switch {
	case from.Err != nil:
		s.unknown("the spec in %s: %v", source, from.Err)
	case c.State == gitops.FollowMissing: // there is no spec to lack
	case c.State == gitops.FollowInvalid || c.State != gitops.FollowApplied && c.Applied != c.Digest:
		s.add(BehindSpec, "", "%s of %s is not applied (%s)", c.File, source, c.State)
	case from.Status.Stale():
		s.unknown("the spec in %s: its newest commit has not been synced", source)
	}
	if left := UnfinishedChange(rec); len(left) > 0 {
		s.add(BehindSpec, "", "a change has not finished: %s", strings.Join(left, "; "))
	}
}

// compareTalos relies on Talos' support matrix: the community support of a minor ends with the release of the next one. An old list
// still proves that a newer release exists.
func (s *SupportStatus) compareTalos(version string, known live.TalosReleases, now time.Time) {
	s.TalosSupport = SupportUnknown
	own, ok := cluster.ParseVersion(version)
	if !ok {
		s.unknown("the version of Talos: it is not recorded")
		return
	}
	line := plan.LineOf(own)
	if patch := plan.Latest(known.Versions, line); plan.Newer(patch, version) {
		s.add(BehindTalosPatch, version, "Talos %s has the newer patch %s", version, patch)
	}
	next := slices.IndexFunc(known.Versions, func(text string) bool {
		v, ok := cluster.ParseVersion(text)
		return ok && len(v.Pre) == 0 && plan.LineOf(v) != line && v.GT(own)
	})
	if next >= 0 {
		s.TalosSupport = SupportEnded
		s.add(BehindTalosSupport, line.String(), "the community support of Talos v%s has ended with the release of %s",
			line, cluster.MinorOf(known.Versions[next]))
	}
	switch {
	case len(known.Versions) == 0:
		s.unknown("the releases of Talos: no worker has read them from the Image Factory yet")
	case now.Sub(known.Read) > releasesLife:
		s.unknown("the releases of Talos since %s: no worker has read them from the Image Factory", known.Read.UTC().Format(time.DateOnly))
	case next < 0:
		s.TalosSupport = Supported
	}
}

func (s *SupportStatus) compareKubernetes(version string, now time.Time) {
	s.KubernetesSupport = SupportUnknown
	own, ok := cluster.ParseVersion(version)
	if !ok || own.Major != 1 {
		s.unknown("the version of Kubernetes: it is not recorded")
		return
	}
	line := plan.LineOf(own)
	if _, known := kubernetesPatches[own.Minor]; known && plan.Newer(NewestKubernetes(own.Minor), version) {
		s.add(BehindKubernetesPatch, version, "Kubernetes %s has the newer patch %s", version, NewestKubernetes(own.Minor))
	}
	s.KubernetesSupportEnds = kubernetesEnds[own.Minor]
	lastDay, err := time.Parse(time.DateOnly, s.KubernetesSupportEnds)
	switch {
	case own.Minor < firstKubernetesEnd:
		s.KubernetesSupport = SupportEnded
		s.add(BehindKubernetesSupport, line.String(), "the support of Kubernetes v%s has ended", line)
	case err != nil:
		s.unknown("the patches and the support of Kubernetes v%s: it is newer than this Ichor", line)
	case !now.Before(lastDay.AddDate(0, 0, 1)):
		s.KubernetesSupport = SupportEnded
		s.add(BehindKubernetesSupport, line.String(), "the support of Kubernetes v%s ended on %s", line, s.KubernetesSupportEnds)
	case lastDay.Sub(now) <= supportWarning:
		s.KubernetesSupport = SupportEnding
		s.add(BehindKubernetesSupport, line.String()+" ending", "the support of Kubernetes v%s ends on %s", line, s.KubernetesSupportEnds)
	default:
		s.KubernetesSupport = Supported
	}
}

// UnfinishedChange lists what a change has left. Each of its stages leaves something due in the record until the last node has it.
func UnfinishedChange(rec cluster.Record) (left []string) {
	if v := rec.VersionsAhead.APIServer; v != "" {
		left = append(left, "control planes may already run Kubernetes "+v)
	}
	// An addon that has failed is a problem of its own.
	if slices.ContainsFunc(rec.Pending, func(w cluster.Work) bool { return w.Kind != cluster.WorkAddon || rec.AddonProblems[w.Name] == "" }) {
		left = append(left, "nodes, groups and objects may not match the record yet")
	}
	if len(rec.Former.Admins) > 0 {
		left = append(left, strings.Join(rec.Former.Admins, ", ")+" may still have access")
	}
	for _, id := range rec.GroupWorkflows {
		group := path.Base(id)
		if group != cluster.ControlPlaneGroup && !slices.ContainsFunc(rec.Spec.NodeGroups, func(g cluster.NodeGroup) bool { return g.Name == group }) {
			left = append(left, "group "+group+" is not removed yet")
		}
	}
	return left
}
