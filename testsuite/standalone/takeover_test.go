//go:build systems

package standalone

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	pb "github.com/ichor-project/ichor/internal/externalgrpc"
	"github.com/ichor-project/ichor/testsuite/promise"
	"github.com/ichor-project/ichor/testsuite/stack"
)

const (
	groupID    = "shop/worker"
	workflowID = "cluster/shop/group/worker"
	// joinToken is a secret of the user data, which must be stored nowhere else.
	joinToken = "canary-join-token-5f2d"
)

// file is in the format of the provider that Ichor replaces, with one more line for the kubeconfig.
const file = `listen: ":8086"
cloudscaleAPIToken: ${CLOUDSCALE_API_TOKEN}
clusterTag: shop
kubeconfig: none
nodeGroups:
  - name: worker
    minSize: 1
    maxSize: 5
    flavor: flex-8-2
    image: flatcar
    zone: rma1
    volumeSizeGB: 50
    usePublicNetwork: true
    tags: {team: web}
    labels: {pool: worker}
    userData: "@talos"
`

// takeover is a group that has taken over servers.
type takeover struct {
	*system
	provider *provider
	config   string // file of the provider
	// servers are those of the group, and others are not.
	servers []string
	others  map[string]map[string]string // tags by uuid
	seq     int                          // of the cloud's log, until which writes are checked
	run     string                       // of the group's workflow
}

// step runs a subtest, to which the helpers report.
func (x *takeover) step(name string, f func()) {
	x.t.Run(name, func(t *testing.T) {
		whole := x.system
		x.system = whole.on(t)
		defer func() { x.system = whole }()
		f()
	})
}

// written returns the requests since the last call that create or delete something.
func (x *takeover) written() (done []string) {
	x.t.Helper()
	done, x.seq = x.writes(x.seq)
	return done
}

// wantNothingWritten requires that no request has created or deleted something since written.
func (x *takeover) wantNothingWritten() {
	x.t.Helper()
	if done := x.written(); len(done) > 0 {
		promise.NoDuplicate.If(creates(done) > 0).Errorf(x.t, "requests: %q", done)
	}
}

// members are the servers with the group's tag.
func (s *system) members(group string) (out []string) {
	s.t.Helper()
	for uuid, tags := range s.tags() {
		if tags["ichor/group"] == group {
			out = append(out, uuid)
		}
	}
	return out
}

// TestTakeOverAGroupOfThree makes three workers of another cluster a group, for which no server is created or
// deleted. Then the group scales, and is the same after each restart of the provider.
func TestTakeOverAGroupOfThree(t *testing.T) {
	x := &takeover{system: start(t).worker()}
	x.config = x.write("groups.yaml", file)
	x.write("talos", "machine: {type: worker, token: "+joinToken+"}\n")
	for i := range 3 {
		x.servers = append(x.servers, x.server(fmt.Sprintf("worker-%d", i), map[string]string{
			"k8s-autoscaler-group": "worker", "k8s-cluster": "shop", "owner": "ada",
		}))
	}
	other := x.server("of-another-cluster", map[string]string{"k8s-autoscaler-group": "worker", "k8s-cluster": "bank"})
	plain := x.server("control-plane", map[string]string{"k8s-cluster": "shop"})
	x.others = map[string]map[string]string{other: x.tags()[other], plain: x.tags()[plain]}
	x.written()

	x.provider = x.serve(x.config)
	x.sees(x.provider, groupID, "three members", group{Target: 3, Instances: running(x.servers...)})
	x.takenOver()
	x.step("the servers belong to the group", func() { x.belong(other, plain) })
	// The takeover must have caused no request until now.
	if done := x.written(); len(done) > 0 {
		promise.NoDuplicate.If(creates(done) > 0).Fatalf(t, "taking over made or deleted something: %q", done)
	}
	x.step("one more is made with the user data of the file", x.addOne)
	x.step("one that was taken over is deleted", x.deleteOne)
	for uuid, tags := range x.others {
		if diff := cmp.Diff(tags, x.tags()[uuid]); diff != "" {
			t.Errorf("server %s is not the group's, but was changed:\n%s", uuid, diff)
		}
	}
	x.run = x.currentRun()
	x.step("a restart of the provider changes nothing, also while no worker runs", x.restart)
	x.step("the group gets the settings of another file, and its machines keep theirs", x.changeFile)
	x.step("the tag of machines to take over stays as it is", x.changeTag)
	x.step("the token to join is in no history and no log", x.searchToken)
}

