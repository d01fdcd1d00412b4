package vm

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"sync"

	"github.com/ichor-project/ichor/testsuite/devcloud/guest"
	"github.com/ichor-project/ichor/testsuite/proc"
)

// The files of a machine, beside its disk.
const (
	console   = "console"   // what the serial port and qemu print
	drive     = "drive"     // the content of the config drive
	variables = "variables" // of UEFI, with the default of the boot loader
	memory    = "memory"    // only of a machine that was saved and has not continued
)

// machine implements guest.Guest. What fails is logged: the cloud's API does not tell why a server does not boot.
type machine struct {
	host   *host
	server guest.Server
	dir    string
	// fill writes the disks of a new machine, and devices are the arguments with which qemu attaches them.
	fill    func() error
	devices []string

	mu      sync.Mutex // held during a power operation
	qemu    *proc.Process
	plugged []card
	gone    bool
}

func (m *machine) file(name string) string { return filepath.Join(m.dir, name) }

// PowerOn implements guest.Guest.
func (m *machine) PowerOn() { m.do("power on", m.start) }

// PowerOff implements guest.Guest.
func (m *machine) PowerOff() { m.do("power off", m.stop) }

// Reboot implements guest.Guest.
func (m *machine) Reboot() {
	m.do("reboot", func() error { return errors.Join(m.stop(), m.start()) })
}

// Destroy implements guest.Guest. The console stays, for those who look for the cause of a failure.
func (m *machine) Destroy() {
	m.do("destroy", func() error {
		m.gone = true
		err := errors.Join(m.stop(), os.RemoveAll(m.host.Disk(m.server.UUID)), os.RemoveAll(m.file(memory)))
		for _, c := range m.plugged {
			err = errors.Join(err, m.host.unplug(c))
		}
		m.plugged = nil
		return err
	})
}

// Log implements guest.Guest.
func (m *machine) Log() []string {
	text, err := os.ReadFile(m.file(console))
	if err != nil {
		return []string{err.Error()}
	}
	return strings.Split(strings.TrimSpace(strings.ReplaceAll(string(text), "\r", "")), "\n")
}

func (m *machine) do(what string, f func() error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if err := f(); err != nil {
		m.host.log.Error(what, "server", m.server.Name, "error", err)
	}
}

func (m *machine) running() bool { return m.qemu != nil && m.qemu.Running() }

func (m *machine) ifRunning(f func(*machine) error) error {
	m.mu.Lock()
	defer m.mu.Unlock()
	if !m.running() {
		return nil
	}
	return f(m)
}

func (m *machine) stop() error {
	if m.qemu == nil {
		return nil
	}
	qemu := m.qemu
	m.qemu = nil
	return qemu.Kill()
}

func (m *machine) start() (err error) {
	if m.gone || m.running() {
		return nil
	}
	if !exists(m.host.Disk(m.server.UUID)) {
		if err := m.create(); err != nil {
			return err
		}
	}
	for _, c := range m.cards()[len(m.plugged):] {
		if err := m.host.plugIn(c); err != nil {
			return err
		}
		m.plugged = append(m.plugged, c)
	}
	args, saved := m.arguments(), exists(m.file(memory))
	if saved {
		args = append(args, "-incoming", "file:"+memory)
	}
	m.qemu, err = proc.Start(proc.Spec{
		Name: "qemu of " + m.server.Name, Path: filepath.Join(m.host.System, "run"), Args: args, Dir: m.dir, Log: m.file(console),
	})
	if err != nil {
		return err
	}
	go m.follow(m.qemu)
	if saved {
		return m.resume()
	}
	return nil
}

// follow starts qemu again when it has ended because the guest reboots. After a reset within one emulating qemu, the
// boot loader does not get to the kernel.
func (m *machine) follow(qemu *proc.Process) {
	<-qemu.Done()
	if lines := m.Log(); qemu.Err() != nil || strings.Contains(lines[len(lines)-1], "reboot: Power down") {
		return
	}
	m.do("restart", func() error {
		if m.qemu != qemu { // the cloud has done something with the machine since
			return nil
		}
		return errors.Join(m.stop(), m.start())
	})
}

// create writes the files of a new machine.
func (m *machine) create() error {
	if err := os.MkdirAll(m.dir, 0o700); err != nil {
		return err
	}
	if err := errors.Join(copySparse(m.host.shared("OVMF/OVMF_VARS_4M.fd"), m.file(variables)), m.fill()); err != nil {
		return err
	}
	return os.Truncate(m.host.Disk(m.server.UUID), int64(m.server.DiskGiB)<<30)
}

// writeImage copies a disk of the system to that of the machine.
func (m *machine) writeImage(name string) error {
	return copySparse(m.host.image(name), m.host.Disk(m.server.UUID))
}

func copySparse(from, to string) error {
	_, err := output(exec.Command("cp", "--sparse=always", from, to))
	return err
}

func (h *host) image(name string) string { return filepath.Join(h.System, "disks", name) }

func (h *host) shared(name string) string {
	return filepath.Join(h.System, "debian", "usr", "share", name)
}

// arguments are those of the script run, in the folder of the machine.
func (m *machine) arguments() []string {
	// Emulated time counts instructions, a nanosecond each, so that health checks, leases and probes slow down with
	// the processor; that allows only one. The features that are switched off are slow to emulate.
	processor := "-accel tcg,tb-size=1024 -icount shift=0,sleep=on -smp 1 -cpu max,la57=off,smap=off,erms=off,fsrm=off,fzrm=off,fsrs=off,fsrc=off"
	if m.host.kvm {
		processor = "-accel kvm -cpu host -smp " + strconv.Itoa(m.server.VCPUs)
	}
	args := strings.Fields(fmt.Sprintf(`qemu-system-x86_64 -machine q35 %s -m %d -uuid %s -rtc base=utc,clock=host
		-nodefaults -no-reboot -display none -serial stdio -device virtio-rng-pci
		-chardev socket,id=monitor,path=%[3]s,abstract=on,server=on,wait=off -mon monitor,mode=control
		-drive if=pflash,unit=1,format=raw,file=%s -drive if=none,id=disk,format=raw,cache=unsafe,file=disk`,
		processor, m.server.MemoryMiB, m.server.UUID, variables))
	args = append(args, m.devices...)
	args = append(args, "-L", m.host.shared("qemu"), "-drive", "if=pflash,unit=0,format=raw,readonly=on,file="+m.host.shared("OVMF/OVMF_CODE_4M.fd"))
	for i, c := range m.cards() {
		args = append(args,
			"-netdev", fmt.Sprintf("tap,id=card%d,ifname=%s,script=no,downscript=no", i, c.tap),
			"-device", fmt.Sprintf("virtio-net-pci,netdev=card%d,mac=%s,romfile=", i, c.mac))
	}
	return args
}
