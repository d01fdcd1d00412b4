package upgrades

import (
	"context"
	"log/slog"
	"slices"
	"strings"
	"testing"

	"github.com/ichor-project/ichor/grpcprovider/server"
	"github.com/ichor-project/ichor/grpcprovider/snapshot"
	"github.com/ichor-project/ichor/internal/cloud"
	pb "github.com/ichor-project/ichor/internal/externalgrpc"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/plan/upgradeplan"
	"github.com/ichor-project/ichor/testsuite/lives"
	"github.com/ichor-project/ichor/testsuite/lives/world"
	"github.com/ichor-project/ichor/workflows/api"
)

// upgradedGroup is the group of the worker nodes, as commands and the autoscaler name it.
const upgradedGroup = lives.Demo + "/" + lives.Workers

// A cluster is upgraded while the autoscaler changes its nodes, and while it has objects of others.
func TestUpgradeBesideOthers(t *testing.T) {
	tellOfUpgrades(t, upgradeSpec(1, lives.KubernetesVersions[0]),
		(*upgradeStory).newNodesAreNotOutdated,
		(*upgradeStory).objectsStay,
		(*upgradeStory).surgeBesideAutoscaler,
	)
}

func (u *upgradeStory) group() (g api.GroupStatus) {
	u.query(cluster.GroupID(lives.Demo, lives.Workers), api.QueryGroup, &g)
	return g
}

// newNodesAreNotOutdated has the autoscaler request a node during the first stage and during the last one. Both are created
// with the new image, and the second with its final config.
func (u *upgradeStory) newNodesAreNotOutdated() {
	increase := func(id string) {
		u.Must(u.Client.SignalWorkflow(u.T.Context(), cluster.GroupID(lives.Demo, lives.Workers), "", api.SignalIncreaseSize,
			map[string]any{"requestID": id, "origin": "autoscaler", "delta": 1}))
	}
	in := api.UpgradeInput{Strategy: upgradeplan.UpgradeStrategy{SingleControlPlane: true, Approve: upgradeplan.ApproveNode}}
	in.TalosVersion, in.KubernetesVersion = lives.TalosVersions[2], lives.KubernetesVersions[1]
	u.start(in)
	u.approveUntil(func(s api.UpgradeStatus) bool { return s.Stage == 1 && strings.Contains(s.PendingApproval, u.first) })
	increase("in-the-first-stage")
	u.approveUntil(func(s api.UpgradeStatus) bool {
		return s.Stage == len(s.Plan.Stages) && strings.Contains(s.PendingApproval, u.first)
	})
	increase("in-the-last-stage")
	u.approveAll()
	u.Await("four worker nodes are ready", func() bool {
		members := u.group().Members
		return len(members) == 4 && !slices.ContainsFunc(members, func(m api.GroupMember) bool { return m.Phase != api.MemberReady })
	})
	u.wantVersions(lives.TalosVersions[2], lives.KubernetesVersions[1])
	u.wantBoots(append(u.Names(lives.Workers), u.plane)...)
	if last := u.Machines(lives.Workers)[3].Name; u.happened(0, last, world.Applied, world.Staged, world.Tried) {
		u.T.Fatalf("%s was created in the last stage with the config of an earlier one", last)
	}
	u.command("", 0, "scale "+upgradedGroup+" --to 2 --wait", "2 of 2 ready")
}

// objectsStay removes a manifest from the spec, adds another and changes machine configs. The object of the removed manifest
// remains, no node reboots, and every node gets the config of its role.
func (u *upgradeStory) objectsStay() {
	u.File = lives.File{Planes: 1, Max: 4, Talos: 2, Kubernetes: 1, Sysctl: 1}
	u.command(strings.ReplaceAll(u.File.String(), "name: settings", "name: late"), 0, "upgrade demo -f - --single-control-plane")
	for _, name := range []string{"settings", "late"} {
		if u.World.Objects(lives.Demo)["ConfigMap default/"+name] == nil {
			u.T.Fatalf("there is no ConfigMap %s", name)
		}
	}
	if how := u.Differs(); how != "" {
		u.T.Fatal(how)
	}
	u.wantBoots()
	u.Ichor("status", lives.Demo, "--drift")
}