// takenOver requires that the provider has the group of the file, and that the servers have kept their tags.
func (x *takeover) takenOver() {
	groups, err := x.provider.NodeGroups(x.t.Context(), &pb.NodeGroupsRequest{})
	if err != nil || len(groups.GetNodeGroups()) != 1 {
		x.t.Fatalf("groups: %v %v", groups, err)
	}
	if g := groups.GetNodeGroups()[0]; g.GetId() != groupID || g.GetMinSize() != 1 || g.GetMaxSize() != 5 {
		x.t.Errorf("group: %v", g)
	}
	for _, uuid := range x.servers {
		if tags := x.tags()[uuid]; tags["owner"] != "ada" || tags["k8s-cluster"] != "shop" || tags["ichor/group"] != "worker" {
			x.t.Errorf("server %s: tags %v", uuid, tags)
		}
	}
	if log := x.log("provider"); !strings.Contains(log, "no machine is replaced, and no Node object is deleted") {
		x.t.Errorf("the log does not explain the consequences of having no kubeconfig:\n%s", log)
	}
}

func (x *takeover) belong(other, plain string) {
	for _, tc := range []struct{ provider, want string }{
		{"cloudscale://" + x.servers[0], groupID}, {"cloudscale://" + other, ""}, {"cloudscale://" + plain, ""}, {"", ""},
	} {
		res, err := x.provider.NodeGroupForNode(x.t.Context(), &pb.NodeGroupForNodeRequest{Node: &pb.ExternalGrpcNode{Name: "n", ProviderID: tc.provider}})
		if err != nil || res.GetNodeGroup().GetId() != tc.want {
			x.t.Errorf("%q belongs to %q, want %q (%v)", tc.provider, res.GetNodeGroup().GetId(), tc.want, err)
		}
	}
}

func (x *takeover) addOne() {
	var fault struct{ Fired int }
	if err := x.Cloud(x.t.Context(), http.MethodPost, "_devcloud/faults", map[string]any{
		"id": "user-data", "route": "POST /v1/servers", "effect": "delay-then-commit", "contains": joinToken, "count": -1,
	}, &fault); err != nil {
		x.t.Fatal(err)
	}
	if _, err := x.provider.NodeGroupIncreaseSize(x.t.Context(), &pb.NodeGroupIncreaseSizeRequest{Id: groupID, Delta: 1}); err != nil {
		x.t.Fatal(err)
	}
	var four []string
	stack.Eventually(x.t, "the fourth", func(ctx context.Context) error {
		four = x.members("worker")
		g, err := x.provider.group(ctx, groupID)
		if diff := cmp.Diff(group{Target: 4, Instances: running(four...)}, g); err != nil || len(four) != 4 || diff != "" {
			return promise.NoDuplicate.If(len(four) > 4).Broken("%d servers: %w\n%s", len(four), err, diff)
		}
		return nil
	})
	made := four[slices.IndexFunc(four, func(u string) bool { return !slices.Contains(x.servers, u) })]
	for k, want := range map[string]string{"k8s-autoscaler-group": "worker", "k8s-cluster": "shop", "team": "web"} {
		if got := x.tags()[made][k]; got != want {
			x.t.Errorf("the new server's tag %s is %q, want %q", k, got, want)
		}
	}
	x.servers = append(x.servers, made)
	var faults []struct {
		ID    string
		Fired int
	}
	if err := x.Cloud(x.t.Context(), http.MethodGet, "_devcloud/faults", nil, &faults); err != nil || len(faults) != 1 || faults[0].Fired != 1 {
		x.t.Errorf("requests with the user data: %v %v", faults, err)
	}
	done := slices.DeleteFunc(x.written(), func(w string) bool { return w == "POST server-groups" })
	if !slices.Equal(done, []string{"POST servers"}) {
		promise.NoDuplicate.If(creates(done) > 1).Errorf(x.t, "requests: %q", done)
	}
}

