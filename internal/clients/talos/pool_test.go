package talos_test

import (
	"context"
	"net"
	"net/netip"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	"github.com/google/go-cmp/cmp/cmpopts"
	"go.yaml.in/yaml/v4"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/clients/talos"
	"github.com/ichor-project/ichor/internal/model/cluster/live"
	"github.com/ichor-project/ichor/internal/secrets"
	"github.com/ichor-project/ichor/testsuite/devcloud/guest"
	"github.com/ichor-project/ichor/testsuite/devcloud/talosnode"
	"github.com/ichor-project/ichor/testsuite/devcloud/talosnode/nodetest"
)

// metal is a machine of a pool, and the PKI of a cluster that may take it.
type metal struct {
	*talosnode.Node
	t       *testing.T
	lab     *nodetest.Cloud
	pki     *nodetest.PKI
	bundle  secrets.Value
	address string
}

func newMetal(t *testing.T, version string, h talosnode.Hardware, faults talosnode.Faults) *metal {
	t.Helper()
	lab := nodetest.New(t, func(o *talosnode.Options) { o.Defects = func(guest.Server) talosnode.Faults { return faults } })
	pki := nodetest.NewPKI(t, version)
	raw, err := yaml.Marshal(pki.Bundle)
	if err != nil {
		t.Fatal(err)
	}
	n, address := lab.Metal("talos-abc", h, image(version))
	return &metal{Node: n, t: t, lab: lab, pki: pki, bundle: secrets.NewValue(raw), address: address.String()}
}

// twoDisks has data on its first disk, and nothing on the second.
func twoDisks() talosnode.Hardware {
	return talosnode.Hardware{MACs: []string{"02:00:00:00:00:0A"}, Disks: []talosnode.Disk{
		{Name: "sda", Bytes: 500 << 30, Serial: "data", Format: "gpt", Partitions: []talosnode.Partition{{Label: "u-data", Format: "xfs", Bytes: 400 << 30}}},
		{Name: "sdb", Bytes: 20 << 30, Serial: "blank"},
	}}
}

// config is that of a control plane named node1, which installs a version on the disks with a serial number, in the form of its version.
func (m *metal) config(version, serial string, patches ...string) secrets.Value {
	img := "factory.talos.dev/metal-installer/" + newSchematic + ":" + version
	install := "machine: {install: {image: '" + img + "', diskSelector: {serial: '" + serial + "'}}}"
	if strings.HasPrefix(version, "v1.14.") {
		install = "{apiVersion: v1alpha1, kind: UnattendedInstallConfig, installer: {image: '" + img + "'}, " +
			"provisioning: {diskSelector: {match: 'glob(\"" + serial + "\", disk.serial)'}}}"
	}
	return secrets.NewValue(m.pki.ControlPlane(append(patches, install, "{apiVersion: v1alpha1, kind: HostnameConfig, auto: 'off', hostname: node1}")...))
}

// shows waits until the machine reports what is wanted.
func (m *metal) shows(what string, wanted func(live.Hardware) bool) (h live.Hardware) {
	m.t.Helper()
	await(m.t, what, func(ctx context.Context) (_ bool, _ string, err error) {
		h, err = machineAPI.Hardware(ctx, m.bundle, m.address)
		return wanted(h), h.Version + " " + h.Stage, err
	})
	return h
}

func (m *metal) waits() live.Hardware {
	m.t.Helper()
	return m.shows("maintenance mode", func(h live.Hardware) bool { return h.Maintenance })
}

// take sends a config, and waits until the machine has booted with it from its disk.
func (m *metal) take(config secrets.Value) live.Hardware {
	m.t.Helper()
	m.fails("configure", machineAPI.Configure(m.t.Context(), m.address, m.waits().Fingerprint, config), "", "")
	return m.shows("the installed system", func(h live.Hardware) bool { return !h.Maintenance && h.Schematic == newSchematic })
}

// fails checks the kind of an error, which is empty for none, and a part of its text.
func (m *metal) fails(what string, err error, kind fault.Kind, text string) {
	m.t.Helper()
	if fault.KindOf(err) != kind || err != nil && !strings.Contains(err.Error(), text) {
		m.t.Fatalf("%s: got %q, want %q with %q: %v", what, fault.KindOf(err), kind, text, err)
	}
}

// partitions returns the labels on the disk with a serial number.
func (m *metal) partitions(serial string) string {
	var labels []string
	for _, d := range m.Disks() {
		for _, p := range d.Partitions {
			if d.Serial == serial {
				labels = append(labels, p.Label)
			}
		}
	}
	return strings.Join(labels, " ")
}

