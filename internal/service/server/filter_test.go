package server

import (
	"cmp"
	"encoding/json"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/base/remedy"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/gitops"
	"github.com/ichor-project/ichor/internal/model/plan"
	"github.com/ichor-project/ichor/internal/people/access"
	"github.com/ichor-project/ichor/internal/service/ops"
	"github.com/ichor-project/ichor/internal/service/ops/clusterview"
	"github.com/ichor-project/ichor/internal/service/ops/report"
	"github.com/ichor-project/ichor/internal/service/ops/sourceview"
)

func TestMachinesOfAnEarlierClusterStayHidden(t *testing.T) {
	path := filepath.Join(t.TempDir(), "access.yaml")
	if err := os.WriteFile(path, []byte("grants: [{groups: [a], role: viewer, clusters: [shop]}]"), 0o600); err != nil {
		t.Fatal(err)
	}
	holder, err := access.Open(path, slog.New(slog.DiscardHandler))
	if err != nil {
		t.Fatal(err)
	}
	f := newFilter(holder.For(access.Person{Subject: "eve", Groups: []string{"a"}}), directory{clusters: map[string]listed{"shop": {uid: "u2"}}})
	got := show(f, ops.MachineList{Machines: []ops.ListedMachine{{Cluster: "shop", UID: "u1"}, {Cluster: "shop", UID: "u2"}}}).Machines
	if len(got) != 1 || got[0].UID != "u2" {
		t.Errorf("the person sees %+v", got)
	}
}

func TestAnswersHaveNoTokenOfAGate(t *testing.T) {
	spec := func(token string) cluster.Spec {
		url := "https://gate.example.com/" + token
		gates := []cluster.Gate{{URL: url + "?a=b&key=" + token}, {Prometheus: &cluster.PrometheusGate{URL: url}}}
		return cluster.Spec{Updates: &cluster.UpgradeStrategy{Gates: gates}}
	}
	viewer, changes := filter{all: true}, plan.ChangedFields(spec("t0ken1"), spec("t0ken2"), nil)
	change := show(viewer, ops.Change{Effects: ops.Effects{Changes: changes}})
	for _, answer := range []any{
		change,
		show(viewer, ops.FleetPreview{Changes: []ops.EqualChanges{{Effects: ops.Effects{Changes: changes}}}}),
		show(viewer, ops.DeletionPreview{Record: cluster.Record{Spec: spec("t0ken1")}}),
	} {
		if text, err := json.Marshal(answer); err != nil || strings.Contains(string(text), "t0ken") || !strings.Contains(string(text), "gate.example.com") {
			t.Errorf("%T has a token, or lacks the host: %s, %v", answer, text, err)
		}
	}
	if c := change.Changes[0]; c.From == c.To || !strings.Contains(changes[0].From, "t0ken1") {
		t.Errorf("the change is not visible, or the original is masked: %+v", c)
	}
}

func filterFor(t *testing.T, grants string) filter {
	t.Helper()
	file, err := access.Decode([]byte("grants: [" + grants + "]"))
	if err != nil {
		t.Fatal(err)
	}
	d := directory{clusters: map[string]listed{}, sources: map[string]listedSource{"main": {affects: []string{"shop", "bank"}}}}
	for _, name := range []string{"shop", "bank", "ichor", "resume", "backup", "the", "wave", "source"} {
		d.clusters[name] = listed{}
	}
	return newFilter(file.For(access.Person{Issuer: "https://issuer", Subject: "1", Groups: []string{"a"}}), d)
}

func TestStateOfASourceTellsOfNoHiddenCluster(t *testing.T) {
	v := sourceview.SourceView{Schedule: sourceview.Schedule{Checked: time.Now().Add(time.Hour)}, Status: gitops.SourceStatus{
		Commit:   gitops.GitCommit{ID: "4be81c0"},
		Clusters: []gitops.FollowedCluster{{Name: "shop", State: gitops.FollowApplied}, {Name: "bank", State: gitops.FollowInvalid}},
	}}
	v.Conclude(time.Now())
	for name, want := range map[string]report.State{"shop": report.Syncing, "bank": report.Troubled} {
		got := show(filterFor(t, "{groups: [a], role: viewer, clusters: ["+name+"]}"), v)
		if got.State != want || got.Conditions.AllTrue() != (want == report.Syncing) {
			t.Errorf("a viewer of %s sees %q, want %q: %+v", name, got.State, want, got.Conditions)
		}
	}
}

