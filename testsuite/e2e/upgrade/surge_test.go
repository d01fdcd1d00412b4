package upgrade

import (
	"slices"

	"google.golang.org/grpc"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/ichor-project/ichor/internal/cluster"
	pb "github.com/ichor-project/ichor/internal/externalgrpc"
	"github.com/ichor-project/ichor/internal/plan"
	"github.com/ichor-project/ichor/testsuite/e2e"
	"github.com/ichor-project/ichor/testsuite/stack/grpcserver"
	"github.com/ichor-project/ichor/workflows/api"
)

// surgeNode replaces workers by new machines. The autoscaler's provider always shows the same
// number of machines, so that the autoscaler has no reason to delete one. If it deletes the
// machine that is being replaced, the new one is deleted as well.
func (u *upgrades) surgeNode() {
	old, ca := u.workers, provider(u.System, upgraded)
	groupID := upgraded + "/general"
	in := api.UpgradeInput{UpgradeChange: change(5), Strategy: careful()}
	in.Strategy.Groups = []plan.GroupStrategy{{Group: "general", Surge: 1}}
	planes := u.AllBoots(upgraded)[u.cp]
	u.BreakNew(upgraded+"-general-", 1, slowBoot)
	run := u.BeginUpgrade(upgraded, in)

	surge := u.untilSurge()
	u.refresh(ca)
	r, err := ca.NodeGroupNodes(u.T.Context(), &pb.NodeGroupNodesRequest{Id: groupID})
	if err != nil || len(r.GetInstances()) != 2 {
		u.T.Errorf("the provider shows %v, %v; want the two former machines", r.GetInstances(), err)
	}
	size, err := ca.NodeGroupTargetSize(u.T.Context(), &pb.NodeGroupTargetSizeRequest{Id: groupID})
	if err != nil || size.GetTargetSize() != 2 {
		u.T.Errorf("the provider's target is %d, %v", size.GetTargetSize(), err)
	}
	_, err = ca.NodeGroupDeleteNodes(u.T.Context(), &pb.NodeGroupDeleteNodesRequest{
		Id: groupID, Nodes: []*pb.ExternalGrpcNode{{Name: surge.Name, ProviderID: surge.ProviderID}},
	})
	if err == nil {
		u.T.Errorf("the autoscaler could delete %s, which it was never shown", surge.Name)
	}
	u.wantDone(run)
	u.wantFresh(old, 2)
	if now := u.AllBoots(upgraded)[u.cp]; len(now) != len(planes)+1 {
		u.T.Errorf("%s booted %q, before %q", u.cp, now, planes)
	}

	old = u.NodesOf(upgraded, "general")
	in.UpgradeChange = change(6)
	u.Until("the provider shows the new machines", func() bool {
		u.refresh(ca)
		r, err := ca.NodeGroupNodes(u.T.Context(), &pb.NodeGroupNodesRequest{Id: groupID})
		shown := map[string]bool{}
		for _, i := range r.GetInstances() {
			shown[i.GetId()] = true
		}
		for _, m := range u.general().Members {
			if !shown[m.ProviderID] {
				return false
			}
		}
		return err == nil
	})
	u.BreakNew(upgraded+"-general-", 1, slowBoot)
	run = u.BeginUpgrade(upgraded, in)
	surge = u.untilSurge()
	var victim api.GroupMember
	for _, m := range u.general().Members {
		if m.ID == surge.For {
			victim = m
		}
	}
	if _, err := ca.NodeGroupDeleteNodes(u.T.Context(), &pb.NodeGroupDeleteNodesRequest{
		Id: groupID, Nodes: []*pb.ExternalGrpcNode{{Name: victim.Name, ProviderID: victim.ProviderID}},
	}); err != nil {
		u.T.Errorf("the autoscaler could not delete %s: %v", victim.Name, err)
	}
	u.wantDone(run)
	u.Ichor(e2e.OK, []string{"1 of 1 ready"}, "watch", groupID)
	u.wantFresh(old, 1)
	u.Ichor(e2e.OK, []string{"2 of 2 ready"}, "scale", groupID, "--to", "2", "--wait")
}

