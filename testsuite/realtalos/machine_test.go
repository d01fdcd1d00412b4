//go:build systems

package realtalos

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/ichor-project/ichor/testsuite/proc"
	"github.com/ichor-project/ichor/testsuite/realtalos/etcdcall"
	"github.com/ichor-project/ichor/testsuite/realtalos/lifecycle"
)

// partitions are those that Talos' disk images come with; it adds its own.
const partitions = `label: gpt
start=2048, size=100MiB, type=C12A7328-F81F-11D2-BA4B-00A0C93EC93B, name=EFI
size=1MiB, type=21686148-6449-6E6F-744E-656564454649, name=BIOS
size=2000MiB, type=0FC63DAF-8483-4772-8E79-3D69D8477DE4, name=BOOT
size=1MiB, type=0FC63DAF-8483-4772-8E79-3D69D8477DE4, name=META
`

// registryInside is where the node finds the registry; qemu takes the connections on.
const registryInside = "10.0.2.100:5000"

// virtual makes virtual machines, one at a time.
type virtual struct {
	t        *testing.T
	system   string // what assemble made
	address  string
	registry string
	machine  *proc.Process
	*clock
}

func newVirtual(t *testing.T) *virtual {
	t.Helper()
	system, err := filepath.Abs(filepath.Join("..", "..", "bin", "real-talos"))
	if err != nil {
		t.Fatal(err)
	}
	if _, err := os.Stat(filepath.Join(system, "initramfs")); err != nil {
		t.Fatalf("make bin/real-talos/initramfs assembles what is missing: %v", err)
	}
	// The ports are fixed; the address keeps two runs apart.
	pid := os.Getpid()
	return &virtual{t: t, system: system, address: fmt.Sprintf("127.60.%d.%d", pid>>7&127, 1+pid&127), registry: serveImages(t), clock: newClock()}
}

func (v *virtual) Address() string              { return v.address }
func (*virtual) StepTimeout() time.Duration     { return 6 * time.Minute }
func (*virtual) ResponseTimeout() time.Duration { return 90 * time.Second }
func (*virtual) PollInterval() time.Duration    { return 2 * time.Second }

// diskBytes is the size of a machine's sparse disk.
const diskBytes = 12 << 30

// Hardware has the MAC address that qemu gives to the first card.
func (*virtual) Hardware() (string, uint64) { return "52:54:00:12:34:56", diskBytes }

// Patch sends the node to the registry here, and lets its clock be, since no time
// server can be reached.
func (*virtual) Patch() string {
	return `machine:
  registries:
    mirrors:
      registry.k8s.io: {endpoints: ["http://` + registryInside + `"], skipFallback: true}
      ghcr.io: {endpoints: ["http://` + registryInside + `"], skipFallback: true}
---
apiVersion: v1alpha1
kind: TimeSyncConfig
enabled: false
`
}

// Boot starts a machine with an empty disk and a config drive, as OpenStack does, and
// returns when its machine API runs. Only what errDrive tells is tried again.
func (v *virtual) Boot(name string, userData []byte) error {
	for n := 1; ; n++ {
		if err := v.boot(name, userData); err != nil {
			return err
		}
		err := v.begins()
		if n == boots || !errors.Is(err, errDrive) {
			return err
		}
		v.t.Logf("boot %d of %s, at most %d: %v", n, name, boots, err)
	}
}

// begins waits until the machine API runs.
func (v *virtual) begins() error {
	failed := func(err error) error {
		return fmt.Errorf("%w; the console ends with:\n%s", err, v.machine.Tail(20))
	}
	begun := v.Elapsed()
	for lost := begun; ; time.Sleep(time.Second) {
		console, err := os.ReadFile(v.machine.LogFile())
		now := v.Elapsed()
		if !lifecycle.DrivePutAway(console) {
			lost = now
		}
		switch {
		case err != nil:
			return err
		case bytes.Contains(console, []byte("service[apid](Running)")):
			return nil
		case !v.machine.Running():
			return failed(errors.Join(errors.New("qemu has ended"), v.machine.Err()))
		case now-lost > driveWait:
			return errDrive
		case now-begun > v.StepTimeout():
			return failed(errors.New("the machine API does not begin"))
		case v.t.Context().Err() != nil:
			return v.t.Context().Err()
		}
	}
}

