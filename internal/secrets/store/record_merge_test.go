package store

import (
	"encoding/json"
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	"pgregory.net/rapid"

	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/secrets"
)

func fullRecord() cluster.Record {
	return cluster.Record{
		Schema: 1, Ref: cluster.Ref{Name: "prod", UID: "u1"}, Phase: cluster.PhaseReady,
		Spec: cluster.Spec{
			Cloud:      cluster.Cloud{Provider: "cloudscale", Zone: "lpg1", Credentials: "env:TOKEN"},
			NodeGroups: []cluster.NodeGroup{{Name: "a", Flavor: "flex-4-1", Max: 3}, {Name: "b", Flavor: "flex-4-1", Max: 3}},
			Manifests:  []cluster.Manifest{{Name: "ccm", Source: cluster.Source{Ref: "r", SHA256: "s"}}},
		},
		Pinned: cluster.Pinned{
			Image: "i", BaseConfig: []cluster.BaseConfig{{Role: cluster.RoleControlPlane, Ref: "x"}, {Role: cluster.RoleWorker, Ref: "y"}},
		},
		ControlPlanes:  []cluster.NodeAddress{{MachineID: "m1", Name: "one"}, {MachineID: "m2", Name: "two"}},
		GroupWorkflows: []string{"cluster/prod/group/a"},
		Former:         []cluster.FormerImage{{Image: "old"}},
	}
}

// objectsIn returns every object of a tree by its path.
func objectsIn(tree any, path string, out map[string]map[string]any) {
	switch v := tree.(type) {
	case map[string]any:
		out[path] = v
		for _, k := range sortedKeys(v) {
			objectsIn(v[k], path+"/"+k, out)
		}
	case []any:
		for i, e := range v {
			objectsIn(e, fmt.Sprintf("%s/%d", path, i), out)
		}
	}
}

func sortedKeys(m map[string]any) []string {
	var out []string
	for k := range m {
		out = append(out, k)
	}
	slices.Sort(out)
	return out
}

// Wherever a newer Ichor adds fields, they are there after an older one has changed
// what it knows, and what it wrote is read as it meant it.
func TestFieldsOfNewerVersionsStay(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		plain, err := json.Marshal(fullRecord())
		if err != nil {
			t.Fatal(err)
		}
		var tree any
		if err := json.Unmarshal(plain, &tree); err != nil {
			t.Fatal(err)
		}
		objects := map[string]map[string]any{}
		objectsIn(tree, "", objects)
		var paths []string
		for p := range objects {
			paths = append(paths, p)
		}
		slices.Sort(paths)
		added := rapid.SliceOfNDistinct(rapid.SampledFrom(paths), 1, 5, rapid.ID).Draw(t, "places")
		for i, p := range added {
			objects[p][fmt.Sprint("later", i)] = rapid.SampledFrom([]any{"text", 12345678901234567, true, []any{"x"}, map[string]any{"deep": 1}}).Draw(t,
				"value")
		}
		stored, err := json.Marshal(tree)
		if err != nil {
			t.Fatal(err)
		}
		have, err := decodeRecord("prod", secrets.NewValue(stored))
		if err != nil {
			t.Fatal(err)
		}
		next := have
		next.Spec.NodeGroups = slices.Clone(have.Spec.NodeGroups)
		next.ControlPlanes = slices.Clone(have.ControlPlanes)
		for _, change := range rapid.SliceOfN(rapid.IntRange(0, 5), 0, 4).Draw(t, "changes") {
			switch change {
			case 0:
				next.Failure = "something"
			case 1:
				next.Spec.NodeGroups[1].Max = 9
			case 2:
				slices.Reverse(next.ControlPlanes)
			case 3:
				next.Pinned.ImageID = "id"
			case 4:
				next.GroupWorkflows = append(slices.Clone(next.GroupWorkflows), "cluster/prod/group/b")
			case 5:
				next.ControlPlanes = append([]cluster.NodeAddress{{MachineID: "m0", Name: "new"}}, next.ControlPlanes...)
			}
		}
		body, err := encodeRecord(stored, have, next)
		if err != nil {
			t.Fatal(err)
		}
		for i, p := range added {
			if n := strings.Count(string(body), fmt.Sprintf(`"later%d":`, i)); n != 1 {
				t.Fatalf("the field at %q is there %d times: %s", p, n, body)
			}
		}
		got, err := decodeRecord("prod", secrets.NewValue(body))
		if err != nil {
			t.Fatal(err)
		}
		if diff := cmp.Diff(next, got); diff != "" {
			t.Fatalf("read back (-written +read):\n%s", diff)
		}
	})
}

func TestUnknownFieldsEndWithTheirCluster(t *testing.T) {
	s, err := Create(t.Context(), Options{URL: fileURL(filepath.Join(t.TempDir(), "store"))})
	if err != nil {
		t.Fatal(err)
	}
	rec := fullRecord()
	body, err := json.Marshal(rec)
	if err != nil {
		t.Fatal(err)
	}
	newer := strings.TrimSuffix(string(body), "}") + `,"volumesToKeep":["data-1"]}`
	if _, err := s.PutObject(t.Context(), recordKey("prod", 1), secrets.NewValue([]byte(newer))); err != nil {
		t.Fatal(err)
	}
	rev := Revision(1)
	for _, tc := range []struct {
		uid  string
		kept bool
	}{{"u1", true}, {"u2", false}} {
		rec.Ref.UID, rec.Failure = tc.uid, "of "+tc.uid
		if rev, err = s.PutRecord(t.Context(), rec, rev); err != nil {
			t.Fatal(err)
		}
		v, err := s.GetObject(t.Context(), recordKey("prod", rev))
		if err != nil {
			t.Fatal(err)
		}
		if got := strings.Contains(v.RevealString(), "volumesToKeep"); got != tc.kept {
			t.Errorf("cluster %s has the field of u1: %v", tc.uid, got)
		}
	}
}
