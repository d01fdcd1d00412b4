package cluster

import (
	"encoding/json"
	"errors"
	"fmt"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	"pgregory.net/rapid"
)

func decoded[T any](t rapid.TB, body string) (out T) {
	t.Helper()
	if err := json.Unmarshal([]byte(body), &out); err != nil {
		t.Fatalf("%s: %v", body, err)
	}
	return out
}

func encoded(t rapid.TB, v any) string {
	t.Helper()
	body, err := json.Marshal(v)
	if err != nil {
		t.Fatal(err)
	}
	return string(body)
}

func TestMigrationsAreOrdered(t *testing.T) {
	last := 5 // the first schema that is a counter
	for i, m := range migrations {
		if m.schema < last || m.schema > Schema {
			t.Errorf("migration %d has schema %d, after %d and with %d as the newest", i, m.schema, last, Schema)
		}
		last = m.schema
	}
}

func TestWorkOfEveryRelease(t *testing.T) {
	for text, want := range map[string]Work{
		// 0.4.0
		"groups":                             {Kind: WorkGroups},
		"manifest/cni":                       {Kind: WorkManifest, Name: "cni"},
		"secret/kube-system/cloud#token":     {Kind: WorkSecret, Name: "kube-system/cloud#token"},
		"replace/general/flavor/flex-4-2":    {Kind: WorkFlavor, Group: "general", Name: "flex-4-2"},
		"replace/general/flavor/m1/large":    {Kind: WorkFlavor, Group: "general", Name: "m1/large"},
		"replace/cp/zone/rma1":               {Kind: WorkZone, Group: "cp", Name: "rma1"},
		"replace/general/image/custom:talos": {Kind: WorkImage, Group: "general", Name: "custom:talos"},
		"replace/general/image/":             {Kind: WorkImage, Group: "general"},
		// 0.5.0
		"addon/cilium": {Kind: WorkAddon, Name: "cilium"},
		// 0.6.0
		"bootstrap-manifests":     {Kind: WorkBootstrap},
		"replace/general/patches": {Kind: WorkPatches, Group: "general"},
		// 0.8.0
		"replace/cp/spread": {Kind: WorkSpread, Group: "cp"},
		// Later, but before the schema was a counter.
		"first-nodes": {Kind: WorkFirstNodes},
		// No release wrote these.
		"reboot/general/now": {Kind: "reboot", Name: "general/now"},
		"replace/general":    {Kind: "replace", Name: "general"},
	} {
		rec := decoded[Record](t, fmt.Sprintf(`{"schema":1,"due":[%q]}`, text))
		if diff := cmp.Diff(Record{Pending: []Work{want}}, rec); diff != "" {
			t.Errorf("%s in a record (-want +got):\n%s", text, diff)
		}
		if got := decoded[Work](t, encoded(t, text)); got != want {
			t.Errorf("%s in the input of an activity is %#v", text, got)
		}
		if want.String() != strings.TrimSuffix(text, "/") {
			t.Errorf("%s is shown as %s", text, want)
		}
	}
}

func TestFormerOfEveryRelease(t *testing.T) {
	stored := Source{Ref: "r", SHA256: "s"}
	for fields, want := range map[string]Former{
		// 0.1.0
		`"former":[{"image":"i","talosVersion":"v1.13.5"}]`: {Images: []FormerImage{{Image: "i", TalosVersion: "v1.13.5"}}},
		// 0.2.0
		`"formerAdmins":["192.0.2.0/24"]`: {Admins: []string{"192.0.2.0/24"}},
		// 0.4.0
		`"formerManifests":[{"name":"ccm","ref":"r","sha256":"s"}]`: {Manifests: []Manifest{{Name: "ccm", Source: stored}}},
		// 0.5.0
		`"formerAddons":[{"name":"addon/db","ref":"r","sha256":"s"}]`: {Addons: []FormerAddon{{Manifest: Manifest{Name: "db", Source: stored}}}},
		`"formerBackups":["","s3://old"]`:                             {Backups: []string{"", "s3://old"}},
		`"formerKeys":[{"role":"controlplane","ref":"r"}]`:            {Keys: []BaseConfig{{Role: RoleControlPlane, Ref: "r"}}},
		// 0.6.0
		`"formerAddons":[{"name":"addon/db","namespace":"n","problem":"p"}]`: {Addons: []FormerAddon{{Manifest{Name: "db"}, "n", "p"}}},
		`"formerDrains":{"general":{}}`:                                      {Drains: map[string]DrainSettings{"general": {}}},
		// Later, but before the schema was a counter.
		`"formerVolumes":[{"uid":"u"}]`: {Volumes: []KeptVolumes{{UID: "u"}}},
	} {
		for schema := 1; schema <= 4; schema++ {
			rec := decoded[Record](t, fmt.Sprintf(`{"schema":%d,%s}`, schema, fields))
			if diff := cmp.Diff(Record{Former: want}, rec); diff != "" {
				t.Errorf("%s in schema %d (-want +got):\n%s", fields, schema, diff)
			}
		}
	}
}

