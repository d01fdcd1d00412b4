package talosnode_test

import (
	"errors"
	"io"
	"slices"
	"strings"
	"testing"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/types/known/emptypb"

	"github.com/siderolabs/talos/pkg/machinery/api/common"
	"github.com/siderolabs/talos/pkg/machinery/api/machine"
	"github.com/siderolabs/talos/pkg/machinery/client"

	"github.com/ichor-project/ichor/testsuite/devcloud/guest"
	"github.com/ichor-project/ichor/testsuite/devcloud/talosnode"
	"github.com/ichor-project/ichor/testsuite/devcloud/talosnode/nodetest"
)

func tryPull(t *testing.T, c *client.Client, image string) error {
	t.Helper()

	stream, err := c.ImageClient.Pull(call(t), &machine.ImageServicePullRequest{
		Containerd: &common.ContainerdInstance{Driver: common.ContainerDriver_CRI, Namespace: common.ContainerdNamespace_NS_SYSTEM},
		ImageRef:   image,
	})
	if err != nil {
		return err
	}

	for {
		if _, err := stream.Recv(); errors.Is(err, io.EOF) {
			return nil
		} else if err != nil {
			return err
		}
	}
}

func TestImagePullFails(t *testing.T) {
	t.Parallel()

	l, _, s, c := single(t, "v1.14", "v1.14.1")
	n := l.Fleet.Node(s.UUID)

	n.Inject(talosnode.Faults{ImagePullFails: true})

	if err := tryPull(t, c, newInstaller); err == nil || !strings.Contains(err.Error(), "i/o timeout") {
		t.Errorf("pull: %v", err)
	}

	n.Inject(talosnode.Faults{})

	if err := tryPull(t, c, newInstaller); err != nil {
		t.Errorf("pull afterwards: %v", err)
	}
}

func TestDiskFull(t *testing.T) {
	t.Parallel()

	l, _, s, c := single(t, "v1.14", "v1.14.1")
	n := l.Fleet.Node(s.UUID)

	pull(t, c, newInstaller)
	n.Inject(talosnode.Faults{DiskFull: true})

	if err := tryPull(t, c, "registry.k8s.io/kube-scheduler:v1.36.3"); err == nil || !strings.Contains(err.Error(), "no space left") {
		t.Errorf("pull: %v", err)
	}

	if code, err := upgrade(t, c, newInstaller); status.Code(err) != codes.Internal || !strings.Contains(err.Error(), "no space left") {
		t.Errorf("installer: %d, %v", code, err)
	}

	reply, err := c.MachineClient.Mounts(call(t), &emptypb.Empty{})
	if err != nil {
		t.Fatal(err)
	}

	for _, m := range reply.GetMessages()[0].GetStats() {
		if m.GetMountedOn() == "/var" && m.GetAvailable() != 0 {
			t.Errorf("free space: %v", m)
		}
	}
}

// The stream breaks; what was installed boots all the same.
func TestBrokenInstallStream(t *testing.T) {
	t.Parallel()

	l, _, s, c := single(t, "v1.14", "v1.14.1")

	pull(t, c, newInstaller)
	l.Fleet.Node(s.UUID).Inject(talosnode.Faults{BreakInstallStream: true, LoseRebootResponse: true})

	if _, err := upgrade(t, c, newInstaller); status.Code(err) != codes.Unavailable {
		t.Errorf("broken stream: %v", err)
	}

	var before string

	nodetest.Eventually(t, "boot id", func() (err error) {
		before, err = bootID(call(t), c)

		return err
	})

	if err := c.Reboot(call(t)); status.Code(err) != codes.Unavailable {
		t.Errorf("lost answer: %v", err)
	}

	rebooted(t, c, before)

	if v, _ := system(t, c); v != "v1.14.2" {
		t.Errorf("booted %s", v)
	}
}

func TestEtcdAlarm(t *testing.T) {
	t.Parallel()

	l, _, s, c := single(t, "v1.14", "v1.14.1")
	l.Fleet.Node(s.UUID).Inject(talosnode.Faults{EtcdAlarm: "NOSPACE"})

	raised := func() ([]*machine.EtcdMemberAlarm, error) {
		reply, err := c.EtcdAlarmList(call(t))
		if err != nil {
			return nil, err
		}

		return reply.GetMessages()[0].GetMemberAlarms(), nil
	}

	nodetest.Eventually(t, "alarm", func() error {
		list, err := raised()
		if err == nil && (len(list) != 1 || list[0].GetAlarm() != machine.EtcdMemberAlarm_NOSPACE || list[0].GetMemberId() == 0) {
			err = errors.New("no alarm")
		}

		return err
	})

	if _, err := c.EtcdAlarmDisarm(call(t)); err != nil {
		t.Fatal(err)
	}

	if list, err := raised(); err != nil || len(list) != 0 {
		t.Errorf("after disarming: %v, %v", list, err)
	}
}