func TestHardwareInMaintenanceMode(t *testing.T) {
	t.Parallel()
	type parts = []talosnode.Partition
	const size = 8 << 30
	m := newMetal(t, "v1.13.5", talosnode.Hardware{
		MACs: []string{"02:00:00:00:00:0A", "02:00:00:00:00:0B"}, Bond: true, UUID: "4C4C4544-0042-3010-8052-B4C04F4D3732", Serial: " CZ\x1b\n123\u202e ",
		Disks: []talosnode.Disk{
			{Name: "dm-0", Bytes: size, BusPath: "/virtual", Members: []string{"sdf"}},
			{Name: "md0", Bytes: size, BusPath: "/virtual"},
			{Name: "mmcblk0boot0", Bytes: size},
			talosnode.Disk{Name: "nvme0n1", Bytes: size, WWID: "eui.01", Serial: "S1", BusPath: "/virtual/nvme-subsystem", Transport: "nvme"}.WithTalos(),
			{Name: "sda", Bytes: size, WWID: "t10.ATA     QEMU", Model: strings.Repeat("m", 300), Serial: "a\x00b"},
			{Name: "sdb", Bytes: size, Format: "gpt", Partitions: parts{{Format: "ext4"}, {Format: "luks"}, {Format: "ext4"}, {}}},
			{Name: "sdc", Bytes: size, Partitions: parts{{Format: "ntfs"}}},
			{Name: "sdd", Bytes: size, Unreadable: true},
			{Name: "sde", Bytes: size, Format: "gpt", Partitions: parts{{Label: "META", Bytes: 1 << 30}}},
			{Name: "sdf", Bytes: size},
			{Name: "sdg", Bytes: size, Transport: "usb", Format: "iso9660"},
			{Name: "sdh", Transport: "usb"},
			{Name: "sr0", Bytes: size, CDROM: true, Format: "iso9660"},
			{Name: "sr1", CDROM: true},
		},
	}, talosnode.Faults{ProbesHang: true})

	await(t, "an answer", func(ctx context.Context) (bool, string, error) {
		_, err := machineAPI.Hardware(ctx, secrets.Value{}, m.address)
		if err == nil {
			t.Fatal("disks are reported before they are probed")
		}
		return fault.Is(err, fault.NotYet) && strings.Contains(err.Error(), "has not probed its disks"), err.Error(), nil
	})
	m.Inject(talosnode.Faults{})
	m.bundle = secrets.Value{}
	other, err := (&net.Dialer{LocalAddr: &net.TCPAddr{IP: net.IPv4(127, 0, 0, 2)}}).DialContext(t.Context(), "tcp", m.address+":50000")
	m.fails("connect another client", err, "", "")
	got := m.waits()
	m.fails("disconnect it", other.Close(), "", "")
	want := live.Hardware{
		Maintenance: true, Fingerprint: m.Fingerprint(), Version: "v1.13.5", Schematic: oldSchematic, Stage: talos.MaintenanceStage,
		Platform: "metal", Arch: "amd64", UUID: "4c4c4544-0042-3010-8052-b4c04f4d3732", Serial: "CZ123", CPUs: 2, MemoryMiB: 3917,
		Callers: []netip.Addr{netip.MustParseAddr("127.0.0.1")},
		Links: []live.Link{
			{Name: "bond0", Addresses: []netip.Prefix{netip.MustParsePrefix("10.11.0.1/24"), netip.MustParsePrefix(m.address + "/24")}},
			{Name: "eth0", MAC: "02:00:00:00:00:0a"},
			{Name: "eth1", MAC: "02:00:00:00:00:0b"},
		},
		Disks: []live.Disk{
			{Device: "/dev/md0", Bytes: size},
			{
				Device: "/dev/nvme0n1", Bytes: size, WWID: "eui.01", Serial: "S1", BusPath: "/virtual/nvme-subsystem",
				Contents: []string{"gpt", "vfat", "talosmeta"}, System: true,
			},
			{Device: "/dev/sda", Bytes: size, WWID: "t10.ATA     QEMU", Model: strings.Repeat("m", 256)},
			{Device: "/dev/sdb", Bytes: size, Contents: []string{"gpt", "ext4", "luks"}},
			{Device: "/dev/sdc", Bytes: size, Contents: []string{"partitions"}},
			{Device: "/dev/sdd", Bytes: size, Contents: []string{"unknown contents"}},
			{Device: "/dev/sde", Bytes: size, Contents: []string{"gpt"}},
			{Device: "/dev/sdf", Bytes: size, Contents: []string{"member of another device"}},
			{Device: "/dev/sdg", Bytes: size, USB: true, Contents: []string{"iso9660"}},
			{Device: "/dev/sr0", Bytes: size, ReadOnly: true, Contents: []string{"iso9660"}},
		},
	}
	if diff := cmp.Diff(want, got, cmpopts.EquateComparable(netip.Prefix{}, netip.Addr{})); diff != "" {
		t.Error(diff)
	}
	m.PowerOff()
	_, err = machineAPI.Hardware(t.Context(), m.bundle, m.address)
	m.fails("off", err, fault.Unavailable, "booted from Talos' ISO")
}

