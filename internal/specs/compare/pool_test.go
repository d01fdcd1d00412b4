package compare

import (
	"fmt"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/secrets"
)

func TestTheSameClusterOnAPool(t *testing.T) {
	for i, cloud := range []string{"cloudscale", "aws"} {
		for _, v := range versions[:i+1] {
			edits := []string{versions[0].talos, v.talos, versions[0].kubernetes, v.kubernetes}
			for _, d := range mustCompare(t, load(t, cloud, edits...), load(t, "machines", edits...)).Differences {
				if d.Class != Forced || len(d.Because) > 0 {
					t.Errorf("%s, %s: %s is of class %s, because of %v: %s, %s", cloud, v.contract, d.Field, d.Class, d.Because, text(d.A), text(d.B))
				}
			}
		}
	}
}

// poolWith is a pool in which one machine has a patch. a is a node, b has been one, and c never was.
func poolWith(machine, patch string) cluster.Source {
	body := "apiVersion: ichor.dev/v1alpha1\nkind: MachinePool\nspec:\n  machines:\n"
	for i, name := range []string{"a", "b", "c"} {
		body += fmt.Sprintf("  - name: %s\n    address: 10.0.0.1%d\n    mac: 52-54-00-00-00-0%[2]d\n    flavor: w\n", name, i)
		if name == machine {
			body += fmt.Sprintf("    patches: [{inline: %q}]\n", patch)
		}
	}
	return cluster.Source{SHA256: body}
}

func TestPatchesOfSingleMachines(t *testing.T) {
	const sysctl, other = "machine: {sysctls: {vm.swappiness: '1'}}", "machine: {sysctls: {vm.swappiness: '2'}}"
	rec, from := patchedCluster(t, v13, "", "")
	rec.Spec.NodeGroups[0].Flavor = "w"
	rec.Nodes = map[string]cluster.NodeRecord{"a": {Group: "web", Disk: "wwid:1"}, "b": {Group: "web", Disk: "wwid:2"}}
	plain := from.running[cluster.ControlPlaneGroup]["a"]
	from.running = map[string]map[string]secrets.Value{"web": {"a": plain, "d": plain}}
	for _, tc := range []struct {
		machine, had, gets, group string
		want                      []string
	}{
		{machine: "a", gets: sysctl, want: []string{"node/a now"}},
		{machine: "a", had: sysctl, want: []string{"node/a now"}},
		{machine: "a", gets: "machine: {env: {A: b}}", want: []string{"node/a reboot"}},
		{machine: "a", gets: kindIs + "LinkConfig\nname: eth0\nmtu: 9000", want: []string{"node/a now trial node/a"}},
		{machine: "a", gets: ephemeral + "provisioning: {maxSize: 9GB}", want: []string{"node/a new-machine replaces [a]"}},
		{machine: "b", gets: sysctl},
		{machine: "c", gets: sysctl},
		{machine: "c", gets: otherDomain, want: []string{"node/c fixed spec.cloud.pool[c].patches[0]"}},
		{machine: "a", had: sysctl, gets: sysctl, group: other, want: []string{"web now"}},
		{machine: "a", had: sysctl, gets: sysctl, group: "machine: {env: {A: b}}", want: []string{"web reboot"}},
	} {
		if rec.Spec.Cloud.Pool = poolWith(tc.machine, tc.had); tc.had == "" {
			rec.Spec.Cloud.Pool = poolWith("", "")
		}
		want := rec.Spec
		if want.Cloud.Pool = poolWith(tc.machine, tc.gets); tc.gets == "" {
			want.Cloud.Pool = poolWith("", "")
		}
		want.NodeGroups = []cluster.NodeGroup{{Name: "web", Flavor: "w", Patches: sourcesOf(tc.group)}}
		groups, err := Patches(t.Context(), rec, want, from)
		var got []string
		for _, g := range groups {
			line := strings.TrimSpace(fmt.Sprint(g.Subject(), " ", g.Changes[0].Effect, " ", g.Changes[0].Patch))
			if g.Trial != "" {
				line += " trial " + g.Trial
			}
			if g.Replaces.Any() {
				line += fmt.Sprint(" replaces ", g.Replaces.Nodes)
			}
			got = append(got, line)
		}
		if diff := cmp.Diff(tc.want, got); err != nil || diff != "" {
			t.Errorf("%+v: %v\n%s", tc, err, diff)
		}
	}
}
