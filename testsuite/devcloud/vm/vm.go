// Package vm runs a real Talos in qemu on each server of devcloud's cloudscale.ch: booted by UEFI from a disk, with a
// config drive and a network card in the public and in the private network. The networks are bridges in the network
// namespace of the process, which must be new: nothing leaves it.
package vm

import (
	"errors"
	"fmt"
	"log/slog"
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
	//	run, debian     qemu, its firmware and other programs
	//	disks/VERSION   a disk for each version of Talos
	//	images          what the registry serves
	//	kvm             exists if KVM runs a kernel on this host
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
	kvm bool
	log *slog.Logger

	mu       sync.Mutex
	machines []*machine
}

// New returns a value for devcloud.Options.NewGuests. Options.Wired must be Public.
func New(o Options) func(devcloud.Environment) (devcloud.Guests, error) {
	return func(env devcloud.Environment) (devcloud.Guests, error) {
		if !exists(filepath.Join(o.System, "assembled")) {
			return devcloud.Guests{}, fmt.Errorf("%s has no system: make real-cluster assembles one", o.System)
		}
		h := &host{Options: o, kvm: exists(filepath.Join(o.System, "kvm")), log: env.Log}
		if err := h.makeNetworks(); err != nil {
			return devcloud.Guests{}, err
		}
		server, err := h.serve(env.CloudURL)
		if err != nil {
			return devcloud.Guests{}, err
		}
		return devcloud.Guests{Booter: h, Save: h.save, Close: func() error { return errors.Join(server.Close(), h.removeNetworks()) }}, nil
	}
}

// Boot implements guest.Booter.
func (h *host) Boot(s guest.Server) guest.Guest {
	m := &machine{host: h, server: s, dir: filepath.Dir(h.Disk(s.UUID))}
	h.mu.Lock()
	h.machines = append(h.machines, m)
	h.mu.Unlock()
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