func TestMACWithoutAPermanentOne(t *testing.T) {
	t.Parallel()
	for bond, want := range map[bool]string{false: "02:00:00:00:00:0a and 02:00:00:00:00:0b", true: ""} {
		h := talosnode.Hardware{MACs: []string{"02:00:00:00:00:0a", "02:00:00:00:00:0b"}, NoPermanentMAC: true, Bond: bond}
		if got := newMetal(t, "v1.14.1", h, talosnode.Faults{}).waits().Identity().MAC; got != want {
			t.Errorf("bond %v: got %q, want %q", bond, got, want)
		}
	}
}

func TestHardwareOfAnOldISO(t *testing.T) {
	t.Parallel()
	if h := newMetal(t, "v1.11.5", twoDisks(), talosnode.Faults{}).waits(); h.Version != "v1.11.5" || h.CPUs != 0 || len(h.Disks) != 2 {
		t.Errorf("got %+v", h)
	}
}

// TestTakeAndGiveBack installs a machine, resets it and takes it again.
func TestTakeAndGiveBack(t *testing.T) {
	t.Parallel()
	const vip = "{apiVersion: v1alpha1, kind: Layer2VIPConfig, name: 10.11.0.200, link: eth0}"
	for _, tt := range []struct {
		iso, installed, other string
		patches               []string
		partitions            string
	}{
		{iso: "v1.13.5", installed: "v1.13.7", other: "v1.13.9", patches: []string{vip}, partitions: "EFI META STATE EPHEMERAL"},
		{
			iso: "v1.14.0", installed: "v1.14.1", other: "v1.14.2", partitions: "EFI META STATE ETCD EPHEMERAL",
			patches: []string{vip, "{apiVersion: v1alpha1, kind: VolumeConfig, name: ETCD, provisioning: {maxSize: 2GiB}}"},
		},
	} {
		t.Run(tt.iso, func(t *testing.T) {
			t.Parallel()
			ctx, m := t.Context(), newMetal(t, tt.iso, twoDisks(), talosnode.Faults{})
			m.SwapDisks(0, 1)
			node := m.take(m.config(tt.installed, "blank", tt.patches...))
			if node.Version != tt.installed || len(node.BootID) != 36 || !node.Disks[0].System || len(node.Links[0].Addresses) != 2 {
				t.Errorf("the node is %+v", node)
			}
			await(t, "bootstrap", func(ctx context.Context) (bool, string, error) {
				return true, "", machineAPI.Bootstrap(ctx, m.bundle, m.address)
			})

			for _, b := range []secrets.Value{{}, bundle(t, "v1.13")} {
				_, err := machineAPI.Hardware(ctx, b, m.address)
				m.fails("read a stranger", err, fault.Unauthorized, "for node1, "+m.address)
				m.fails("reset a stranger", machineAPI.Reset(ctx, b, m.address, node.BootID), fault.Unauthorized, "node1")
			}
			m.fails("configure a node", machineAPI.Configure(ctx, m.address, node.Fingerprint, m.config(tt.other, "data")), fault.Conflict, "node1")
			m.fails("reset without a boot id", machineAPI.Reset(ctx, m.bundle, m.address, ""), fault.Conflict, node.BootID)

			old := m.address
			m.address = m.lab.Move(m.Node, netip.MustParseAddr(old)).String()
			moved := m.shows("the new address", func(live.Hardware) bool { return true })
			m.fails("reset at the old address", machineAPI.Reset(ctx, m.bundle, old, moved.BootID), fault.Unavailable, "does not answer")
			m.fails("reset an earlier boot", machineAPI.Reset(ctx, m.bundle, m.address, node.BootID), fault.Conflict, moved.BootID)
			if got := m.partitions("blank"); got != tt.partitions {
				t.Errorf("the node has the partitions %s", got)
			}

			m.fails("reset", machineAPI.Reset(ctx, m.bundle, m.address, moved.BootID), "", "")
			if free := m.waits(); free.Version != tt.installed || !free.Disks[0].System || m.partitions("blank") != "EFI META" {
				t.Errorf("after the reset it has %s: %+v", m.partitions("blank"), free)
			}
			if got := len(m.lab.Kube.Dropped()); got != 1 {
				t.Errorf("%d datastores are dropped", got)
			}
			m.fails("reset twice", machineAPI.Reset(ctx, m.bundle, m.address, moved.BootID), fault.NotYet, "maintenance mode")

			// An installed machine ignores the disk and the version.
			if node = m.take(m.config(tt.other, "data")); node.Version != tt.installed || m.partitions("data") != "u-data" {
				t.Errorf("taken again it runs %s, and its data disk has %s", node.Version, m.partitions("data"))
			}
			m.Inject(talosnode.Faults{LoseRebootResponse: true})
			m.fails("reset without an answer", machineAPI.Reset(ctx, m.bundle, m.address, node.BootID), fault.Ambiguous, "")
			m.waits()
		})
	}
}