// refresh is the call with which each loop of the autoscaler begins.
func (u *upgrades) refresh(ca pb.CloudProviderClient) {
	u.T.Helper()
	if _, err := ca.Refresh(u.T.Context(), &pb.RefreshRequest{}); err != nil {
		u.T.Fatal(err)
	}
}

// general is the status of the workers' group.
func (u *upgrades) general() api.GroupStatus {
	u.T.Helper()
	for _, g := range u.Groups(upgraded) {
		if g.Group == "general" {
			return g
		}
	}
	u.T.Fatal("the group general does not answer")
	return api.GroupStatus{}
}

// untilSurge waits for a machine that is created to replace another one.
func (u *upgrades) untilSurge() (surge api.GroupMember) {
	u.T.Helper()
	u.Until("a surge machine boots", func() bool {
		for _, m := range u.general().Members {
			if m.Surge && m.ProviderID != "" {
				surge = m
				return true
			}
		}
		return false
	})
	return surge
}

// wantFresh requires that the group has so many machines, all created by the upgrade.
func (u *upgrades) wantFresh(old []string, count int) {
	u.T.Helper()
	var names []string
	u.Until("the former machines are gone", func() bool {
		names = u.NodesOf(upgraded, "general")
		return len(names) == count && !slices.ContainsFunc(names, func(n string) bool { return slices.Contains(old, n) })
	})
	g := u.general()
	if g.Target != count {
		u.T.Errorf("the target is %d, want %d", g.Target, count)
	}
	boots := u.AllBoots(upgraded)
	for _, n := range names {
		if !slices.Equal(boots[n], []string{e2e.NewTalos}) {
			u.T.Errorf("%s booted %q, want a new machine", n, boots[n])
		}
	}
	u.WantReleased(upgraded)
}

// provider runs the autoscaler's server until the test ends.
func provider(s *e2e.System, name string) pb.CloudProviderClient {
	s.T.Helper()
	p, err := grpcserver.Launch(s.Stack, "grpcprovider", "--cluster", name, "--request-rate", "50")
	if err != nil {
		s.T.Fatal(err)
	}
	s.T.Cleanup(func() {
		if err := p.Close(); err != nil {
			s.T.Error(err)
		}
	})
	s.Until("the provider answers", func() bool {
		_, err := p.Refresh(s.T.Context(), &pb.RefreshRequest{}, grpc.WaitForReady(true))
		return err == nil
	})
	return p
}

// pruned removes a manifest from the spec, adds another and changes machine configs. Objects
// that the spec does not have remain, no node reboots, and every node gets the config of its
// role.
func (u *upgrades) pruned() {
	api, before := u.Kube(upgraded).CoreV1().ConfigMaps("default"), u.AllBoots(upgraded)
	foreign := &corev1.ConfigMap{ObjectMeta: metav1.ObjectMeta{Name: "foreign", Namespace: "default"}}
	if _, err := api.Create(u.T.Context(), foreign, metav1.CreateOptions{}); err != nil {
		u.T.Fatal(err)
	}
	spec := u.spec0
	spec.Spec.Talos.Version, spec.Spec.Kubernetes.Version = e2e.NewTalos, e2e.NewKubernetes
	spec.Spec.Talos.Extensions = change(6).Extensions
	spec.Spec.Manifests = append(slices.Clone(spec.Spec.Manifests[:len(spec.Spec.Manifests)-1]), e2e.ConfigMap("late"))
	spec.Spec.Talos.Patches = []cluster.Source{{Inline: "machine:\n  sysctls:\n    net.core.somaxconn: \"4096\"\n"}}
	u.Ichor(e2e.OK, nil, "upgrade", upgraded, "-f", u.Write(spec), "--single-control-plane")
	for _, name := range []string{"early", "late", "foreign"} {
		if _, err := api.Get(u.T.Context(), name, metav1.GetOptions{}); err != nil {
			u.T.Errorf("the object %s: %v", name, err)
		}
	}
	u.WantBoots(upgraded, before, 0)
	u.Ichor(e2e.OK, nil, "status", upgraded, "--drift")
}
