package outdated_test

import (
	"errors"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"pgregory.net/rapid"

	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/cluster/live"
	"github.com/ichor-project/ichor/internal/model/gitops"
	"github.com/ichor-project/ichor/internal/model/plan"
	"github.com/ichor-project/ichor/internal/model/plan/outdated"
)

// supportCase is a cluster that is up to date until a test changes it.
type supportCase struct {
	rec   cluster.Record
	from  gitops.Following
	talos live.TalosReleases
	now   time.Time
}

func upToDate() supportCase {
	now := time.Date(2026, 12, 1, 12, 0, 0, 0, time.UTC)
	return supportCase{
		rec: cluster.Record{
			Phase: cluster.PhaseReady, Owner: cluster.Owner{Source: "fleet"},
			Pinned: cluster.Pinned{TalosVersion: "v1.14.1", KubernetesVersion: outdated.NewestKubernetes(35)},
		},
		from:  gitops.Following{Cluster: gitops.FollowedCluster{File: "a.yaml", State: gitops.FollowApplied, Digest: "1", Applied: "1"}},
		talos: live.TalosReleases{Versions: []string{"v1.13.5", "v1.13.10", "v1.14.0", "v1.14.1", "v1.15.0-beta.0"}, Read: now},
		now:   now,
	}
}

func (c supportCase) standing() outdated.SupportStatus {
	return outdated.SupportStatusOf(c.rec, c.from, c.talos, c.now)
}

func TestSupportStatus(t *testing.T) {
	const fine = "supported supported"
	at := func(text string) func(*supportCase) {
		return func(c *supportCase) {
			c.now, _ = time.Parse(time.DateTime, text) // a wrong text fails the case
			c.talos.Read = c.now
		}
	}
	state := func(s gitops.FollowState, digest string) func(*supportCase) {
		return func(c *supportCase) { c.from.Cluster.State, c.from.Cluster.Digest = s, digest }
	}
	for _, tc := range []struct {
		name    string
		change  func(*supportCase)
		support string
		want    []string
	}{
		{"up to date", func(*supportCase) {}, fine, nil},
		{"no source", func(c *supportCase) { c.from = gitops.Following{} }, fine, nil},
		{"being created", func(c *supportCase) { c.rec.Phase, c.from.Status.Refused = cluster.PhaseCreating, "unsigned" }, " ", nil},
		{"held", state("held", "2"), fine, []string{"spec: a.yaml of source fleet is not applied (held)"}},
		{"invalid", state(gitops.FollowInvalid, "1"), fine, []string{"spec: a.yaml of source fleet is not applied (invalid)"}},
		{"paused with its spec", state(gitops.FollowWaiting, "1"), fine, nil},
		{
			"source lags", func(c *supportCase) { c.from.Status.Refused = "unsigned" }, fine,
			[]string{"? the spec in source fleet: its newest commit has not been synced"},
		},
		{"source unread", func(c *supportCase) { c.from = gitops.Following{Err: errors.New("no")} }, fine, []string{"? the spec in source fleet: no"}},
		{"unfinished", func(c *supportCase) { c.rec.Pending = []cluster.Work{{Kind: cluster.WorkGroups}} }, fine, []string{
			"spec: a change has not finished: nodes, groups and objects may not match the record yet",
		}},
		{"old list", func(c *supportCase) { c.rec.Pinned.TalosVersion, c.talos.Read = "v1.13.5", c.now.AddDate(0, 0, -4) }, "ended supported", []string{
			"talos-patch: Talos v1.13.5 has the newer patch v1.13.10",
			"talos-support: the community support of Talos v1.13 has ended with the release of v1.14",
			"? the releases of Talos since 2026-11-27: no worker has read them from the Image Factory",
		}},
		{"a beta", func(c *supportCase) { c.rec.Pinned.TalosVersion = "v1.14.0-beta.1" }, fine, []string{
			"talos-patch: Talos v1.14.0-beta.1 has the newer patch v1.14.1",
		}},
		{"no list", func(c *supportCase) { c.talos = live.TalosReleases{} }, "unknown supported", []string{
			"? the releases of Talos: no worker has read them from the Image Factory yet",
		}},
		{"old patch", func(c *supportCase) { c.rec.Pinned.KubernetesVersion = "v1.35.2" }, fine, []string{
			"kubernetes-patch: Kubernetes v1.35.2 has the newer patch " + outdated.NewestKubernetes(35),
		}},
		{"61 days before", at("2026-12-29 23:59:59"), fine, nil},
		{"60 days before", at("2026-12-30 00:00:00"), "supported ending", []string{"kubernetes-support: the support of Kubernetes v1.35 ends on 2027-02-28"}},
		{"the last day", at("2027-02-28 23:59:59"), "supported ending", []string{"kubernetes-support: the support of Kubernetes v1.35 ends on 2027-02-28"}},
		{"the day after", at("2027-03-01 00:00:00"), "supported ended", []string{"kubernetes-support: the support of Kubernetes v1.35 ended on 2027-02-28"}},
		{"before the table", func(c *supportCase) { c.rec.Pinned.KubernetesVersion = "v1.29.0" }, "supported ended", []string{
			"kubernetes-support: the support of Kubernetes v1.29 has ended",
		}},
		{"after the table", func(c *supportCase) { c.rec.Pinned.KubernetesVersion = "v1.99.0" }, "supported unknown", []string{
			"? the patches and the support of Kubernetes v1.99: it is newer than this Ichor",
		}},
		{"no versions", func(c *supportCase) { c.rec.Pinned = cluster.Pinned{} }, "unknown unknown", []string{
			"? the version of Talos: it is not recorded", "? the version of Kubernetes: it is not recorded",
		}},
	} {
		c := upToDate()
		tc.change(&c)
		s := c.standing()
		var got []string
		for _, l := range s.Behind {
			got = append(got, string(l.Reason)+": "+l.What)
		}
		for _, text := range s.BehindUnknown {
			got = append(got, "? "+text)
		}
		if diff := cmp.Diff(tc.want, got); diff != "" || string(s.TalosSupport+" "+s.KubernetesSupport) != tc.support {
			t.Errorf("%s: the support is %s and %s, want %s\n%s", tc.name, s.TalosSupport, s.KubernetesSupport, tc.support, diff)
		}
	}
}

