//go:build systems

package realcluster

import (
	"context"
	"fmt"
	"path"
	"path/filepath"
	"strings"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/ichor-project/ichor/internal/model/health"
	"github.com/ichor-project/ichor/testsuite/stack"
	"github.com/ichor-project/ichor/testsuite/symptom"
)

// TestConditions gives the worker node two faults in turn that Kubernetes does not show, and does what the status advises.
func TestConditions(t *testing.T) {
	c := ready(t)
	c.patience = 15 * time.Minute // the worker reads Talos every five
	worker := c.server(workers)
	c.wantOnlyReason("", nil)

	c.addForeignVolume(worker)
	c.edit("cluster.yaml", foreignVolume, "")
	c.ichor("apply", "-f", "cluster.yaml", "--yes")
	c.wantOnlyReason("", nil)

	c.patience = patience
	c.bootWithAgent(worker)
	c.logf("the fault counts after ten minutes of the node's slow clock")
	c.wantSymptom(symptom.AgentWaits, worker, nil)
	c.patience = 15 * time.Minute
	c.addAgentChannel(worker)
	c.wantOnlyReason("", nil)
}

const foreignVolume = "      patches: [{file: volume-foreign.yaml}]\n"

// addForeignVolume applies a volume that does not open, until the status shows that. The change need not have reached its deadline by then.
func (c *cluster) addForeignVolume(worker stack.Resource) {
	c.copy(filepath.Join("testdata", "volume-foreign.yaml"), c.dir) // the saved cluster may be older
	c.edit("cluster.yaml", "      labels: {", foreignVolume+"      labels: {")
	apply := c.begin("apply", "-f", "cluster.yaml", "--yes")
	c.wantSymptom(symptom.VolumeClosed, worker, func() {
		if apply.runs() != nil && apply.err != nil && !strings.Contains(apply.text, "u-data") {
			c.t.Fatalf("the change has failed for another reason: %v", apply.err)
		}
	})
	c.logf("the cancellation, which fails if the change has ended: %v", c.begin("cancel", name).wait())
	if apply.wait() == nil {
		c.t.Error("a change whose volume does not open has succeeded")
	}
}

// bootWithAgent exchanges the system on a server's disk for the one that has the service of the guest agent. An upgrade would take
// much longer. Talos has not mounted that partition.
func (c *cluster) bootWithAgent(server stack.Resource) {
	_, err := c.machines.Run("mcopy", "-D", "o", "-i", c.machines.Disk(server.ID)+"@@1M",
		filepath.Join(c.machines.System, "disks", "agent-"+talosOld), "::EFI/Linux/Talos-"+talosOld+".efi")
	c.must(err)
	c.wantBoot(server, talosOld, func() { c.powerCycle(server) })
	if c.printed(server, "ext-qemu-guest-agent") == 0 {
		c.t.Fatalf("%s has booted without the service", server.Name)
	}
}

// addAgentChannel has a pod create the file for which the service waits. Only the namespace of the system admits a hostPath.
func (c *cluster) addAgentChannel(server stack.Resource) {
	const host = "/host"
	pod := shell(fmt.Sprintf("busybox mkdir -p %s && echo >%s", host+path.Dir(symptom.AgentChannel), host+symptom.AgentChannel))
	pod.NodeName, pod.HostNetwork, pod.RestartPolicy = server.Name, true, corev1.RestartPolicyNever
	pod.Volumes = []corev1.Volume{{Name: "dev", VolumeSource: corev1.VolumeSource{HostPath: &corev1.HostPathVolumeSource{Path: "/dev"}}}}
	pod.Containers[0].VolumeMounts = []corev1.VolumeMount{{Name: "dev", MountPath: host + "/dev"}}
	add(c, c.kube.CoreV1().Pods(metav1.NamespaceSystem).Create, &corev1.Pod{ObjectMeta: metav1.ObjectMeta{Name: "channel"}, Spec: pod})
}

// wantSymptom is wantOnlyReason, and checks the condition. The scenario goes on if that differs.
func (c *cluster) wantSymptom(want symptom.Symptom, server stack.Resource, meanwhile func()) {
	c.t.Helper()
	got := c.wantOnlyReason(want.Reason, meanwhile)
	c.logf("  %+v", got)
	if err := want.Check(got, server.Name); err != nil {
		c.t.Error(err)
	}
}

// wantOnlyReason waits until one reason, or none, is all that the status has. meanwhile may end the test before each look.
func (c *cluster) wantOnlyReason(reason health.Reason, meanwhile func()) (found health.Condition) {
	c.t.Helper()
	what := "all conditions are True"
	if reason != "" {
		what = string(reason) + " is all that is wrong"
	}
	c.eventually(what, func(ctx context.Context) error {
		if meanwhile != nil {
			meanwhile()
		}
		status, err := printedBy(c.stack.Ichor(ctx, "status", name, "-o", "json"))
		if err == nil {
			found, err = symptom.Only(status, reason)
		}
		return err
	})
	return found
}