// surgeBesideAutoscaler replaces worker nodes by new machines. The provider always shows the same number of machines, so that
// the autoscaler has no reason to delete one. If it deletes the machine that is being replaced, the new one is deleted as well.
func (u *upgradeStory) surgeBesideAutoscaler() {
	ctx, provider := u.T.Context(), u.provider()
	shown := func() (ids []string) {
		_, err := provider.Refresh(ctx, &pb.RefreshRequest{})
		u.Must(err)
		r, err := provider.NodeGroupNodes(ctx, &pb.NodeGroupNodesRequest{Id: upgradedGroup})
		u.Must(err)
		for _, i := range r.GetInstances() {
			ids = append(ids, i.GetId())
		}
		return ids
	}
	remove := func(m api.GroupMember) error {
		_, err := provider.NodeGroupDeleteNodes(ctx, &pb.NodeGroupDeleteNodesRequest{
			Id: upgradedGroup, Nodes: []*pb.ExternalGrpcNode{{Name: m.Name, ProviderID: m.ProviderID}},
		})
		return err
	}

	surge, _ := u.startSurge("intel-ucode")
	if ids := shown(); len(ids) != 2 || slices.Contains(ids, surge.ProviderID) {
		u.T.Fatalf("the provider shows %v, want the two former machines", ids)
	}
	if size, err := provider.NodeGroupTargetSize(ctx, &pb.NodeGroupTargetSizeRequest{Id: upgradedGroup}); err != nil || size.GetTargetSize() != 2 {
		u.T.Fatalf("the provider's target is %d, %v", size.GetTargetSize(), err)
	}
	if remove(surge) == nil {
		u.T.Fatalf("the autoscaler could delete %s, which it was never shown", surge.Name)
	}
	u.done()
	u.wantNewMachines(2)

	u.look()
	u.Await("the provider shows the new machines", func() bool {
		ids := shown()
		return !slices.ContainsFunc(u.group().Members, func(m api.GroupMember) bool { return !slices.Contains(ids, m.ProviderID) })
	})
	_, replaced := u.startSurge("iscsi-tools")
	u.World.EmptyNode(replaced.Name)
	u.Must(remove(replaced))
	u.done()
	u.command("", 0, "watch "+upgradedGroup, "1 of 1 ready")
	u.wantNewMachines(1)
	u.command("", 0, "scale "+upgradedGroup+" --to 2 --wait", "2 of 2 ready")
}

// startSurge starts an upgrade that replaces the worker nodes, and returns while the first new machine boots.
func (u *upgradeStory) startSurge(extension string) (surge, replaced api.GroupMember) {
	in := lives.UpgradeTo(extension)
	in.Strategy.Groups = []upgradeplan.GroupStrategy{{Group: lives.Workers, Surge: 1}}
	u.start(in)
	var members []api.GroupMember
	isSurge := func(m api.GroupMember) bool { return m.Surge && m.ProviderID != "" }
	u.AwaitThirdWorker()
	u.Soon("the group knows the new machine", func() bool {
		members = u.group().Members
		return slices.ContainsFunc(members, isSurge)
	})
	surge = members[slices.IndexFunc(members, isSurge)]
	return surge, members[slices.IndexFunc(members, func(m api.GroupMember) bool { return m.ID == surge.For })]
}

// wantNewMachines wants so many worker nodes, all created by the upgrade, and a control plane that has rebooted once.
func (u *upgradeStory) wantNewMachines(count int) {
	u.T.Helper()
	u.Await("the former machines are gone", func() bool { return len(u.Names(lives.Workers)) == count && !u.Exists(u.first) && !u.Exists(u.second) })
	if got := u.group().Target; got != count {
		u.T.Fatalf("the target is %d, want %d", got, count)
	}
	u.wantBoots(append(u.Names(lives.Workers), u.plane)...)
	u.wantVersions(lives.TalosVersions[2], lives.KubernetesVersions[1])
}

// provider returns the product's server for the autoscaler, without its gRPC.
func (u *upgradeStory) provider() *server.Server {
	source, err := snapshot.Open(u.T.Context(), snapshot.Config{
		Temporal: u.Temporal.Dial(u.Options), Converter: u.Options.DataConverter, Cluster: lives.Demo,
		Cloud: func(ctx context.Context, account cluster.Cloud, clusters []cluster.Ref) ([]cloud.Machine, error) {
			p, _, err := u.World.Clouds().Open(ctx, account)
			if err != nil {
				return nil, err
			}
			return p.ListMachines(ctx, cloud.Owner{Cluster: clusters[0]})
		},
	})
	u.Must(err)
	u.T.Cleanup(source.Close)
	return server.New(server.Options{Source: source, Logger: slog.New(slog.DiscardHandler)})
}
