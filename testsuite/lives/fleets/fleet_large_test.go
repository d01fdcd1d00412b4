package fleets

import (
	"cmp"
	"encoding/json"
	"fmt"
	"os"
	"slices"
	"strconv"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/ichor-project/ichor/internal/base/remedy"
	"github.com/ichor-project/ichor/internal/model/cluster/live"
	"github.com/ichor-project/ichor/internal/model/plan/outdated"
	"github.com/ichor-project/ichor/testsuite/lives"
	"github.com/ichor-project/ichor/testsuite/lives/temporal"
	"github.com/ichor-project/ichor/workflows/api"
)

// readTimeout is that of workflows/source.
const readTimeout = 10 * time.Minute

// A commit to the base goes through a fleet in which one cluster is unreachable, and one has an old Kubernetes. Then twenty people
// look at its overview. CLUSTERS sets the number of clusters.
func TestLargeFleet(t *testing.T) {
	const lost, old = "lost", "old"
	count, err := strconv.Atoi(cmp.Or(os.Getenv("CLUSTERS"), "4"))
	if err != nil || count < 4 {
		t.Fatalf("CLUSTERS must be a number of at least 4 (%v)", err)
	}
	members := map[string]*lives.Member{
		"first": {Env: "test", Own: "spec: {}"}, lost: {Env: "test", Own: "spec: {}"},
		old: {Env: "prod", Own: "spec: {kubernetes: {version: " + outdated.NewestKubernetes(34) + "}}"},
	}
	for i := len(members); i < count; i++ {
		members[fmt.Sprintf("shop%03d", i)] = &lives.Member{Env: "prod", Own: "spec: {}"}
	}
	base := func(sysctl int) string {
		_, spec, _ := strings.Cut(lives.Member{Talos: len(lives.TalosVersions) - 1, Sysctl: sysctl}.Text(""), "spec:")
		return lives.BaseHead + "spec:" + strings.Replace(spec, lives.KubernetesVersions[0], outdated.NewestKubernetes(36), 1)
	}
	synctest.Test(t, func(t *testing.T) {
		time.Sleep(time.Until(time.Date(2026, time.December, 1, 0, 0, 0, 0, time.UTC))) // the support of v1.34 has ended
		f := lives.NewFleetLife(lives.NewLife(t, nil), lives.WavesFile("{name: test, labels: {env: test}, soak: 1m}",
			"{name: rest, soak: 1m, maxParallel: 50%}"), members)
		defer f.LogStory("fleet", "show", lives.Fleet)
		f.Base = base(0)
		f.Create()
		f.Must(f.World.Store().Versions().PutTalos(t.Context(), live.TalosReleases{Versions: lives.TalosVersions, Read: time.Now()}))

		f.World.Kill(nodes(f, lost)[0].Name)
		f.Base = base(1)
		pushed := time.Now()
		f.Push("One cluster is unreachable, and the base gets a patch.", nil)
		if took := time.Since(pushed); took > readTimeout {
			t.Fatalf("the commit is read after %s", took)
		}
		waiting := "done gates" + strings.Repeat(" order", count-2)
		f.Reaches(waiting)
		wantBegun(f, "first")
		stays(f, 2*time.Minute, waiting)

		follow(f, "to go on without it", remedy.FleetSkip(lives.Fleet, lost))
		f.Reaches("applied skipped" + strings.Repeat(" applied", count-2))
		if runs := f.Begun(); len(runs) != count-2 || mostAtOnce(runs) > (count-2)/2 {
			t.Fatalf("the last wave had %d runs, and %d at once", len(runs), mostAtOnce(runs))
		}
		for _, m := range f.World.Machines() {
			if strings.Contains(m.Config, "262145") == (m.Cluster.Name == lost) {
				t.Errorf("%s has the wrong config", m.Name)
			}
		}
		if slices.ContainsFunc(f.Temporal.Runs(), func(r temporal.Run) bool { return r.Type == api.TypeFollowSource && f.Failure(r) != "" }) {
			t.Error("a sync has failed")
		}
		wantBehind(f, map[string]string{lost: "is not applied", old: "2026-10-27"})

		m := newTeam(f.Life, "labels: {env: prod}")
		if rows := strings.Count(m.opens(m.root, "/"), `<tr id="cluster-`); rows != count {
			t.Fatalf("the overview has %d clusters", rows)
		}
		m.viewersShareReads("/")
		m.pagesHaveNoSecrets("first", "/sources/fleet", "/sources/fleet/waves/rest")
	})
}

func mostAtOnce(runs []lives.FleetRun) (most int) {
	for _, r := range runs {
		n := 0
		for _, other := range runs {
			n += lives.When(lives.Span{From: other.Started, To: other.Closed}.Has(r.Started), 1)
		}
		most = max(most, n)
	}
	return most
}

// wantBehind requires that ichor list --behind has exactly these clusters, each with a text.
func wantBehind(f *lives.FleetLife, want map[string]string) {
	f.T.Helper()
	a := f.Run("list", "--behind", "-o", "json")
	var listed []struct {
		Name   string
		Behind json.RawMessage
	}
	if err := json.Unmarshal([]byte(a.Out), &listed); err != nil || a.Code != 1 || len(listed) != len(want) {
		f.T.Fatalf("ichor list --behind exits with %d (%v):\n%s%s", a.Code, err, a.Out, a.ErrOut)
	}
	for _, c := range listed {
		if want[c.Name] == "" || !strings.Contains(string(c.Behind), want[c.Name]) {
			f.T.Errorf("%s is behind, want %q: %s", c.Name, want[c.Name], c.Behind)
		}
	}
}
