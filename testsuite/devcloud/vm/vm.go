// Package vm runs a real Talos in qemu on each server of devcloud's cloudscale.ch: booted by UEFI from a disk, with a
// config drive and a network card in the public and in the private network. The networks are bridges in the network
// namespace of the process, which must be new: nothing leaves it. A Rack has machines that belong to no cloud.
package vm

import (
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"net/http/httputil"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"

	"github.com/ichor-project/ichor/testsuite/devcloud"
	"github.com/ichor-project/ichor/testsuite/devcloud/guest"
	"github.com/ichor-project/ichor/testsuite/proc"
)

// Options are the folders of the machines.
type Options struct {
	// System is what testsuite/realcluster/assemble made:
	//
	//	run, debian            qemu, its firmware and other programs
	//	disks/VERSION          a disk for each version of Talos
	//	disks/metal-VERSION    a disk for the platform metal, for one version of each minor version
	//	disks/medium-VERSION   its boot medium
	//	images                 what the registry serves
	//	kvm                    exists if KVM runs a kernel on this host
	System string
	// Data gets a folder for each machine. Machines that were saved there continue.
	Data string
}

// Disk is the file that holds the disk of a server.
func (o Options) Disk(uuid string) string { return filepath.Join(o.Data, uuid, "disk") }

// Run runs a program of the system's packages, and returns its output.
func (o Options) Run(program string, args ...string) (string, error) {
	return output(exec.Command(filepath.Join(o.System, "run"), append([]string{program}, args...)...))
}

// host has what all machines share.
type host struct {
	Options
	kvm      bool
	log      *slog.Logger
	services *http.Server

	mu       sync.Mutex
	machines []*machine
}

// New returns a value for devcloud.Options.NewGuests. Options.Wired must be Public.
func New(o Options) func(devcloud.Environment) (devcloud.Guests, error) {
	return func(env devcloud.Environment) (devcloud.Guests, error) {
		cloud, err := url.Parse(env.CloudURL)
		if err != nil {
			return devcloud.Guests{}, err
		}
		h, err := newHost(o, env.Log, httputil.NewSingleHostReverseProxy(cloud))
		if err != nil {
			return devcloud.Guests{}, err
		}
		return devcloud.Guests{Booter: h, Save: h.save, Close: h.close}, nil
	}
}

// newHost makes the networks, and serves the registry and the API of a cloud in them.
func newHost(o Options, log *slog.Logger, cloud http.Handler) (*host, error) {
	if !exists(filepath.Join(o.System, "disks")) {
		return nil, fmt.Errorf("%s has no system: make real-cluster assembles one", o.System)
	}
	h := &host{Options: o, kvm: exists(filepath.Join(o.System, "kvm")), log: log}
	if err := h.makeNetworks(); err != nil {
		return nil, err
	}
	return h, h.serve(cloud)
}

func (h *host) close() error { return errors.Join(h.services.Close(), h.removeNetworks()) }

// add returns a machine that is switched off, and has no devices yet.
func (h *host) add(s guest.Server) *machine {
	m := &machine{host: h, server: s, dir: filepath.Dir(h.Disk(s.UUID))}
	h.mu.Lock()
	defer h.mu.Unlock()
	h.machines = append(h.machines, m)
	return m
}

// Boot implements guest.Booter.
func (h *host) Boot(s guest.Server) guest.Guest {
	m := h.add(s)
	m.fill = func() error { return errors.Join(m.writeDrive(), m.writeImage(s.Image.TalosVersion)) }
	// Two controllers of Talos read the config drive, and the second hangs if it comes just as the first has finished. With a drive that is
	// fast beside an emulated processor, most first boots do. At the pace of a CD-ROM, their reads overlap.
	m.devices = strings.Fields(`-device virtio-blk-pci,drive=disk,bootindex=1 -object throttle-group,id=slow,x-iops-read=5
		-blockdev driver=vvfat,node-name=files,floppy=on,read-only=on,label=config-2,dir=` + drive + `
		-blockdev driver=throttle,node-name=drive,read-only=on,throttle-group=slow,file=files -device virtio-blk-pci,drive=drive`)
	m.PowerOn()
	return m
}

// save stops all machines first, so that none sees another one vanish.
func (h *host) save() error {
	h.mu.Lock()
	defer h.mu.Unlock()
	var errs []error
	for _, step := range []func(*machine) error{(*machine).pause, (*machine).save} {
		for _, m := range h.machines {
			errs = append(errs, m.ifRunning(step))
		}
	}
	return errors.Join(errs...)
}

func exists(path string) bool {
	_, err := os.Stat(path)
	return err == nil
}

// output runs a command to its end.
func output(cmd *exec.Cmd) (string, error) {
	var out strings.Builder
	cmd.Stdout, cmd.Stderr = &out, &out
	if err := proc.Run(cmd); err != nil {
		return "", fmt.Errorf("%s: %w: %s", cmd, err, out.String())
	}
	return out.String(), nil
}