// Talos 1.12 knows only its own upgrade, which drains the node by itself.
func TestOldTalosUpgradesItself(t *testing.T) {
	t.Parallel()

	l := nodetest.New(t)
	p := nodetest.NewPKI(t, "v1.12")
	s := l.Server("cp-0", p.ControlPlane(), func(s *guest.Server) { s.Image.TalosVersion = "v1.12.8" })
	l.Boot(s)

	c := p.Dial(s.Loopback)
	bootstrap(t, c)
	ready(t, c)

	const image = "factory.talos.dev/openstack-installer/aaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaa:v1.13.9"

	if _, err := upgrade(t, c, image); status.Code(err) != codes.Unimplemented {
		t.Errorf("LifecycleService: %v", err)
	}

	if err := tryPull(t, c, image); status.Code(err) != codes.Unimplemented {
		t.Errorf("ImageService: %v", err)
	}

	before := currentBoot(t, c)

	if _, err := c.MachineClient.Upgrade(call(t), &machine.UpgradeRequest{Image: image}); err != nil {
		t.Fatal(err)
	}

	rebooted(t, c, before)
	ready(t, c)

	if v, _ := system(t, c); v != "v1.13.9" {
		t.Errorf("booted %s", v)
	}

	if got := l.Kube.Drained(); !slices.Equal(got, []string{"cp-0"}) {
		t.Errorf("drained: %v", got)
	}

	// And the new one is there now.
	if err := tryPull(t, c, newInstaller); err != nil {
		t.Errorf("ImageService of 1.13: %v", err)
	}
}

// What a judge of upgrades wants to know is recorded as it happens.
func TestQuorumIsRecorded(t *testing.T) {
	t.Parallel()

	l := nodetest.New(t)
	p := nodetest.NewPKI(t, "v1.14")

	var clients []*client.Client

	var servers []guest.Server

	for _, name := range []string{"cp-0", "cp-1", "cp-2"} {
		s := l.Server(name, p.ControlPlane())
		l.Boot(s)

		servers = append(servers, s)
		clients = append(clients, p.Dial(s.Loopback))
	}

	bootstrap(t, clients[0])
	voters(t, clients[0], 3)

	for _, c := range clients {
		ready(t, c)
	}

	record := l.Fleet.Quorum()
	record.Reset()

	before := currentBoot(t, clients[1])
	if err := clients[1].Reboot(call(t)); err != nil {
		t.Fatal(err)
	}

	rebooted(t, clients[1], before)
	ready(t, clients[1])

	got := record.Report().Clusters[0]
	if !got.Intact() || got.LeastMargin != 0 || len(got.Absences) != 1 || got.Absences[0].Cause != "reboot" || !got.Absences[0].Sent ||
		got.Absences[0].Until.IsZero() {
		t.Errorf("one reboot: %+v", got)
	}

	if _, err := clients[0].EtcdForfeitLeadership(call(t), &machine.EtcdForfeitLeadershipRequest{}); err != nil {
		t.Fatal(err)
	}

	if got := record.Report().Clusters[0]; got.LeaderChanges != 1 || got.Forfeited != 1 || !got.Intact() {
		t.Errorf("forfeit: %+v", got)
	}

	l.Fleet.Node(servers[0].UUID).PowerOff()
	l.Fleet.Node(servers[1].UUID).PowerOff()

	got = record.Report().Clusters[0]
	if got.MostAway != 2 || len(got.Losses) != 1 || got.LeastMargin != -1 || got.Now.Quorum || got.SentWhileAway != 0 ||
		!slices.Equal(got.Now.Away, []string{"cp-0", "cp-1"}) {
		t.Errorf("two off: %+v", got)
	}

	l.Fleet.Node(servers[0].UUID).PowerOn()
	nodetest.Eventually(t, "quorum again", func() error {
		if got := record.Report().Clusters[0]; !got.Now.Quorum || got.Losses[0].Until.IsZero() || len(got.Now.Away) != 1 {
			return errors.New("not yet")
		}

		return nil
	})
}
