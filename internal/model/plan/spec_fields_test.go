package plan

import (
	"maps"
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	"pgregory.net/rapid"

	"github.com/ichor-project/ichor/internal/model/cluster"
)

// specFields lists the fields of a structure of the spec that have a rule, with their keys. Fields without
// one are errors, except for structures and for the lists that are compared by name.
func specFields(t *testing.T, prefix string, of reflect.Type) []string {
	t.Helper()
	var out []string
	for i := range of.NumField() {
		f := of.Field(i)
		name, _, _ := strings.Cut(f.Tag.Get("json"), ",")
		key := strings.TrimPrefix(prefix+"."+name, ".")
		_, known := fieldRules[key]
		switch {
		case known:
			out = append(out, key)
		case f.Type == reflect.TypeFor[[]cluster.NodeGroup]():
			out = append(out, specFields(t, key+"[]", f.Type.Elem())...)
		case f.Type == reflect.TypeFor[[]cluster.Manifest](), f.Type == reflect.TypeFor[[]cluster.Addon]():
		case f.Type.Kind() == reflect.Struct:
			out = append(out, specFields(t, key, f.Type)...)
		default:
			t.Errorf("say in fieldRules what a change of spec.%s does to a cluster that exists", key)
		}
	}
	return out
}

func TestEveryFieldHasARule(t *testing.T) {
	known := specFields(t, "", reflect.TypeFor[cluster.Spec]())
	known = append(known, "endpoint.dnsName") // the exception to the rule of its struct
	for _, key := range slices.Sorted(maps.Keys(fieldRules)) {
		if !slices.Contains(known, key) {
			t.Errorf("there is no field spec.%s", key)
		}
		if r := fieldRules[key]; r.effect == EffectRefused && r.note == "" {
			t.Errorf("spec.%s is refused without a reason", key)
		}
	}
}

// otherValue changes a value of a spec, whatever its type.
func otherValue(v reflect.Value) {
	switch v.Kind() {
	case reflect.String:
		v.SetString(v.String() + "x")
	case reflect.Bool:
		v.SetBool(!v.Bool())
	case reflect.Int, reflect.Int64:
		v.SetInt(v.Int() + 7)
	case reflect.Float64:
		v.SetFloat(v.Float() + 0.5)
	case reflect.Struct:
		last := v.NumField() - 1
		if v.Type().Field(last).Name == "DNSName" { // it has a rule of its own
			last--
		}
		otherValue(v.Field(last))
	case reflect.Pointer:
		next := reflect.New(v.Type().Elem())
		if !v.IsNil() {
			next.Elem().Set(v.Elem())
		}
		otherValue(next.Elem())
		v.Set(next)
	case reflect.Slice:
		item := reflect.New(v.Type().Elem()).Elem()
		otherValue(item)
		v.Set(reflect.Append(v, item))
	case reflect.Map:
		v.Set(reflect.ValueOf(map[string]string{"changed": "yes"}))
	default:
		panic("a spec has no " + v.Kind().String())
	}
}

// fieldOf returns the field of a spec with a key of fieldRules; nodeGroups[] is the first group.
func fieldOf(s *cluster.Spec, key string) reflect.Value {
	v := reflect.ValueOf(s).Elem()
	for name := range strings.SplitSeq(key, ".") {
		name, first := strings.CutSuffix(name, "[]")
		for i := range v.NumField() {
			if tag, _, _ := strings.Cut(v.Type().Field(i).Tag.Get("json"), ","); tag == name {
				v = v.Field(i)
				break
			}
		}
		if first {
			v = v.Index(0)
		}
	}
	return v
}

func recordedAddon(name string) cluster.Addon {
	return cluster.Addon{
		Name: name, Chart: cluster.Chart{Repository: "https://example.com", Name: name, Version: "1.0.0"},
		Rendered: cluster.Rendering{Manifest: cluster.Source{Ref: "a", SHA256: "3333"}, From: "4444"},
	}
}

