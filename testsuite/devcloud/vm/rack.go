package vm

import (
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/ichor-project/ichor/testsuite/devcloud/guest"
	"github.com/ichor-project/ichor/testsuite/proc"
)

// dataDisk is the file with the second disk of an Own.
const dataDisk = "data"

// Own is a machine of a Rack, by the last byte of its address. Its first disk has a file system with data, and the second is for Talos.
type Own byte

// Address is the one that DHCP reserves for the machine.
func (o Own) Address() netip.Addr {
	a := Gateway.As4()
	a[3] = byte(o)
	return netip.AddrFrom4(a)
}

// UUID is that of the firmware, and the name of the machine's folder.
func (o Own) UUID() string { return fmt.Sprintf("7c0e51d2-94ab-4f36-8d17-%012d", o) }

// SystemSerial is the serial number of the disk for Talos.
func (o Own) SystemSerial() string { return fmt.Sprintf("system-%d", o) }

// Rack is a layer 2 network with DHCP and the registry, in which machines run Talos' platform metal.
type Rack struct {
	host *host
	dhcp *proc.Process
	// version is that of Talos.
	version string
}

// StartRack boots machines into maintenance mode: from their disks if Talos is installed, or else from the boot medium. It uses the
// networks of New, so only one of the two can run. Close ends everything, also after an error.
func StartRack(o Options, log *slog.Logger, version string, installed bool, machines ...Own) (*Rack, error) {
	h, err := newHost(o, log, http.NotFoundHandler())
	if err != nil {
		return &Rack{}, err
	}
	r := &Rack{host: h, version: version}
	// There is no load balancer, and a machine may answer at any address.
	if err := h.ip(fmt.Sprintf("route delete local %s dev public table local", Public)); err != nil {
		return r, err
	}
	for _, own := range machines {
		r.add(own, installed)
	}
	if err := r.startDHCP(); err != nil {
		return r, err
	}
	for _, m := range h.machines {
		m.mu.Lock()
		err = errors.Join(err, m.start())
		m.mu.Unlock()
	}
	return r, err
}

func (r *Rack) add(own Own, installed bool) {
	h := r.host
	m := h.add(guest.Server{UUID: own.UUID(), Name: own.Address().String(), VCPUs: 2, MemoryMiB: 4096, DiskGiB: 20, Loopback: own.Address(), Public: true})
	m.devices = r.devices(own, own.SystemSerial())
	m.fill = func() error {
		if err := m.writeData(); err != nil {
			return err
		}
		if installed {
			return m.writeImage("metal-" + r.version)
		}
		return os.WriteFile(h.Disk(own.UUID()), nil, 0o600)
	}
}

// devices puts the disk for Talos before the boot medium in the boot order. The medium is read-only, like a CD.
func (r *Rack) devices(own Own, systemSerial string) []string {
	return append(strings.Fields(fmt.Sprintf(`-smbios type=1,serial=machine-%d
		-drive if=none,id=data,format=raw,cache=unsafe,file=%s -device virtio-blk-pci,drive=data,serial=data-%[1]d
		-device virtio-blk-pci,drive=disk,serial=%[3]s,bootindex=1 -device virtio-blk-pci,drive=medium,bootindex=2`, own, dataDisk, systemSerial)),
		"-drive", "if=none,id=medium,format=raw,readonly=on,file="+r.host.image("medium-"+r.version))
}

// ExchangeSystemDisk cuts the power of a machine, gives it a blank disk for Talos with a serial number, and starts it again.
func (r *Rack) ExchangeSystemDisk(own Own, serial string) error {
	at := slices.IndexFunc(r.host.machines, func(m *machine) bool { return m.server.UUID == own.UUID() })
	if at < 0 {
		return fmt.Errorf("the rack has no machine %s", own.Address())
	}
	m, disk := r.host.machines[at], r.host.Disk(own.UUID())
	m.mu.Lock()
	defer m.mu.Unlock()
	if err := errors.Join(m.stop(), os.Truncate(disk, 0), os.Truncate(disk, int64(m.server.DiskGiB)<<30)); err != nil {
		return err
	}
	m.devices = r.devices(own, serial)
	return m.start()
}

// writeData makes an ext4 file system with a file that no other machine has.
func (m *machine) writeData() error {
	content := m.file("content")
	text := strings.Repeat("data of "+m.server.Name+"\n", 1<<20)
	if err := errors.Join(os.Mkdir(content, 0o700), os.WriteFile(filepath.Join(content, "file"), []byte(text), 0o600)); err != nil {
		return err
	}
	_, err := m.host.Run("mke2fs", "-q", "-t", "ext4", "-d", content, m.file(dataDisk), "256M")
	return errors.Join(err, os.RemoveAll(content))
}

// startDHCP runs busybox' server. Nothing answers at the name server that it names, but without one Talos would choose its own.
func (r *Rack) startDHCP() (err error) {
	h := r.host
	config := fmt.Sprintf("interface public\nlease_file leases\nstart 10.77.1.1\nend 10.77.1.254\noption subnet %s\noption router %s\noption dns %[2]s\n",
		net.IP(net.CIDRMask(Public.Bits(), 32)), Gateway)
	for _, m := range h.machines {
		config += fmt.Sprintf("static_lease %s %s\n", m.cards()[0].mac, m.server.Loopback)
	}
	if err := errors.Join(os.MkdirAll(h.Data, 0o700), os.WriteFile(filepath.Join(h.Data, "udhcpd.conf"), []byte(config), 0o600)); err != nil {
		return err
	}
	r.dhcp, err = proc.Start(proc.Spec{
		Name: "DHCP", Path: filepath.Join(h.System, "debian", "usr", "bin", "busybox"), Args: []string{"udhcpd", "-f", "udhcpd.conf"},
		Dir: h.Data, Log: filepath.Join(h.Data, "dhcp.log"),
	})
	return err
}

// DataDisk is the file that holds the disk with data.
func (r *Rack) DataDisk(o Own) string { return filepath.Join(r.host.Data, o.UUID(), dataDisk) }

// Console is the file with what the serial port has printed, over all boots.
func (r *Rack) Console(o Own) string { return filepath.Join(r.host.Data, o.UUID(), console) }

// Close destroys the machines, and removes the network.
func (r *Rack) Close() (err error) {
	if r.host == nil {
		return nil
	}
	for _, m := range r.host.machines {
		m.Destroy()
	}
	if r.dhcp != nil {
		err = r.dhcp.Kill()
	}
	return errors.Join(err, r.host.close())
}