// Talos 1.14 itself says that it boots.
func TestUnattendedInstallationIsSeen(t *testing.T) {
	t.Parallel()
	m := newMetal(t, "v1.14.1", twoDisks(), talosnode.Faults{InstallHangs: true})
	m.fails("configure", machineAPI.Configure(t.Context(), m.address, m.waits().Fingerprint, m.config("v1.14.1", "blank")), "", "")
	m.shows("the installation", func(h live.Hardware) bool { return h.Stage == "installing" })
	m.Inject(talosnode.Faults{})
	m.shows("the boot from the disk", func(h live.Hardware) bool { return h.Stage == "booting" && h.Schematic == newSchematic })
}

func TestConfigureRefusals(t *testing.T) {
	t.Parallel()
	ctx, m := t.Context(), newMetal(t, "v1.13.5", twoDisks(), talosnode.Faults{InstallHangs: true})
	good, earlier := m.config("v1.13.5", "*"), m.waits().Fingerprint
	m.PowerOff()
	m.fails("off", machineAPI.Configure(ctx, m.address, earlier, good), fault.Unavailable, "does not answer")
	m.PowerOn()
	now := m.waits().Fingerprint
	m.fails("an earlier boot", machineAPI.Configure(ctx, m.address, earlier, good), fault.Conflict, now)
	m.fails("no fingerprint", machineAPI.Configure(ctx, m.address, "", good), fault.Conflict, now)
	m.fails("no such disk", machineAPI.Configure(ctx, m.address, now, m.config("v1.13.5", "gone")), fault.Invalid, "no disks matched")
	err := machineAPI.Configure(ctx, m.address, now, secrets.NewValue([]byte("version: v1alpha1\nmachine: {tokn: hunter2}\n")))
	m.fails("an unknown field", err, fault.Invalid, "tokn")
	if strings.Contains(err.Error(), "hunter2") {
		t.Errorf("the error has a value of the config: %v", err)
	}
	if slices.ContainsFunc(m.Log(), func(line string) bool { return strings.Contains(line, "configuration applied") }) {
		t.Fatal("it has got a config")
	}

	m.Inject(talosnode.Faults{InstallHangs: true, LoseApplyResponse: true})
	m.fails("no answer", machineAPI.Configure(ctx, m.address, now, good), fault.Ambiguous, "")
	installing := m.shows("the installation", func(h live.Hardware) bool { return h.Stage == "installing" })
	m.fails("reset meanwhile", machineAPI.Reset(ctx, m.bundle, m.address, installing.BootID), fault.NotYet, "has not located")

	// The config was only in memory. Of several disks that match, Talos overwrites the first.
	m.Reboot()
	m.Inject(talosnode.Faults{})
	m.take(good)
	if data, blank := m.partitions("data"), m.partitions("blank"); data != "EFI META STATE EPHEMERAL" || blank != "" {
		t.Errorf("the disks have %q and %q", data, blank)
	}
}

// TestPinnedConnection reboots a machine between the handshake and the first call.
func TestPinnedConnection(t *testing.T) {
	t.Parallel()
	machine, address := nodetest.New(t).Metal("talos-abc", talosnode.Hardware{})
	answers := func() error { return talos.PinnedCall(t.Context(), address.String(), func() {}) }
	nodetest.Eventually(t, "maintenance mode", answers)
	err := talos.PinnedCall(t.Context(), address.String(), func() {
		machine.Reboot()
		nodetest.Eventually(t, "the next boot", answers)
	})
	if !fault.Is(err, fault.Unavailable) {
		t.Errorf("got %s: %v", fault.KindOf(err), err)
	}
}

// A build with its own kernel has that in the tag which it reports.
func TestCustomBuildHasTheVersionThatItIsBasedOn(t *testing.T) {
	t.Parallel()
	const version, build = "v1.13.5", "v1.13.5-k7.1.9"
	m := newMetal(t, version, twoDisks(), talosnode.Faults{})
	h := m.take(m.config(build, "blank"))
	f, err := machineAPI.Facts(t.Context(), m.bundle, m.address)
	if err != nil || h.Version != version || h.Build != build || f.System() != h.System() {
		t.Errorf("its hardware has %+v, and its facts %+v: %v", h.System(), f.System(), err)
	}
}