func TestNamesAreHiddenOnlyWhereIchorPutsThem(t *testing.T) {
	f := filterFor(t, "{groups: [a], role: operator, clusters: [shop]}")
	for text, want := range map[string]string{
		"the backup has failed; resume it with: ichor resume shop":   "",
		"the wave waits; then run: ichor source resume main":         "",
		"freeze until the bank holiday":                              "",
		"it waits for the soak of the canary bank":                   "it waits for the soak of the canary #",
		"wave all cannot finish because of clusters shop, bank, the": "wave all cannot finish because of clusters shop, #, #",
		`cluster "ichor" may have left data on sda`:                  `cluster "#" may have left data on sda`,
		"leave it out with: ichor fleet skip main bank":              "leave it out with: ichor fleet skip main #",
		"take it: ichor source add main --adopt bank,the,shop":       "take it: ichor source add main --adopt #,#,shop",
		"and its failureBudget is 0; bank: it is down":               "and its failureBudget is 0; #: it is down",
		"bank-worker-k3vxa and shop-worker-k3vxa are down":           "# and shop-worker-k3vxa are down",
		"also in teams/bank/cluster.yaml and bank.yaml":              "also in teams/#/cluster.yaml and #.yaml",
	} {
		if got := f.text(text); got != strings.ReplaceAll(cmp.Or(want, text), "#", hiddenName) {
			t.Errorf("%q becomes %q", text, got)
		}
	}
	var resumed ops.Resumed
	if resumed.Tell("Changes stay paused; then run: ichor resume shop"); len(show(f, resumed).Notices) != 1 {
		t.Error("a warning about a visible cluster is left out")
	}
}

func TestAdviceSaysWhomToAsk(t *testing.T) {
	const direct = "ask someone with direct access to Temporal and the store"
	f := filterFor(t, "{groups: [a], role: operator, clusters: [shop]}, {groups: [a], role: viewer}")
	for advice, want := range map[remedy.Remedy]string{
		remedy.Resume("shop"):                      "",
		remedy.Status("bank"):                      "",
		remedy.ResumeSourceCluster("main", "shop"): "",
		remedy.CheckAccessFile("access.yaml"):      "",
		remedy.Resume("bank"):                      "for ichor resume, ask someone with the role operator on cluster bank",
		remedy.Restore("shop"):                     "for ichor restore, ask someone with the role admin on cluster shop",
		"ichor scale shop/web --to 0 --force":      "for ichor scale, ask someone with the role admin on cluster shop",
		remedy.FleetResume("main"):                 "for ichor fleet resume, ask someone with the role operator on all its clusters",
		remedy.ApproveCommit("shop", "4be81c0"):    "for ichor approve, ask someone with the role admin on cluster shop",
		remedy.Drift("bank"):                       "for ichor status, ask someone with the role operator on cluster bank",
		remedy.Adopt("main", "shop"):               "for ichor source add, " + direct,
		remedy.ContinueApply(remedy.File):          "for ichor apply, " + direct,
		remedy.Restore("shop").WithFile(true):      "for ichor restore, " + direct,
		"temporal schedule toggle --unpause":       "for temporal, " + direct,
	} {
		do := "do this: " + advice
		got := show(f, clusterview.ClusterStatus{Problems: []report.Problem{{Do: do}}}).Problems[0].Do
		failure := f.failure(fault.New(fault.Conflict, "", "%s", do)).Error()
		if whole := strings.TrimSuffix(string(do)+"; "+want, "; "); string(got) != whole || failure != whole {
			t.Errorf("%s becomes %q, and in an error %q", advice, got, failure)
		}
	}
}
