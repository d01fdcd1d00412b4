package lifecycle

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/types/known/emptypb"

	"github.com/cosi-project/runtime/pkg/resource"

	"github.com/siderolabs/talos/pkg/machinery/api/machine"
	"github.com/siderolabs/talos/pkg/machinery/client"
	"github.com/siderolabs/talos/pkg/machinery/resources/runtime"
)

// phase is when a check runs.
type phase string

const (
	// waiting: the node has its config, etcd was never bootstrapped.
	waiting phase = "before the bootstrap"
	// running: etcd runs and votes.
	running phase = "while etcd runs"
	// rebooted: the same after a reboot.
	rebooted phase = "after the reboot"
	// leaderless: etcd runs without a majority.
	leaderless phase = "without a leader of etcd"
)

// check is a call and how the real Talos answers it.
type check struct {
	phases []phase
	what   string
	// call makes the call; the answer is in few words, with nothing that differs
	// between two nodes.
	call func(context.Context, *node) (string, error)
	want string
}

// node is the node under test, with its current config.
type node struct {
	*client.Client
	config []byte
}

// callTimeout is the timeout of a check; an emulated processor needs at least this.
const callTimeout = 20 * time.Second

// runChecks repeats the checks of a phase until each gets the expected response, because a
// node needs time to reach its state.
func (c *Cluster) runChecks(when phase, timeout time.Duration) {
	c.t.Helper()
	config, err := c.Config("c1")
	if err != nil {
		c.t.Fatal(err)
	}
	api, err := c.dial(c.t.Context())
	if err != nil {
		c.t.Fatal(err)
	}
	defer func() { _ = api.Close() }() // nothing is lost with it
	for _, q := range checks {
		if !slices.Contains(q.phases, when) {
			continue
		}
		var got string
		for begun := c.env.Elapsed(); ; time.Sleep(c.env.PollInterval()) {
			if got = result(c.t.Context(), &node{Client: api, config: config}, q); got == q.want || c.env.Elapsed()-begun > timeout {
				break
			}
		}
		if got != q.want {
			c.t.Errorf("%s, %s:\n got  %s\n want %s", when, q.what, got, q.want)
		}
	}
}

func result(ctx context.Context, n *node, q check) string {
	ctx, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()
	got, err := q.call(ctx, n)
	if err == nil {
		return got
	}
	if status.Code(err) == codes.DeadlineExceeded {
		return codes.DeadlineExceeded.String() // the text depends on whether client or server gives up first
	}
	text := err.Error()
	if st, ok := status.FromError(err); ok {
		text = st.Message()
	}
	for _, known := range reasons {
		if strings.Contains(text, known) {
			return status.Code(err).String() + ": " + known
		}
	}
	return status.Code(err).String() + ": " + text
}

// reasons are the parts of messages that say why; what is around them names
// addresses and paths.
var reasons = []string{
	"etcd data directory is not empty", "etcdserver: no leader", "etcdserver: member not found",
}

// stage returns the node's stage and unmet conditions.
func stage(ctx context.Context, n *node) (string, error) {
	res, err := n.COSI.Get(ctx, resource.NewMetadata(runtime.NamespaceName, runtime.MachineStatusType, runtime.MachineStatusID, resource.VersionUndefined))
	if err != nil {
		return "", err
	}
	st, ok := res.(*runtime.MachineStatus)
	if !ok {
		return "", fmt.Errorf("it is a %T", res)
	}
	unmet := make([]string, 0, len(st.TypedSpec().Status.UnmetConditions))
	for _, u := range st.TypedSpec().Status.UnmetConditions {
		if u.Name != "staticPods" { // there are none without a kubelet, which the real node does not get
			unmet = append(unmet, u.Name)
		}
	}
	return fmt.Sprintf("%s ready=%v unmet=%s", st.TypedSpec().Stage, st.TypedSpec().Status.Ready, strings.Join(unmet, ",")), nil
}

// service is the state of one of Talos' own services.
func service(id string) func(context.Context, *node) (string, error) {
	return func(ctx context.Context, n *node) (string, error) {
		list, err := n.ServiceList(ctx)
		if err != nil {
			return "", err
		}
		for _, s := range list.GetMessages()[0].GetServices() {
			if s.GetId() == id {
				return fmt.Sprintf("%s healthy=%v unknown=%v", s.GetState(), s.GetHealth().GetHealthy(), s.GetHealth().GetUnknown()), nil
			}
		}
		return "none", nil
	}
}

// services names all of them but the dashboard, which is for people at a console and
// switched off in the real node.
func services(ctx context.Context, n *node) (string, error) {
	list, err := n.ServiceList(ctx)
	if err != nil {
		return "", err
	}
	var ids []string
	for _, s := range list.GetMessages()[0].GetServices() {
		if s.GetId() != "dashboard" {
			ids = append(ids, s.GetId())
		}
	}
	slices.Sort(ids)
	return strings.Join(ids, " "), nil
}

// withShortTimeout is for calls that never get a response.
func withShortTimeout(put func(context.Context, *node) (string, error)) func(context.Context, *node) (string, error) {
	return func(ctx context.Context, n *node) (string, error) {
		ctx, cancel := context.WithTimeout(ctx, 3*time.Second)
		defer cancel()
		return put(ctx, n)
	}
}