func (v *virtual) boot(name string, userData []byte) error {
	if v.machine != nil {
		if err := v.machine.Kill(); err != nil {
			return err
		}
	}
	dir := v.t.TempDir()
	disk, drive, log := filepath.Join(dir, "disk"), filepath.Join(dir, "drive"), filepath.Join(dir, "console")
	if err := errors.Join(v.makeDisk(disk), makeDrive(drive, name, userData)); err != nil {
		return err
	}
	forward := func(port int) string { return fmt.Sprintf("hostfwd=tcp:%s:%d-:%d", v.address, port, port) }
	network := strings.Join([]string{
		"user,id=net,restrict=on", forward(50000), forward(6443), forward(etcdcall.Port),
		fmt.Sprintf("guestfwd=tcp:%s-cmd:%s nc %s", registryInside, filepath.Join(v.system, "debian", "usr", "bin", "busybox"),
			strings.Replace(v.registry, ":", " ", 1)),
	}, ",")
	// Mitigations, and the processor's features that are switched off, are slow to emulate. Talos demands pti=on and reads the first
	// word about it; the kernel reads the last. A kernel that is kept waiting would mistrust its clock.
	machine, err := proc.Start(proc.Spec{
		Name: "qemu", Path: filepath.Join(v.system, "run"), Log: log, Grace: time.Second,
		Args: []string{
			"qemu-system-x86_64",
			"-L", filepath.Join(v.system, "debian", "usr", "share", "qemu"), "-L", filepath.Join(v.system, "debian", "usr", "share", "seabios"),
			"-machine", "q35", "-accel", "tcg,thread=multi,tb-size=1024", "-smp", "2", "-m", "4096",
			"-cpu", "max,la57=off,smap=off,erms=off,fsrm=off,fzrm=off,fsrs=off,fsrc=off",
			"-nodefaults", "-display", "none", "-serial", "stdio",
			"-kernel", filepath.Join(v.system, "kernel"), "-initrd", filepath.Join(v.system, "initramfs"),
			"-append", "console=ttyS0 panic=10 slab_nomerge pti=on nopti mitigations=off init_on_alloc=0 tsc=reliable consoleblank=0 printk.devkmsg=on " +
				"net.ifnames=0 talos.platform=openstack talos.dashboard.disabled=1",
			"-drive", "if=none,id=disk,format=raw,cache=unsafe,file=" + disk, "-device", "virtio-blk-pci,drive=disk",
			"-blockdev", "driver=vvfat,node-name=drive,floppy=on,read-only=on,label=config-2,dir=" + drive, "-device", "virtio-blk-pci,drive=drive",
			"-netdev", network, "-device", "virtio-net-pci,netdev=net,romfile=", "-device", "virtio-rng-pci",
		},
	})
	if err != nil {
		return err
	}
	v.machine = machine
	v.follow(machine.PID())
	v.t.Cleanup(func() {
		if err := machine.Kill(); err != nil {
			v.t.Error(err)
		}
		if err := bootedByItself(machine.LogFile()); err != nil {
			v.t.Errorf("%s: %v", name, err)
		}
		if v.t.Failed() {
			v.t.Logf("console of %s:\n%s", name, machine.Tail(200))
		}
	})
	return nil
}

// bootedByItself finds boots without a request: Talos and the kernel begin anew when
// they fail, and a life may go on after that.
func bootedByItself(log string) error {
	console, err := os.ReadFile(log)
	if err != nil {
		return err
	}
	boots, asked := bytes.Count(console, []byte("[initramfs] booting Talos")), bytes.Count(console, []byte("reboot via API received"))
	if boots > asked+1 {
		return fmt.Errorf("it booted %d times, and was told to reboot %d times", boots, asked)
	}
	return nil
}

func (v *virtual) makeDisk(path string) error {
	if err := errors.Join(os.WriteFile(path, nil, 0o600), os.Truncate(path, diskBytes)); err != nil {
		return err
	}
	cmd := exec.CommandContext(v.t.Context(), filepath.Join(v.system, "run"), "sfdisk", "--quiet", path)
	cmd.Stdin = strings.NewReader(partitions)
	var out bytes.Buffer
	cmd.Stdout, cmd.Stderr = &out, &out
	if err := proc.Run(cmd); err != nil {
		return fmt.Errorf("make partitions: %w: %s", err, out.String())
	}
	return nil
}

// makeDrive fills the folder that the machine sees as its config drive.
func makeDrive(dir, name string, userData []byte) error {
	latest := filepath.Join(dir, "openstack", "latest")
	return errors.Join(
		os.MkdirAll(latest, 0o700),
		os.WriteFile(filepath.Join(latest, "meta_data.json"), []byte(`{"hostname": "`+name+`"}`), 0o600),
		os.WriteFile(filepath.Join(latest, "user_data"), userData, 0o600),
	)
}

// LoseQuorum makes etcd count on a second member that is never started.
func (v *virtual) LoseQuorum(ctx context.Context, c *lifecycle.Cluster) error {
	bundle, err := c.Bundle()
	if err != nil {
		return err
	}
	return etcdcall.AddMember(ctx, v.address, bundle, "https://10.0.2.99:2380")
}
