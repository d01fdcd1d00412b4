//go:build systems

package openstack

import (
	"path/filepath"
	"slices"
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/testsuite/autoscaler/pair"
	"github.com/ichor-project/ichor/testsuite/devcloud/quorum"
	"github.com/ichor-project/ichor/testsuite/e2e"
	"github.com/ichor-project/ichor/testsuite/promise"
	"github.com/ichor-project/ichor/testsuite/stack"
)

// TestLife takes a cluster with three control planes and floating IPs through its whole life, by the commands.
func TestLife(t *testing.T) {
	const name = "life"
	s := start(t, e2e.Options{})
	spec := s.Upgradable(name, 0)
	spec.Spec.ControlPlane.Replicas = 3
	spec.Spec.NodeGroups[0].Min, spec.Spec.NodeGroups[0].Count = 0, nil
	spec.Spec.Updates = &cluster.UpgradeStrategy{Stable: e2e.Briefly}
	secrets := plant(s, &spec)

	stack.Step(t, "create", func(t *testing.T) {
		s := s.On(t)
		s.Ichor(e2e.OK, []string{`Cluster "life" is ready: 3 nodes`}, "apply", "--yes", "-f", s.Write(spec))
		s.WantNodes(name, 3)
		s.WantAccess(name, "127.0.0.1", true)
		s.WantAccess(name, "127.0.0.2", false)
		secrets.addKeys(s, name)
		secrets.wantOwnCredential(s, name)
	})
	stack.Step(t, "scale from zero", func(t *testing.T) {
		s := s.On(t)
		both, err := pair.Start(t.Context(), pair.Options{
			Bin: e2e.Bin, Dir: s.Dir(), Env: s.Env(), Cluster: name, Kubeconfig: filepath.Join(s.Dir(), name+".kubeconfig"),
		})
		for _, p := range both {
			defer func() { _ = p.Stop() }() // how it ends says nothing
		}
		if err != nil {
			t.Fatal(err)
		}
		s.Workload(name, "web", 2)
		s.Until("the group has two ready members", func() bool { return ready(s, name, "general") == 2 })
		s.WantNodes(name, 5)
	})
	stack.Step(t, "upgrade", func(t *testing.T) {
		s := s.On(t)
		if err := quorum.Reset(t.Context(), s.CloudURL); err != nil {
			t.Fatal(err)
		}
		before := s.AllBoots(name)
		s.Ichor(e2e.OK, nil, "upgrade", name, "--talos", e2e.NewTalos, "--kubernetes", e2e.NewKubernetes)
		s.WantVersions(name, e2e.NewTalos, e2e.NewKubernetes)
		s.WantBoots(name, before, 1)
		record, err := quorum.Fetch(t.Context(), s.CloudURL)
		if err != nil || len(record.Clusters) != 1 || !record.Clusters[0].Intact() {
			promise.Quorum.If(slices.ContainsFunc(record.Clusters, quorum.Cluster.Harmed)).Errorf(t, "the quorum was not kept: %+v, %v", record, err)
		}
		secrets.wantNowhere(s, "after the upgrade")
	})
	stack.Step(t, "recover", func(t *testing.T) {
		s := s.On(t)
		kept := &corev1.ConfigMap{ObjectMeta: metav1.ObjectMeta{Name: "kept"}}
		if _, err := s.Kube(name).CoreV1().ConfigMaps("default").Create(t.Context(), kept, metav1.CreateOptions{}); err != nil {
			t.Fatal(err)
		}
		s.Ichor(e2e.OK, []string{"is stored and verified"}, "backup", name)
		s.LoseAll()
		s.Until("the servers are gone", func() bool { return len(s.Account().Machines()) == 0 })
		s.Ichor(e2e.OK, []string{"is back: 3 nodes"}, "recover", name, "--yes") // the group begins at its minimum
		if _, err := s.Kube(name).CoreV1().ConfigMaps("default").Get(t.Context(), kept.Name, metav1.GetOptions{}); err != nil {
			t.Errorf("the object from before the backup: %v", err)
		}
		s.WantNodes(name, 3)
		s.WantPlanes(name, s.NodesOf(name, cluster.ControlPlaneGroup))
		s.WantVersions(name, e2e.NewTalos, e2e.NewKubernetes)
		if have := s.Account().Kind("floating ips"); len(have) != 4 {
			promise.NoLeak.Errorf(t, "want the floating IPs of three machines and the load balancer, and none of a lost machine: %v", have)
		}
	})
	stack.Step(t, "delete", func(t *testing.T) {
		s := s.On(t)
		if listed := clientLists(s, "server"); len(listed) != 3 {
			t.Errorf("the openstack client finds the servers %q, want 3", listed)
		}
		s.Ichor(e2e.OK, []string{`Cluster "life" is deleted`, "3 machines"}, "delete", "--yes", name)
		for _, kind := range []string{
			"server", "server group", "volume", "image", "loadbalancer", "floating ip", "port", "router", "subnet", "network", "security group",
		} {
			if left := clientLists(s, kind); len(left) > 0 {
				promise.NoLeak.Errorf(t, "openstack %s list: %q", kind, left)
			}
		}
		if left := clientLists(s, "application credential"); len(left) != 1 {
			promise.NoLeak.Errorf(t, "want only the worker's application credential: %q", left)
		}
		s.WantEmpty()
		secrets.wantNowhere(s, "in the end")
	})
}

// clientLists returns the lines of a list by Debian's openstack client, without what every project has.
func clientLists(s *e2e.System, kind string) []string {
	s.T.Helper()
	args := append(strings.Fields(kind), "list", "-f", "value")
	if kind == "network" {
		args = append(args, "--internal")
	}
	var stderr strings.Builder
	command := s.OpenStack.Command(s.T.Context(), args...)
	command.Stderr = &stderr
	out, err := command.Output()
	if err != nil {
		s.T.Fatalf("openstack %s: %v: %s", strings.Join(args, " "), err, &stderr)
	}
	s.T.Logf("openstack %s\n%s", strings.Join(args, " "), out)
	return slices.DeleteFunc(slices.Collect(strings.Lines(string(out))), func(line string) bool {
		return kind == "security group" && strings.Fields(line)[1] == "default"
	})
}