// anyError leaves out why: without a leader etcd says so, or nothing until the caller gives
// up. Both were seen.
func anyError(put func(context.Context, *node) (string, error)) func(context.Context, *node) (string, error) {
	return func(ctx context.Context, n *node) (string, error) {
		if got, err := put(ctx, n); err == nil {
			return got, nil
		}
		return "no answer", nil
	}
}

func etcdStatus(ctx context.Context, n *node) (string, error) {
	out, err := n.EtcdStatus(ctx)
	if err != nil {
		return "", err
	}
	m := out.GetMessages()[0].GetMemberStatus()
	return fmt.Sprintf("member=%v leader=%v learner=%v protocol=%.3s storage=%s index=%v term=%v size=%v used=%v errors=%v",
		m.GetMemberId() != 0, m.GetLeader() != 0, m.GetIsLearner(), m.GetProtocolVersion(), m.GetStorageVersion(),
		m.GetRaftIndex() > 0, m.GetRaftTerm() > 0, m.GetDbSize() > 0, m.GetDbSizeInUse() > 0, m.GetErrors()), nil
}

func members(local bool) func(context.Context, *node) (string, error) {
	return func(ctx context.Context, n *node) (string, error) {
		out, err := n.EtcdMemberList(ctx, &machine.EtcdMemberListRequest{QueryLocal: local})
		if err != nil {
			return "", err
		}
		var list []string
		for _, m := range out.GetMessages()[0].GetMembers() {
			list = append(list,
				fmt.Sprintf("%s learner=%v peers=%d clients=%d", m.GetHostname(), m.GetIsLearner(), len(m.GetPeerUrls()), len(m.GetClientUrls())))
		}
		return strings.Join(list, "; "), nil
	}
}

func alarms(ctx context.Context, n *node) (string, error) {
	out, err := n.MachineClient.EtcdAlarmList(ctx, &emptypb.Empty{})
	if err != nil {
		return "", err
	}
	return fmt.Sprintf("%d alarms", len(out.GetMessages()[0].GetMemberAlarms())), nil
}

func snapshot(ctx context.Context, n *node) (string, error) {
	r, err := n.EtcdSnapshot(ctx, &machine.EtcdSnapshotRequest{})
	if err != nil {
		return "", err
	}
	size, err := io.Copy(io.Discard, r)
	if err := errors.Join(err, r.Close()); err != nil {
		return "", err
	}
	return fmt.Sprintf("some=%v, whole pages and a checksum=%v", size > 0, size%512 == 32), nil
}

func forfeit(ctx context.Context, n *node) (string, error) {
	out, err := n.EtcdForfeitLeadership(ctx, &machine.EtcdForfeitLeadershipRequest{})
	if err != nil {
		return "", err
	}
	return "to " + out.GetMessages()[0].GetMember(), nil
}

func removeUnknownMember(ctx context.Context, n *node) (string, error) {
	return "removed", n.EtcdRemoveMemberByID(ctx, &machine.EtcdRemoveMemberByIDRequest{MemberId: 42})
}

func bootstrap(again bool) func(context.Context, *node) (string, error) {
	return func(ctx context.Context, n *node) (string, error) {
		return "accepted", n.Bootstrap(ctx, &machine.BootstrapRequest{RecoverEtcd: again})
	}
}

// upload sends a snapshot that will not be used.
func upload(ctx context.Context, n *node) (string, error) {
	_, err := n.EtcdRecover(ctx, strings.NewReader("no snapshot"))
	return "taken", err
}

// apply sends a config; change may spoil it.
func apply(mode machine.ApplyConfigurationRequest_Mode, dry bool, change func(string) string) func(context.Context, *node) (string, error) {
	return func(ctx context.Context, n *node) (string, error) {
		data := change(string(n.config))
		out, err := n.ApplyConfiguration(ctx, &machine.ApplyConfigurationRequest{Data: []byte(data), Mode: mode, DryRun: dry})
		if status.Code(err) == codes.InvalidArgument {
			return "refused", nil
		}
		if err != nil {
			return "", err
		}
		return "taken as " + out.GetMessages()[0].GetMode().String(), nil
	}
}

func asIs(config string) string { return config }

// replace changes a config, also to an invalid one.
func replace(old, by string) func(string) string {
	return func(config string) string { return strings.ReplaceAll(config, old, by) }
}

func found(kind, namespace, id string) func(context.Context, *node) (string, error) {
	return func(ctx context.Context, n *node) (string, error) {
		_, err := n.COSI.Get(ctx, resource.NewMetadata(namespace, kind, id, resource.VersionUndefined))
		return "there", err
	}
}

func listed(kind, namespace string) func(context.Context, *node) (string, error) {
	return func(ctx context.Context, n *node) (string, error) {
		list, err := n.COSI.List(ctx, resource.NewMetadata(namespace, kind, "", resource.VersionUndefined))
		if err != nil {
			return "", err
		}
		var ids []string
		for _, r := range list.Items {
			ids = append(ids, r.Metadata().ID())
		}
		slices.Sort(ids)
		return strings.Join(ids, " "), nil
	}
}