func (x *takeover) deleteOne() {
	victim := x.servers[1]
	_, err := x.provider.NodeGroupDeleteNodes(x.t.Context(), &pb.NodeGroupDeleteNodesRequest{
		Id: groupID, Nodes: []*pb.ExternalGrpcNode{{Name: "worker-1", ProviderID: "cloudscale://" + victim}},
	})
	if err != nil {
		x.t.Fatal(err)
	}
	x.servers = slices.Delete(x.servers, 1, 2)
	x.sees(x.provider, groupID, "three again", group{Target: 3, Instances: running(x.servers...)})
	for _, want := range x.servers {
		if x.tags()[want] == nil {
			x.t.Errorf("server %s is gone", want)
		}
	}
	// A deletion is repeated until the server is gone.
	if done := slices.Compact(x.written()); !slices.Equal(done, []string{"DELETE servers/" + victim}) {
		x.t.Errorf("requests: %q", done)
	}
}

func (x *takeover) restart() {
	if err := errors.Join(x.provider.Process.Kill(), x.last.Kill()); err != nil {
		x.t.Fatal(err)
	}
	p := x.serve(x.config)
	x.sees(p, groupID, "the same as before", group{Target: 3, Instances: running(x.servers...)})
	x.wantSameRun()
	x.worker()
	x.sees(p, groupID, "the same with a worker", group{Target: 3, Instances: running(x.servers...)})
	x.wantNothingWritten()
}

func (x *takeover) wantSameRun() {
	x.t.Helper()
	if again := x.currentRun(); again != x.run {
		x.t.Errorf("the workflow's run is %s, was %s", again, x.run)
	}
}

// changeFile starts the provider with other files. They alternate: the second one with the former settings equals the
// input of the group's workflow, which has other settings by then.
func (x *takeover) changeFile() {
	other := strings.NewReplacer("maxSize: 5", "maxSize: 7", "flavor: flex-8-2", "flavor: flex-16-4").Replace(file)
	for _, c := range []struct {
		text, log string
		most      int32
		more      int32 // machines to request
	}{
		{other, `changed="flavor, max"`, 7, 3},
		{file, `changed="flavor, max"`, 5, 0}, // six machines by now
		{other, `changed="flavor, max"`, 7, 1},
		{other, "the configuration of the file was sent again", 7, 0},
	} {
		from, flavors := len(x.log("provider")), x.flavors()
		p := x.serve(x.write("groups.yaml", c.text))
		stack.Eventually(x.t, "the group's new max", func(ctx context.Context) error {
			if _, err := p.Refresh(ctx, &pb.RefreshRequest{}); err != nil {
				return err
			}
			got, err := p.NodeGroups(ctx, &pb.NodeGroupsRequest{})
			if err != nil || len(got.GetNodeGroups()) != 1 || got.GetNodeGroups()[0].GetMaxSize() != c.most {
				return fmt.Errorf("groups: %v %w", got, err)
			}
			return nil
		})
		if log := x.log("provider")[from:]; !strings.Contains(log, c.log) {
			x.t.Errorf("the log lacks %s:\n%s", c.log, log)
		}
		size := int32(len(x.servers))
		x.sees(p, groupID, "the same machines", group{Target: size, Instances: running(x.servers...)})
		if beyond, err := p.NodeGroupIncreaseSize(x.t.Context(), &pb.NodeGroupIncreaseSizeRequest{Id: groupID, Delta: 8 - size}); err == nil {
			x.t.Errorf("more than the max: %v", beyond)
		}
		x.wantNothingWritten()
		if diff := cmp.Diff(flavors, x.flavors()); diff != "" {
			x.t.Error(diff)
		}
		if c.more > 0 {
			x.grow(p, c.more, "flex-16-4")
		}
		if err := p.Process.Stop(); err != nil {
			x.t.Fatal(err)
		}
	}
	x.wantSameRun()
}