// A workflow of 0.8.0 may have the id of an addon that it has pruned in its history.
func TestMigratedAddonKeepsItsID(t *testing.T) {
	rec := decoded[Record](t, `{"schema":1,"formerAddons":[{"name":"addon/db","namespace":"data"}]}`)
	if id := rec.Former.Addons[0].ID(); id != "data/addon/db" {
		t.Errorf("its id is %s", id)
	}
}

func TestMigrationLosesNothing(t *testing.T) {
	label := rapid.SampledFrom([]string{"a", "cp", "addon", "replace", "groups", "zone", "patches"})
	name := rapid.OneOf(label, rapid.StringMatching(`[a-z/#:. <é]{0,8}`))
	rapid.Check(t, func(t *rapid.T) {
		want := Record{Ref: Ref{Name: "demo", UID: "u"}, Epoch: rapid.Int().Draw(t, "epoch")}
		want.Spec = Spec{NodeGroups: []NodeGroup{{Name: label.Draw(t, "group"), Flavor: name.Draw(t, "flavor"), Max: rapid.Int().Draw(t, "max")}}}
		old := map[string]any{"schema": rapid.IntRange(1, 4).Draw(t, "schema"), "ref": want.Ref, "epoch": want.Epoch, "spec": want.Spec}
		var due []string
		var addons []FormerAddon
		for range rapid.IntRange(0, 6).Draw(t, "entries") {
			w := Work{Kind: rapid.SampledFrom([]WorkKind{WorkManifest, WorkAddon, WorkSecret, "unknown"}).Draw(t, "kind"), Name: name.Draw(t, "name")}
			text := string(w.Kind) + "/" + w.Name
			if rapid.Bool().Draw(t, "replaces") {
				w.Kind, w.Group = rapid.SampledFrom([]WorkKind{WorkFlavor, WorkZone, WorkImage, "unknown"}).Draw(t, "kind"), label.Draw(t, "group")
				text = "replace/" + w.Group + "/" + string(w.Kind) + "/" + w.Name
			}
			want.Pending, due = append(want.Pending, w), append(due, text)
			addon := FormerAddon{Manifest: Manifest{Name: label.Draw(t, "addon")}, Namespace: label.Draw(t, "namespace")}
			want.Former.Addons = append(want.Former.Addons, addon)
			addon.Name = "addon/" + addon.Name
			addons = append(addons, addon)
		}
		old["due"], old["formerAddons"] = due, addons
		got := decoded[Record](t, encoded(t, old))
		written := encoded(t, got)
		if diff := cmp.Diff(want, got) + cmp.Diff(want, decoded[Record](t, written)); diff != "" {
			t.Fatalf("migrated, or written and read again (-want +got):\n%s", diff)
		}
		if !strings.HasPrefix(written, fmt.Sprintf(`{"schema":%d,`, Schema)) {
			t.Fatalf("it is written as %s", written)
		}
		if (Cluster{Spec: got.Spec}).Digest() != (Cluster{Spec: want.Spec}).Digest() {
			t.Fatal("the digest of the spec has changed")
		}
	})
}

// The store writes nothing if the JSON is the same.
func TestEmptyListsAreNotWritten(t *testing.T) {
	if got := encoded(t, Record{Pending: []Work{}, Former: Former{Admins: []string{}}}); got != encoded(t, Record{}) {
		t.Errorf("it is written as %s", got)
	}
}

func TestNewerSchemaIsRefusedWhateverItsFields(t *testing.T) {
	err := json.Unmarshal(fmt.Appendf(nil, `{"ref":[],"schema":%d}`, Schema+1), new(Record))
	if !errors.Is(err, ErrNewerSchema) {
		t.Errorf("got %v", err)
	}
}
