//go:build systems

package realcluster

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	rbacv1 "k8s.io/api/rbac/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/kubernetes"

	"github.com/ichor-project/ichor/testsuite/stack"
)

// TestIsolation asks the kernels for routes to the metadata service, which sends no packet.
func TestIsolation(t *testing.T) {
	const admins, allowing = "adminCIDRs:", "podMetadata: allow, adminCIDRs:"
	c := ready(t)
	c.edit("cluster.yaml", admins, allowing)
	c.ichor("apply", "-f", "cluster.yaml", "--yes")
	c.wantRoutes("the node has one, a pod has one")
	c.edit("cluster.yaml", allowing, admins)
	c.ichor("apply", "-f", "cluster.yaml", "--yes")
	const denied = "the node has one, a pod is refused"
	c.wantRoutes(denied)
	c.wantControlPlaneReserved()

	plane, worker := c.server(controlPlanes), c.server(workers)
	c.wantBoot(worker, talosOld, func() {
		c.wantBoot(plane, talosOld, func() {
			c.powerCycle(worker)
			c.powerCycle(plane)
		})
	})
	c.wantRoutes(denied)
}

// wantRoutes has each node look up the metadata service for itself, and for a packet of one of its pods.
func (c *cluster) wantRoutes(want string) {
	c.t.Helper()
	pods := c.kube.CoreV1().Pods(metav1.NamespaceSystem)
	start := func(server stack.Resource, script string, hostNetwork bool) string {
		pod := &corev1.Pod{ObjectMeta: metav1.ObjectMeta{Name: fmt.Sprintf("routes-%d", time.Now().UnixNano())}, Spec: shell(script)}
		pod.Spec.NodeName, pod.Spec.HostNetwork, pod.Spec.RestartPolicy = server.Name, hostNetwork, corev1.RestartPolicyNever
		add(c, pods.Create, pod)
		return pod.Name
	}
	for _, server := range c.servers(name) {
		var address string
		sleeper := start(server, "exec sleep 1000000", false)
		c.eventually("a pod on "+server.Name+" has an address", func(ctx context.Context) error {
			p, err := pods.Get(ctx, sleeper, metav1.GetOptions{})
			if address = p.Status.PodIP; err == nil && address == "" {
				err = fmt.Errorf("it is %s", p.Status.Phase)
			}
			return err
		})
		const lookup = "busybox ip route get 169.254.169.254"
		asker := start(server, lookup+" 2>&1; echo --; "+lookup+" from "+address+" iif cni0 2>&1; echo --", true)
		var answers []string
		c.eventually("the kernel has answered", func(ctx context.Context) error {
			log, err := pods.GetLogs(asker, &corev1.PodLogOptions{}).Do(ctx).Raw()
			if answers = strings.Split(string(log), "--\n"); err == nil && len(answers) != 3 {
				err = fmt.Errorf("the pod prints %q", log)
			}
			return err
		})
		c.logf("%s: %q", server.Name, answers[:2])
		verdict := func(answer string) string {
			switch {
			case strings.HasPrefix(answer, "169.254.169.254 "):
				return "has one"
			case strings.Contains(answer, "Permission denied"): // EACCES, as for the action prohibit
				return "is refused"
			}
			return "gets " + answer
		}
		if got := "the node " + verdict(answers[0]) + ", a pod " + verdict(answers[1]); got != want {
			c.t.Errorf("routes on %s: %s; want: %s", server.Name, got, want)
		}
		c.must(pods.Delete(c.t.Context(), sleeper, metav1.DeleteOptions{GracePeriodSeconds: new(int64(0))}))
	}
}

// wantControlPlaneReserved has a user with the role edit try to place pods on the control plane.
func (c *cluster) wantControlPlaneReserved() {
	c.t.Helper()
	const user, role = "developer", "node-role.kubernetes.io/control-plane"
	add(c, c.kube.RbacV1().RoleBindings(namespace).Create, &rbacv1.RoleBinding{
		ObjectMeta: metav1.ObjectMeta{Name: user},
		RoleRef:    rbacv1.RoleRef{Kind: "ClusterRole", Name: "edit"}, Subjects: []rbacv1.Subject{{Kind: rbacv1.UserKind, Name: user}},
	})
	config := c.credentials()
	config.Impersonate.UserName = user
	pods := kubernetes.NewForConfigOrDie(config).CoreV1().Pods(namespace)
	pod := func(name string) *corev1.Pod {
		return &corev1.Pod{ObjectMeta: metav1.ObjectMeta{Name: name}, Spec: shell("exec sleep 1000000")}
	}
	// The worker node has a taint, too, so the scheduler can only choose the control plane.
	tolerating := pod("tolerating")
	tolerating.Spec.Tolerations = []corev1.Toleration{{Key: role}}
	add(c, pods.Create, tolerating)
	c.eventually("a pod that tolerates the control plane is not bound to it", func(ctx context.Context) error {
		p, err := pods.Get(ctx, tolerating.Name, metav1.GetOptions{})
		if p.Spec.NodeName != "" {
			c.t.Fatalf("it is on %s", p.Spec.NodeName)
		}
		if err == nil && !strings.Contains(fmt.Sprint(p.Status.Conditions), "may place pods on control planes") {
			err = fmt.Errorf("it has %v", p.Status.Conditions)
		}
		return err
	})
	c.must(pods.Delete(c.t.Context(), tolerating.Name, metav1.DeleteOptions{}))
	named := pod("named")
	named.Spec.NodeName = c.server(controlPlanes).Name
	_, err := pods.Create(c.t.Context(), named, metav1.CreateOptions{})
	if c.logf("a pod with its name: %v", err); !apierrors.IsForbidden(err) {
		c.t.Error("it is not refused")
	}
}
