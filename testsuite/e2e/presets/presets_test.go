//go:build systems

package presets

import (
	"encoding/json"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/preset"
	"github.com/ichor-project/ichor/testsuite/e2e"
	"github.com/ichor-project/ichor/workflows/api"
)

// TestPresets applies all presets of the chosen cloud to a new cluster, and requires that they say of themselves what has come of it.
// It needs the pinned version of each chart.
func TestPresets(t *testing.T) {
	t.Parallel()
	folder := chartFolder(t)
	s := e2e.Start(t, e2e.Options{Settings: map[string]string{"ICHOR_JOINED_DEADLINE": "2m"}})
	spec := s.Spec("presets")
	spec.Spec.NodeGroups[0].Count = new(3)
	all := preset.All()
	for _, name := range chosen(s.Provider.Name) {
		addon := cluster.Addon{Preset: name}
		if c := all[name].Addon.Chart; !preset.IsBuiltIn(c) {
			addon.Chart.File = filepath.Join(folder, c.Name+"-"+c.Version+".tgz")
		}
		spec.Spec.Addons = append(spec.Spec.Addons, addon)
	}
	file := s.Write(spec)
	var rendered []struct {
		Name, Manifest string
		Chart          cluster.Chart
	}
	if err := json.Unmarshal([]byte(s.Ichor(e2e.OK, nil, "addons", "render", "-f", file, "-o", "json").Stdout), &rendered); err != nil {
		t.Fatal(err)
	}
	lines := strings.Split(strings.TrimSpace(s.Ichor(e2e.OK, nil, "apply", "-f", file, "--yes", "-o", "json").Stdout), "\n")
	var out struct{ Result api.ApplyResult }
	if err := json.Unmarshal([]byte(lines[len(lines)-1]), &out); err != nil {
		t.Fatal(err)
	}
	for _, r := range rendered {
		observed := preset.Tried{Version: r.Chart.Version, Clouds: []string{s.Provider.Name}, Objects: strings.Count("\n"+r.Manifest, "\n---\n")}
		for _, w := range out.Result.Warnings {
			if w.Field == "addon "+r.Name {
				observed.Lacks = strings.TrimPrefix(observed.Lacks+"; "+w.Reason, "; ")
			}
		}
		t.Logf("%s, %d bytes: %+v", r.Name, len(r.Manifest), observed)
		want := all[r.Name].Tried
		if observed.Version != want.Version || observed.Objects != want.Objects || (observed.Lacks == "") != (want.Lacks == "") ||
			!slices.Contains(want.Clouds, s.Provider.Name) {
			t.Errorf("preset %s says %+v", r.Name, want)
		}
	}
	s.Ichor(e2e.OK, []string{"nothing was changed"}, "apply", "-f", file, "--yes")
	s.Ichor(e2e.OK, nil, "delete", "--yes", "presets")
	s.WantEmpty()
}
