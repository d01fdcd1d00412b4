//go:build systems

package realcluster

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"

	talos "github.com/siderolabs/talos/pkg/machinery/client"
	corev1 "k8s.io/api/core/v1"
	policyv1 "k8s.io/api/policy/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/intstr"

	"github.com/ichor-project/ichor/testsuite/stack"
)

// TestUpgradeTalos cancels an upgrade in the drain of the worker node, starts it again, and kills Ichor's worker
// before it learns of the installation. Each node must be installed once, so that the old system is there to roll
// back to.
func TestUpgradeTalos(t *testing.T) {
	c := ready(t)
	plane, worker := c.server(controlPlanes), c.server(workers)
	c.deployWeb()

	c.cancelInDrain(worker, "upgrade", name, "--talos", talosNew)
	c.wantNode(plane.Name, "has the new system", func(n *corev1.Node) error { return works(n, talosNew, kubernetesOld) })
	c.wantInstalled(plane, 1, talosOld, talosNew)
	c.wantInstalled(worker, 0, talosOld)
	c.wantBoot(worker, talosOld, func() { c.powerCycle(worker) })
	c.wantPreflight("--talos", talosNew)

	c.wantBoot(worker, talosNew, func() { c.killAfterInstallation(worker, "upgrade", name, "--talos", talosNew) })
	c.wantInstalled(plane, 1, talosOld, talosNew)
	c.wantInstalled(worker, 1, talosOld, talosNew)

	loaded := c.printed(worker, "BdsDxe: starting")
	c.wantBoot(worker, talosOld, func() { c.ichor("rollback", name, worker.Name, "--other-slot", talosOld) })
	if c.printed(worker, "BdsDxe: starting") == loaded {
		// Talos has started the kernel by kexec. The boot loader must choose the same.
		c.wantBoot(worker, talosOld, func() { c.powerCycle(worker) })
	}
	c.wantAnswer()
}

// cancelInDrain runs a command until a disruption budget holds the drain of a node, and cancels there.
func (c *cluster) cancelInDrain(node stack.Resource, args ...string) {
	// The pre-flight refuses a budget that can never allow an eviction. This one does once a second pod is Ready,
	// which no node takes.
	second := &corev1.Pod{ObjectMeta: metav1.ObjectMeta{Name: "nowhere", Labels: web}, Spec: shell("sleep 1000000")}
	second.Spec.NodeSelector = map[string]string{workloadLabel: "none"}
	add(c, c.kube.CoreV1().Pods(namespace).Create, second)
	budgets := c.kube.PolicyV1().PodDisruptionBudgets(namespace)
	add(c, budgets.Create, &policyv1.PodDisruptionBudget{
		ObjectMeta: metav1.ObjectMeta{Name: "web"},
		Spec:       policyv1.PodDisruptionBudgetSpec{MinAvailable: new(intstr.FromInt32(1)), Selector: &metav1.LabelSelector{MatchLabels: web}},
	})

	upgrade := c.begin(args...)
	c.eventually(node.Name+" is being drained", func(ctx context.Context) error {
		c.must(upgrade.runs())
		if n, err := c.kube.CoreV1().Nodes().Get(ctx, node.Name, metav1.GetOptions{}); err != nil || !n.Spec.Unschedulable {
			return errors.New("it is not seen cordoned")
		}
		return nil
	})
	c.ichor("status", name)
	c.ichor("cancel", name, "--detach")
	if upgrade.wait() == nil {
		c.t.Fatal("the cancelled upgrade has succeeded")
	}
	c.wantNode(node.Name, "is uncordoned", func(n *corev1.Node) error { return works(n, talosOld, kubernetesOld) })
	c.eventually("the budget is deleted", func(ctx context.Context) error {
		if err := budgets.Delete(ctx, "web", metav1.DeleteOptions{}); !apierrors.IsNotFound(err) {
			return err
		}
		return nil
	})
}

// wantBoot checks that an action makes a node boot a version of Talos, and work again.
func (c *cluster) wantBoot(server stack.Resource, version string, action func()) {
	c.t.Helper()
	before := c.node(server.Name).Status.NodeInfo.BootID
	action()
	c.wantNode(server.Name, "has booted "+version, func(n *corev1.Node) error {
		if n.Status.NodeInfo.BootID == before {
			return errors.New("it has not booted")
		}
		if booted := n.Status.NodeInfo.OSImage; !strings.Contains(booted, version) {
			c.t.Fatalf("%s has booted %s, want %s", n.Name, booted, version)
		}
		return works(n, version, kubernetesOld)
	})
}

// powerCycle reboots a node through its firmware and boot loader.
func (c *cluster) powerCycle(server stack.Resource) {
	c.logf("%s is rebooted", server.Name)
	ctx := c.t.Context()
	client, err := talos.New(ctx, talos.WithConfigFromFile(c.talosconfig("talosconfig")), talos.WithEndpoints(server.Address))
	c.must(err)
	c.must(errors.Join(client.Reboot(ctx, talos.WithPowerCycle), client.Close()))
}

func TestUpgradeKubernetes(t *testing.T) {
	c := ready(t)
	c.deployWeb()
	c.ichor("upgrade", name, "--kubernetes", kubernetesNew)
	c.wantNodes(2, talosOld, kubernetesNew)
	for _, p := range c.wantPods(metav1.NamespaceSystem) {
		if image := p.Spec.Containers[0].Image; strings.Contains(image, kubernetesOld) {
			t.Errorf("pod %s still runs %s", p.Name, image)
		}
	}
	c.eventually("the API server is "+kubernetesNew, func(context.Context) error {
		v, err := c.kube.Discovery().ServerVersion()
		if err == nil && v.GitVersion != kubernetesNew {
			err = fmt.Errorf("it is %s", v.GitVersion)
		}
		return err
	})
	c.wantAnswer()
}