func recordedSpec() cluster.Spec {
	return cluster.Cluster{Spec: cluster.Spec{
		Cloud: cluster.Cloud{Provider: "cloudscale", Zone: "lpg1", Credentials: "env:TOKEN"},
		Talos: cluster.Talos{Version: "v1.13.5"}, Kubernetes: cluster.Kubernetes{Version: "v1.36.3"},
		Network:      cluster.Network{CIDR: "10.200.0.0/24", AdminCIDRs: []string{"198.51.100.0/24"}},
		ControlPlane: cluster.ControlPlane{Replicas: 3, Flavor: "flex-4-2"},
		NodeGroups: []cluster.NodeGroup{
			{Name: "general", Flavor: "flex-8-4", Min: 1, Max: 6},
			{Name: "gpu", Flavor: "flex-8-4", Max: 3, Extensions: []string{"siderolabs/driver"}},
		},
		Manifests: []cluster.Manifest{{Name: "ccm", Source: cluster.Source{Ref: "a", SHA256: "1111"}}},
		Addons:    []cluster.Addon{recordedAddon("cni"), recordedAddon("metrics"), recordedAddon("csi")},
	}}.Normalise().Spec
}

// Whatever fields differ, each is in the list once, with values that differ; and nothing is when none does.
func TestChangedFieldsAreComplete(t *testing.T) {
	keys := slices.DeleteFunc(slices.Sorted(maps.Keys(fieldRules)), func(key string) bool { return key == "nodeGroups[].name" })
	sizes := map[string]int{cluster.ControlPlaneGroup: 3, "general": 2, "gpu": 0}
	rapid.Check(t, func(t *rapid.T) {
		was, want := recordedSpec(), recordedSpec()
		if same := ChangedFields(was, want, sizes); len(same) != 0 {
			t.Fatalf("equal specs differ in %+v", same)
		}
		changed := rapid.SliceOfNDistinct(rapid.SampledFrom(keys), 1, 6, rapid.ID[string]).Draw(t, "changed")
		for _, key := range changed {
			otherValue(fieldOf(&want, key))
		}
		got := ChangedFields(was, want, sizes)
		if diff := cmp.Diff(got, ChangedFields(was, want, sizes)); diff != "" {
			t.Fatalf("the order changes:\n%s", diff)
		}
		for _, key := range changed {
			field := "spec." + strings.Replace(key, "[]", "[general]", 1)
			n := 0
			for _, c := range got {
				if c.Field == field {
					n++
				}
				if c.From == c.To || c.Effect == "" {
					t.Errorf("the change cannot be seen: %+v", c)
				}
			}
			if n != 1 {
				t.Errorf("%s is listed %d times: %+v", field, n, got)
			}
		}
	})
}

