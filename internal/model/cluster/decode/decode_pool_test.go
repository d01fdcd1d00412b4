package decode

import (
	"errors"
	"fmt"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/cluster/input"
	"github.com/ichor-project/ichor/internal/model/cluster/validate"
)

const poolHead = "apiVersion: ichor.dev/v1alpha1\nkind: MachinePool\nspec:\n  machines:\n"

const twoMachines = poolHead + `  - {name: a, address: 10.0.0.11, mac: "52:54:00:ab:cd:01", flavor: small}
  - {name: b, address: 10.0.0.12, mac: "52:54:00:ab:cd:02", flavor: small}
`

func TestSpellingsInAPool(t *testing.T) {
	for _, mac := range []string{"52:54:00:AB:12:34", "52-54-00-ab-12-34", "5254.00ab.1234", "525400AB1234"} {
		got, err := Pool([]byte(poolHead + "  - {name: a, address: '2001:DB8:0::1', staticAddress: '::ffff:10.0.0.1', flavor: s, serial: 007, " +
			"uuid: 4C4C4544-0042-3510-8052-B4C04F4E3232, mac: " + mac + "}"))
		want := []cluster.PoolMachine{{
			Name: "a", Address: "2001:db8::1", StaticAddress: "10.0.0.1", Flavor: "s", Serial: "007",
			UUID: "4c4c4544-0042-3510-8052-b4c04f4e3232", MAC: "52:54:00:ab:12:34",
		}}
		if diff := cmp.Diff(want, got.Spec.Machines); err != nil || diff != "" {
			t.Errorf("%s: %v\n%s", mac, err, diff)
		}
	}
}

func TestProblemsOfAPool(t *testing.T) {
	const mac, more = `"52:54:00:ab:cd:02"`, "name: b"
	for _, tc := range []struct{ old, new, field, reason string }{
		{more, "name: a", "name", "is used twice"},
		{more, "name: b.lan", "name", "must be a DNS label"},
		{"10.0.0.12", "10.0.0.11", "address", "is used twice, first as spec.machines[0].address"},
		{"10.0.0.12", "10.0.0.12/24", "address", "write 10.0.0.12"},
		{"10.0.0.12", "b.lan", "address", "host names are not resolved"},
		{"10.0.0.12", "0.0.0.0", "address", "unspecified"},
		{"10.0.0.12", "224.0.1.1", "address", "multicast"},
		{"10.0.0.12", "169.254.0.9", "address", "link-local"},
		{more, more + ", staticAddress: 10.0.0.11", "staticAddress", "is used twice"},
		{mac, "52-54-00-AB-CD-01", "mac", "is used twice"},
		{mac, "5254", "mac", "six bytes"},
		{mac, "ff-ff-ff-ff-ff-ff", "mac", "multicast"},
		{mac, `""`, "mac", "is required"},
		{more, more + ", uuid: 12", "uuid", "must be a UUID"},
		{more, more + ", uuid: 03000200-0400-0500-0006-000700080009", "uuid", "is a placeholder"},
		{more, more + ", serial: To Be Filled By O.E.M.", "serial", "is a placeholder"},
		{more, more + ", zone: rack 1", "zone", "not a label value"},
		{more, more + ", arch: x86_64", "arch", "must be amd64"},
		{more, more + ", arch: arm64", "arch", "same flavor"},
		{more, more + ", memoryMiB: 8GB", "memoryMiB", "without a unit; write 8192"},
		{more, more + ", memoryMiB: 4096 Mi", "memoryMiB", "without a unit; write 4096"},
		{more, more + ", disk: /dev/sda", "disk", "another disk after the next boot"},
		{more, more + ", disk: 'path:/dev/disk/by-id/x'", "disk", "another disk after the next boot"},
		{more, more + ", disk: 'serial:S4*'", "disk", "has a *"},
		{more, more + ", erase: true", "erase", "must identify one disk"},
		{more, more + ", patches: [{ref: x}]", "patches[0].sha256", "is required with ref"},
		{more, more + ", disc: 'serial:1'", "disc", "did you mean disk?"},
	} {
		_, err := Pool([]byte(strings.Replace(twoMachines, tc.old, tc.new, 1)))
		got, _ := errors.AsType[input.Problems](err)
		if len(got) != 1 || got[0].Field != "spec.machines[1]."+tc.field || got[0].Line != 6 || !strings.Contains(got[0].Reason, tc.reason) {
			t.Errorf("%s: %v, want %s in line 6: %s", tc.new, err, tc.field, tc.reason)
		}
	}
}

func TestLimitsOfAPool(t *testing.T) {
	text := poolHead
	for i := range validate.MaxPoolMachines {
		text += fmt.Sprintf("  - {name: n%d, address: 10.0.%d.%d, mac: 5254000%05x, flavor: s}\n", i, i/250, i%250+1, i)
	}
	if _, err := Pool([]byte(text)); err != nil {
		t.Error(err)
	}
	if _, err := Pool([]byte(text + "  - {}\n")); err == nil || !strings.HasSuffix(err.Error(), "the limit is 1000; split the pool") {
		t.Errorf("one more: %v", err)
	}
	_, err := Pool([]byte(strings.ReplaceAll(text, "flavor: s", "flavor: -")))
	if got, _ := errors.AsType[input.Problems](err); len(got) != mostPoolProblems+1 {
		t.Errorf("a mistake in each entry gives %d problems", len(got))
	}
}

func TestNodeKinds(t *testing.T) {
	patched := func(name, flavor, zone, patch string) cluster.PoolMachine {
		return cluster.PoolMachine{Name: name, Flavor: flavor, Zone: zone, Patches: []cluster.Source{{Inline: patch}}}
	}
	pool := cluster.Pool{Spec: cluster.PoolSpec{Machines: []cluster.PoolMachine{
		{Name: "plain", Flavor: "s"},
		patched("a", "s", "", "1"), patched("like-a", "s", "", "1"), patched("far", "s", "z", "2"), patched("big", "l", "", "3"),
		patched("unused", "x", "", "4"),
	}}}
	s := cluster.Spec{
		ControlPlane: cluster.ControlPlane{Flavor: "s"},
		NodeGroups:   []cluster.NodeGroup{{Name: "w", Flavor: "s", Zone: "z", Alternatives: []cluster.Alternative{{Flavor: "l"}}}},
	}
	var got []string
	for _, k := range s.NodeKinds(pool) {
		got = append(got, k.Group+"/"+k.Machine.Name)
	}
	if diff := cmp.Diff([]string{"cp/", "cp/a", "w/", "w/a", "w/far", "w/big"}, got); diff != "" {
		t.Error(diff)
	}
}

// Without images, only their architectures tell variants of one schematic apart.
func TestVariantsOfAPool(t *testing.T) {
	f := cluster.Pinned{Schematic: "a"}.WithVariant("x", cluster.Pinned{Schematic: "b", ImageURL: "amd"})
	f = f.WithVariant("y", cluster.Pinned{Schematic: "b", Arch: "arm64", ImageURL: "arm"})
	if x, y := f.ForGroup("x").ImageURL, f.ForGroup("y").ImageURL; x != "amd" || y != "arm" || len(f.Images()) > 0 {
		t.Errorf("%+v", f)
	}
}