// TestEveryKubernetesHasAnEnd fails when a minor is added to the table of patches alone.
func TestEveryKubernetesHasAnEnd(t *testing.T) {
	for minor := uint64(30); minor < 60; minor++ {
		c := upToDate()
		c.rec.Pinned.KubernetesVersion = fmt.Sprintf("v1.%d.99", minor)
		why, _ := outdated.UnknownKubernetes(c.rec.Pinned.KubernetesVersion)
		if hasPatches, hasEnd := why != "", c.standing().KubernetesSupport != outdated.SupportUnknown; hasPatches != hasEnd {
			t.Errorf("v1.%d has patches: %t, and an end of support: %t", minor, hasPatches, hasEnd)
		}
	}
}

// TestBehindIsToldOnce lets time pass for a cluster that nobody upgrades, while Talos gets releases.
func TestBehindIsToldOnce(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		c := upToDate()
		c.rec.CreatedAt = c.now
		c.rec.Pinned.KubernetesVersion = fmt.Sprintf("v1.%d.%d", rapid.IntRange(31, 39).Draw(t, "minor"), rapid.IntRange(0, 14).Draw(t, "patch"))
		var told cluster.BehindNotice
		var last outdated.SupportStatus
		sent := 0
		for range 30 {
			c.now = c.now.Add(time.Duration(rapid.IntRange(1, 1000).Draw(t, "hours")) * time.Hour)
			if rapid.Bool().Draw(t, "release") {
				next := fmt.Sprintf("v1.%d.%d", rapid.IntRange(14, 16).Draw(t, "line"), len(c.talos.Versions))
				c.talos = live.TalosReleases{Versions: append(c.talos.Versions, next), Read: c.now}
			}
			s := c.standing()
			for _, l := range last.Behind {
				if !slices.ContainsFunc(s.Behind, func(o outdated.Lag) bool { return o.Reason == l.Reason }) {
					t.Fatalf("time has ended the reason %s", l.Reason)
				}
			}
			notices, next, publish := outdated.NextBehindNotice(c.rec, s, told, c.now)
			young := c.now.Sub(c.rec.CreatedAt) < 24*time.Hour
			switch {
			case young && publish, !young && len(next.Keys) != len(s.Behind):
				t.Fatalf("young: %t; %v is told of %v", young, next, s.Behind)
			case len(notices) == 0 && !next.Since.IsZero():
				t.Fatal("the notice stands for more than an hour")
			}
			sent, told, last = sent+len(notices), next, s
		}
		if sent > 5 { // four reasons, and the end of a support that was announced
			t.Fatalf("%d notices were sent", sent)
		}
	})
}

func TestChangedLabels(t *testing.T) {
	var got []string
	for _, c := range plan.ChangedLabels(map[string]string{"env": "test", "team": "a", "x": ""}, map[string]string{"env": "prod", "team": "a", "a.b/c": ""}) {
		got = append(got, c.String())
	}
	want := []string{`metadata.labels["a.b/c"] is new: ""`, "metadata.labels.env is prod, it was test", `metadata.labels.x is removed, it was ""`}
	if diff := cmp.Diff(want, got); diff != "" {
		t.Error(diff)
	}
}
