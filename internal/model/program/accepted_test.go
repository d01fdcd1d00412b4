package program

import (
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"
)

func TestSourcesAreThoseOfTheTools(t *testing.T) {
	for _, folder := range []string{"etcd", "etcd-newest", "kubernetes", "talos", "talos-newest"} {
		project := strings.TrimSuffix(folder, "-newest")
		text, err := os.ReadFile("../../../tools/" + folder + "/go.mod")
		if err != nil {
			t.Fatal(err)
		}
		m := regexp.MustCompile(`/` + project + `(?:/server/v3)? v(\S+)`).FindSubmatch(text)
		if m == nil || !strings.Contains(accepted, "# Source: "+project+" "+string(m[1])+"\n") {
			t.Errorf("accepted.txt is not generated from the %s of tools/%s: run make accepted", project, folder)
		}
	}
}

// A rule about a name that no version has would never apply.
func TestRulesAreAboutKnownNames(t *testing.T) {
	want := func(l List, names string) {
		for name := range strings.FieldsSeq(names) {
			if !slices.ContainsFunc(l.Versions(), func(v string) bool { return l.in(v)[name] != "" }) {
				t.Errorf("no version has %s in %v", name, l)
			}
		}
	}
	for _, c := range choices {
		for program := range strings.FieldsSeq(c.programs) {
			want(Flags(program), c.flags)
		}
	}
	for _, r := range ranges {
		want(Flags(r.program), r.flags)
	}
	for _, g := range gatedFields {
		want(KubeletFields, g.field)
		want(Gates(Kubelet), g.gate)
	}
	for _, version := range KubeletFields.Versions() {
		for path, kind := range KubeletFields.in(version) {
			if fieldTypes[kind] == "" {
				t.Errorf("the type %s of the field %s has no name", kind, path)
			}
		}
	}
}

// The defaults of feature gates contradict each other in no version.
func TestNothingIsRefusedWithoutSettings(t *testing.T) {
	for _, program := range []string{Etcd, APIServer, ControllerManager, Scheduler, Proxy, Kubelet} {
		for _, version := range Flags(program).Versions() {
			if refused := (Start{Program: program, Version: version}).Refused(); len(refused) > 0 {
				t.Errorf("%s %s: %v", program, version, refused)
			}
		}
	}
}