func TestEffects(t *testing.T) {
	for name, tc := range map[string]struct {
		change func(*cluster.Spec)
		want   []string
	}{
		"versions": {
			change: func(s *cluster.Spec) { s.Talos.Version, s.Kubernetes.Version = "v1.14.1", "v1.37.0" },
			want:   []string{"spec.talos.version reboot 6", "spec.kubernetes.version config 6"},
		},
		"a version, while a group goes": {
			change: func(s *cluster.Spec) { s.Talos.Version, s.NodeGroups = "v1.14.1", s.NodeGroups[:1] },
			want:   []string{"spec.talos.version reboot 5", "spec.nodeGroups[gpu] delete 1"},
		},
		"older versions": {
			change: func(s *cluster.Spec) { s.Talos.Version, s.Kubernetes.Version = "v1.13.4", "v1.36.2" },
			want:   []string{"spec.talos.version refused -", "spec.kubernetes.version refused -"},
		},
		"extensions, which one group has of its own": {
			change: func(s *cluster.Spec) { s.Talos.Extensions = []string{"siderolabs/iscsi-tools"} },
			want:   []string{"spec.talos.extensions reboot 5"},
		},
		"settings of a group": {
			change: func(s *cluster.Spec) {
				g := &s.NodeGroups[0]
				g.Labels, g.Tags, g.Min, g.Flavor = map[string]string{"a": "b"}, map[string]string{"a": "b"}, 2, "flex-16-8"
			},
			want: []string{
				"spec.nodeGroups[general].flavor replace 2", "spec.nodeGroups[general].min now -",
				"spec.nodeGroups[general].labels config 2", "spec.nodeGroups[general].tags new-machines -",
			},
		},
		"where the machines of a group are, and of what": {
			change: func(s *cluster.Spec) {
				g, no := &s.NodeGroups[0], false
				g.Zones, g.Image, g.AntiAffinity = []string{"rma1"}, "own", &no
			},
			want: []string{
				"spec.nodeGroups[general].zones replace 2", "spec.nodeGroups[general].image replace 2",
				"spec.nodeGroups[general].antiAffinity replace 2",
			},
		},
		"one more zone": {
			change: func(s *cluster.Spec) { s.NodeGroups[0].Zone, s.NodeGroups[0].Zones = "", []string{"rma1", "lpg1"} },
			want:   []string{"spec.nodeGroups[general].zones new-machines -"},
		},
		"another reference for credentials": {
			change: func(s *cluster.Spec) { s.Cloud.Credentials = "env:OTHER" },
			want:   []string{"spec.cloud.credentials now -"},
		},
		"groups and manifests": {
			change: func(s *cluster.Spec) {
				s.NodeGroups = []cluster.NodeGroup{s.NodeGroups[0], {Name: "db", Flavor: "flex-8-4", Min: 3, Max: 4}}
				s.Manifests = []cluster.Manifest{{Name: "cni", Source: cluster.Source{Ref: "b", SHA256: "2222"}}}
			},
			want: []string{
				"spec.nodeGroups[db] create 3", "spec.nodeGroups[gpu] delete 1", "spec.manifests[cni] now -", "spec.manifests[ccm] none -",
			},
		},
		"addons": {
			change: func(s *cluster.Spec) {
				s.Addons = []cluster.Addon{s.Addons[0], s.Addons[1], {Name: "new", Chart: cluster.Chart{Name: "new", Version: "1.0.0"}}}
				s.Addons[0].Rendered.From, s.Addons[1].Chart.Repository = "5555", "https://mirror.example.com"
			},
			want: []string{"spec.addons[cni] now -", "spec.addons[metrics] now -", "spec.addons[new] now -", "spec.addons[csi] now -"},
		},
		"where a rendered addon is stored": {change: func(s *cluster.Spec) { s.Addons[0].Rendered.Manifest.Ref = "elsewhere" }},
		"where a document is stored":       {change: func(s *cluster.Spec) { s.Manifests[0].Ref = "elsewhere" }},
		"order of groups":                  {change: func(s *cluster.Spec) { slices.Reverse(s.NodeGroups) }},
		"defaults left out": {change: func(s *cluster.Spec) {
			s.Talos.Contract, s.NodeGroups[0].Count, s.NodeGroups[0].DiskGiB, s.Datastore = "", nil, 0, ""
		}},
	} {
		t.Run(name, func(t *testing.T) {
			want := recordedSpec()
			tc.change(&want)
			var got []string
			for _, c := range ChangedFields(recordedSpec(), want, map[string]int{cluster.ControlPlaneGroup: 3, "general": 2, "gpu": 1}) {
				n := "-"
				if c.Machines != nil {
					n = valueText(c.Machines)
				}
				got = append(got, c.Field+" "+string(c.Effect)+" "+n)
			}
			if diff := cmp.Diff(tc.want, got); diff != "" {
				t.Errorf("(-want +got):\n%s", diff)
			}
			for _, c := range ChangedFields(recordedSpec(), want, nil) {
				if c.Machines != nil && c.Effect != EffectCreate {
					t.Errorf("the sizes are not known, and %s affects %d machines", c.Field, *c.Machines)
				}
			}
		})
	}
}

// The effect of some changes depends on the machines that a group has, or on the value.
func TestNotesOfGroups(t *testing.T) {
	taint := func(effect string) func(*cluster.NodeGroup) {
		return func(g *cluster.NodeGroup) { g.Taints = []cluster.Taint{{Key: "a", Effect: effect}} }
	}
	for _, tc := range []struct {
		change func(*cluster.NodeGroup)
		want   string
	}{
		{func(g *cluster.NodeGroup) { g.Min = 4 }, "the group has 2, so it creates 2 machines"},
		{func(g *cluster.NodeGroup) { g.Min = 2 }, ""},
		{func(g *cluster.NodeGroup) { g.Max = 1 }, "the group has 2; ichor upgrade keeps them"},
		{func(g *cluster.NodeGroup) { g.Max = 7 }, ""},
		{
			taint("NoExecute"),
			"pods that do not tolerate NoExecute are evicted first, as disruption budgets allow; those of DaemonSets end at once",
		},
		{taint("NoSchedule"), ""},
	} {
		want := recordedSpec()
		tc.change(&want.NodeGroups[0])
		got := ChangedFields(recordedSpec(), want, map[string]int{"general": 2})
		if len(got) != 1 || got[0].Note != tc.want {
			t.Errorf("%+v, want the note %q", got, tc.want)
		}
	}
}