// grow adds machines, which must have a flavor. The others keep theirs.
func (x *takeover) grow(p *provider, more int32, flavor string) {
	flavors := x.flavors()
	if _, err := p.NodeGroupIncreaseSize(x.t.Context(), &pb.NodeGroupIncreaseSizeRequest{Id: groupID, Delta: more}); err != nil {
		x.t.Fatal(err)
	}
	want := int32(len(x.servers)) + more
	stack.Eventually(x.t, "as many as the new max allows", func(ctx context.Context) error {
		x.servers = x.members("worker")
		g, err := p.group(ctx, groupID)
		if diff := cmp.Diff(group{Target: want, Instances: running(x.servers...)}, g); err != nil || diff != "" || len(x.servers) != int(want) {
			return promise.NoDuplicate.If(len(x.servers) > int(want)).Broken("%d servers: %w\n%s", len(x.servers), err, diff)
		}
		return nil
	})
	now := x.flavors()
	for _, uuid := range x.servers {
		want, old := flavors[uuid]
		if !old {
			want = flavor
		}
		if now[uuid] != want {
			x.t.Errorf("server %s is a %s, want %s", uuid, now[uuid], want)
		}
	}
	x.written()
}

func (x *takeover) changeTag() {
	process := x.launch(x.write("groups.yaml", strings.Replace(file, "clusterTag: shop", "cluster: shop\nclusterTag: bank", 1))).Process
	select {
	case <-process.Done():
	case <-time.After(stack.Patience):
		x.t.Error("the provider continues with another tag")
	}
	if err := process.Stop(); err != nil {
		x.t.Error(err)
	}
	log := x.log("provider")
	for _, want := range []string{"differs from the file in its tag", "temporal workflow terminate --workflow-id " + workflowID} {
		if !strings.Contains(log, want) {
			x.t.Errorf("the log lacks %q:\n%s", want, log)
		}
	}
	x.wantNothingWritten()
}

func (x *takeover) searchToken() {
	for _, name := range []string{"provider", "worker"} {
		if strings.Contains(x.log(name), joinToken) {
			promise.Secret.Errorf(x.t, "the log of the %s has it", name)
		}
	}
	events := x.temporal.GetWorkflowHistory(x.t.Context(), workflowID, x.run, false, 0)
	for events.HasNext() {
		e, err := events.Next()
		if err != nil {
			x.t.Fatal(err)
		}
		if strings.Contains(e.String(), joinToken) || strings.Contains(e.String(), stack.Token) {
			promise.Secret.Errorf(x.t, "event %d has a secret", e.GetEventId())
		}
	}
}

// sees waits until the provider shows the group like that.
func (s *system) sees(p *provider, id, what string, want group) {
	s.t.Helper()
	stack.Eventually(s.t, what, func(ctx context.Context) error {
		g, err := p.group(ctx, id)
		if diff := cmp.Diff(want, g); err != nil || diff != "" {
			return fmt.Errorf("%w\n%s", err, diff)
		}
		return nil
	})
}

// flavors are those of all servers by uuid.
func (s *system) flavors() map[string]string {
	s.t.Helper()
	var servers []struct {
		UUID   string
		Flavor struct{ Slug string }
	}
	if err := s.Cloud(s.t.Context(), http.MethodGet, "v1/servers", nil, &servers); err != nil {
		s.t.Fatal(err)
	}
	out := map[string]string{}
	for _, v := range servers {
		out[v.UUID] = v.Flavor.Slug
	}
	return out
}

// currentRun is the current run of the group's workflow.
func (s *system) currentRun() string {
	s.t.Helper()
	d, err := s.temporal.DescribeWorkflowExecution(s.t.Context(), workflowID, "")
	if err != nil {
		s.t.Fatal(err)
	}
	return d.GetWorkflowExecutionInfo().GetExecution().GetRunId()
}

func (s *system) log(name string) string {
	s.t.Helper()
	b, err := os.ReadFile(s.Log(name))
	if err != nil {
		s.t.Fatal(err)
	}
	return string(b)
}
