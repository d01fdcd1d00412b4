//go:build systems

package released

import (
	"fmt"
	"strings"
	"testing"

	"github.com/ichor-project/ichor/testsuite/e2e"
	"github.com/ichor-project/ichor/testsuite/stack"
)

// TestReleasedPool creates a cluster on a pool with the programs of the last release. The current ones change no node.
func TestReleasedPool(t *testing.T) {
	t.Parallel()
	e := startRelease(t, e2e.Options{})
	must := func(pool stack.MachinePool, err error) stack.MachinePool {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
		return pool
	}
	e.Path = e.File(specOn(must(stack.StartMachines(t.Context(), e.CloudURL, 2, e2e.OldTalos))))
	e.Apply(nil)
	before := must(e.MachinePool(t.Context()))
	if disk := fmt.Sprint(before.Machines[1].Disks[0]); !strings.Contains(disk, "luks") {
		t.Fatalf("the data disk has no encrypted volume: %s", disk)
	}

	e.StopWorker()
	e.Use("")
	e.StartWorker()
	groupsFollowThisRelease(e)
	plan := e.Ichor(e2e.OK, []string{"spec.controlPlane.namespaces"}, "plan", "-f", e.Path).Stdout
	if t.Log(plan); strings.Contains(plan, "Unknown") || strings.Contains(plan, "Nodes, in order") {
		t.Error("the plan changes nodes")
	}
	t.Log(e.Ichor(e2e.OK, nil, "status", changed, "--drift").Stdout)
	e.Apply(nil)
	e.WantNothingToDo()

	after := must(e.MachinePool(t.Context()))
	if err := after.CheckSince(before); err != nil {
		t.Error(err)
	}
	for i, m := range after.Machines {
		const applied = "machine configuration applied"
		if m.State != stack.Configured || m.Logged(applied) != before.Machines[i].Logged(applied) {
			t.Errorf("%s was changed:\n%s", m.Address, after)
		}
	}
}

// specOn has extensions, an encrypted user volume, and static addresses by patches in both forms.
func specOn(p stack.MachinePool) string {
	plane, worker := p.Machines[0], p.Machines[1]
	pool := fmt.Sprintf(`apiVersion: ichor.dev/v1alpha1
kind: MachinePool
spec:
  machines:
    - {name: plane, flavor: small, address: %[1]s, mac: %[2]q, disk: "serial:BLANK-1",
       patches: [{inline: "machine: {network: {interfaces: [{interface: eth0, addresses: [%[1]s/24]}]}}"}]}
    - {name: worker, flavor: large, address: %[3]s, staticAddress: %[3]s, mac: %[4]q, disk: "serial:BLANK-2",
       patches: [{inline: "{apiVersion: v1alpha1, kind: LinkConfig, name: eth0, addresses: [{address: %[3]s/24}]}"}]}
`, plane.Address, plane.MAC, worker.Address, worker.MAC)
	return fmt.Sprintf(`apiVersion: ichor.dev/v1alpha1
kind: Cluster
metadata: {name: %s}
spec:
  cloud: {provider: machines, pool: {inline: %q}}
  talos: {version: %s, extensions: [siderolabs/iscsi-tools]}
  kubernetes: {version: %s}
  network: {cidr: %s, adminCIDRs: [127.0.0.1/32]}
  endpoint: {vip: %s}
  controlPlane: {replicas: 1, flavor: small}
  nodeGroups:
    - name: general
      flavor: large
      min: 1
      max: 1
      extensions: [siderolabs/intel-ucode]
      patches:
        - inline: |
            apiVersion: v1alpha1
            kind: UserVolumeConfig
            name: data
            provisioning: {diskSelector: {match: "!system_disk"}, maxSize: 1GB}
            encryption: {provider: luks2, keys: [{slot: 0, nodeID: {}, lockToState: true}]}
`, changed, pool, e2e.OldTalos, e2e.NewKubernetes, p.Network, p.VIP)
}
