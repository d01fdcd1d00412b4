//go:build systems

package realcluster

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/siderolabs/talos/pkg/machinery/constants"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/ichor-project/ichor/testsuite/stack"
)

// refusedPatch is the entry of the spec with the refusedFlags.
const refusedPatch = ", {file: refused-by-v1.14.yaml}"

var refusedFlags = map[string]string{"kube-apiserver": "--tls-min-version=VersionTLS13", "kube-controller-manager": "--node-cidr-mask-size=24"}

// TestUpgradeMinor takes a cluster to the next minor version of Talos, by one edit that also removes flags which that version refuses.
// The watch fails it if Talos arrives before they are gone.
func TestUpgradeMinor(t *testing.T) {
	c := empty(t)
	c.patience = 20 * time.Minute
	from, to := c.minorUpgrade()
	c.completeSpec(from, timePatch(newestMinor))
	c.edit("cluster.yaml", "{file: control-plane-v1.13.yaml}", "{file: control-plane-v1.13.yaml}, {file: elect-leaders.yaml}"+refusedPatch)
	c.copy(c.dir+"/cluster.yaml", c.dir+"/next.yaml")
	c.edit("next.yaml", from, to)
	c.edit("next.yaml", refusedPatch, "")
	c.ichor("validate", "-f", "next.yaml")

	c.ichor("apply", "-f", "cluster.yaml", "--yes")
	c.wantSystem(from, kubernetesOld)
	plane, worker := c.server(controlPlanes), c.server(workers)
	c.wantStorage(plane, "3.6")
	for component, flag := range refusedFlags {
		c.wantPod(component, "has "+flag, func(container corev1.Container) bool { return slices.Contains(container.Command, flag) })
	}
	c.deployWeb()

	c.wantPreflight("-f", "next.yaml")
	c.ichor("apply", "-f", "next.yaml", "--yes")
	c.wantNodes(2, to, kubernetesOld)
	c.wantStorage(plane, "3.7")
	c.wantLeaders()
	c.wantNewestManifests()
	c.wantAnswer()
	c.wantInstalled(plane, 1, from, to)
	c.wantInstalled(worker, 1, from, to)

	c.wantRollbackRefused(plane, to)
	c.wantBoot(worker, from, func() { c.ichor("rollback", name, worker.Name) })
}

// wantStorage waits until the data of etcd has a minor version.
func (c *cluster) wantStorage(plane stack.Resource, version string) {
	c.t.Helper()
	node := c.dial(plane)
	c.eventually("the storage version of etcd is "+version, func(ctx context.Context) error {
		health, err := node.EtcdHealth(ctx)
		if err == nil && !strings.HasPrefix(health.Storage, version+".") {
			err = fmt.Errorf("it is %q", health.Storage)
		}
		return err
	})
}

// wantPod waits until the system has pods whose names begin with a prefix, and a check holds for the first container of each.
func (c *cluster) wantPod(prefix, what string, check func(corev1.Container) bool) {
	c.t.Helper()
	c.eventually(prefix+" "+what, func(ctx context.Context) error {
		list, err := c.kube.CoreV1().Pods(metav1.NamespaceSystem).List(ctx, metav1.ListOptions{FieldSelector: "status.phase=Running"})
		if err != nil {
			return err
		}
		pods := slices.DeleteFunc(list.Items, func(p corev1.Pod) bool { return !strings.HasPrefix(p.Name, prefix) })
		if len(pods) == 0 {
			return errors.New("it has no pod")
		}
		for _, p := range pods {
			if container := p.Spec.Containers[0]; !check(container) {
				return fmt.Errorf("%s runs %s with %v", p.Name, container.Image, container.Command)
			}
		}
		return nil
	})
}

// wantLeaders waits until the controller manager and the scheduler have each renewed their lease twice, without a restart in between.
func (c *cluster) wantLeaders() {
	c.t.Helper()
	for _, component := range []string{"kube-controller-manager", "kube-scheduler"} {
		seen := map[string][]time.Time{} // by holder, which is another one after each start
		c.eventually(component+" renews its lease", func(ctx context.Context) error {
			lease, err := c.kube.CoordinationV1().Leases(metav1.NamespaceSystem).Get(ctx, component, metav1.GetOptions{})
			if err != nil {
				return err
			}
			holder, renewed := lease.Spec.HolderIdentity, lease.Spec.RenewTime
			if holder == nil || renewed == nil {
				return errors.New("nobody holds it")
			}
			seen[*holder] = slices.CompactFunc(append(seen[*holder], renewed.Time), time.Time.Equal)
			if renewals := len(seen[*holder]) - 1; renewals < 2 {
				return fmt.Errorf("%s has renewed it %d times", *holder, renewals)
			}
			return nil
		})
	}
}

// wantNewestManifests waits for what Talos' manifests have since the newest version, which is that of its module in go.mod.
func (c *cluster) wantNewestManifests() {
	c.t.Helper()
	for prefix, tag := range map[string]string{"kube-flannel": constants.FlannelVersion, "coredns": constants.DefaultCoreDNSVersion} {
		c.wantPod(prefix, "has the tag "+tag, func(container corev1.Container) bool { return strings.HasSuffix(container.Image, ":"+tag) })
	}
	c.eventually("flannel uses nftables", func(ctx context.Context) error {
		config, err := c.kube.CoreV1().ConfigMaps(metav1.NamespaceSystem).Get(ctx, "kube-flannel-cfg", metav1.GetOptions{})
		if err == nil && !strings.Contains(config.Data["net-conf.json"], `"EnableNFTables": true`) {
			err = fmt.Errorf("it has %s", config.Data["net-conf.json"])
		}
		return err
	})
	c.wantPods(metav1.NamespaceSystem)
}

// wantRollbackRefused checks that ichor rollback leaves a control plane alone whose data the older etcd cannot read, and says so.
func (c *cluster) wantRollbackRefused(plane stack.Resource, runs string) {
	c.t.Helper()
	boot := c.node(plane.Name).Status.NodeInfo.BootID
	rollback := c.begin("rollback", name, plane.Name)
	if rollback.wait() == nil {
		c.t.Fatal("the control plane was rolled back")
	}
	if reason := "the data of etcd has version 3.7"; !strings.Contains(strings.Join(strings.Fields(rollback.text), " "), reason) {
		c.t.Errorf("the refusal does not say %q", reason)
	}
	c.wantFile(c.talosconfig("talosconfig"), plane, "/proc/sys/kernel/random/boot_id", boot)
	c.wantNode(plane.Name, "still works", func(n *corev1.Node) error { return works(n, runs, kubernetesOld) })
}
