//go:build systems

package realcluster

import (
	"context"
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"os"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	"k8s.io/client-go/kubernetes"

	ichor "github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/testsuite/devcloud/vm"
)

// vip is the virtual IP address of the control plane.
const vip = "10.77.0.10"

// TestOwnMachines does what docs/guides/own-machines.md says, and then gives the worker node's machine back and takes it again.
func TestOwnMachines(t *testing.T) {
	c := withoutCloud(t, false)
	data := c.dataDigests()

	c.writeOwnSpec()
	c.logf("%s", c.read("pool.yaml"))
	c.edit(initFile, "min: 1", "min: 0\n      count: 1")
	c.ichor("apply", "-f", initFile, "--yes")

	credentials := c.credentials()
	if want := "https://" + vip + ":6443"; credentials.Host != want {
		t.Errorf("the server of the kubeconfig is %s, want %s", credentials.Host, want)
	}
	c.kube = kubernetes.NewForConfigOrDie(credentials)
	first := c.wantOwnNodes(ownMachines...)
	c.wantClaim(ownWorker, ichor.ClaimMember)
	c.wantNoChanges(initFile)

	c.ichor("scale", name+"/general", "--to", "0", "--wait")
	c.wantClaim(ownWorker, ichor.ClaimFree)
	c.wantMaintenance(ownWorker)
	c.ichor("machines", "inspect", addressOf(ownWorker))
	c.wantOwnNodes(ownPlane)

	c.ichor("scale", name+"/general", "--to", "1", "--wait")
	c.wantClaim(ownWorker, ichor.ClaimMember)
	last := c.wantOwnNodes(ownMachines...)
	if last[0].Status.NodeInfo.BootID != first[0].Status.NodeInfo.BootID {
		t.Error("the control plane has rebooted")
	}
	for _, m := range ownMachines {
		console, err := os.ReadFile(c.rack.Console(m))
		c.must(err)
		if n := strings.Count(string(console), "running Talos installer"); n != 1 {
			t.Errorf("%s has installed %d times, want 1", addressOf(m), n)
		}
	}
	if diff := cmp.Diff(data, c.dataDigests()); diff != "" {
		t.Errorf("data disks (-before +after):\n%s", diff)
	}
}

// writeOwnSpec has ichor init write the spec and pool.yaml.
func (c *cluster) writeOwnSpec() {
	flags := []string{"--machines", addressOf(ownPlane) + "," + addressOf(ownWorker), "--vip", vip}
	for _, m := range ownMachines {
		flags = append(flags, "--disk", addressOf(m)+"=serial:"+m.SystemSerial())
	}
	c.writeSpec("machines", flags...)
}

// dataDigests returns the SHA-256 of each machine's disk with data.
func (c *cluster) dataDigests() (digests []string) {
	c.t.Helper()
	for _, m := range ownMachines {
		disk, err := os.ReadFile(c.rack.DataDisk(m))
		c.must(err)
		digests = append(digests, fmt.Sprintf("%x", sha256.Sum256(disk)))
	}
	c.logf("the data disks have the digests %v", digests)
	return digests
}

// wantClaim waits until ichor machines list shows a machine in a state.
func (c *cluster) wantClaim(m vm.Own, state ichor.ClaimState) {
	c.t.Helper()
	c.eventually(fmt.Sprintf("the state of %s is %s", addressOf(m), state), func(ctx context.Context) error {
		text, err := printedBy(c.stack.Ichor(ctx, "machines", "list", "-f", "pool.yaml", "-o", "json"))
		if err != nil {
			return err
		}
		var listed []struct {
			Address, Note string
			State         ichor.ClaimState
		}
		c.must(json.Unmarshal([]byte(text), &listed))
		for _, l := range listed {
			if l.Address == addressOf(m) && l.State == state {
				return nil
			}
		}
		return fmt.Errorf("the list has %v", listed)
	})
}
