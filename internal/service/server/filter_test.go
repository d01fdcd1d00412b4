package server

import (
	"encoding/json"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/plan"
	"github.com/ichor-project/ichor/internal/people/access"
	"github.com/ichor-project/ichor/internal/service/ops"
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
