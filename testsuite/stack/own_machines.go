package stack

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"reflect"
	"slices"
	"strings"
)

const poolPath = "_devcloud/guests/pool"

// MachinePool is the machines of a devcloud that belong to no cloud.
type MachinePool struct {
	// Network has their addresses, and the unused address VIP.
	Network, VIP string
	Machines     []OwnMachine
}

// OwnMachine is a machine of a MachinePool.
type OwnMachine struct {
	ID, Address, MAC string
	// State is "off", "booting", Maintenance or Configured.
	State string
	// Disks are one with data, and one that is blank at first.
	Disks   [2]map[string]any
	Console []string
}

// States of an OwnMachine whose machine API answers.
const (
	Maintenance = "maintenance"
	Configured  = "configured"
)

// StartMachines has the devcloud at a URL boot machines from the ISO of a Talos version, and returns when all are in maintenance mode.
func StartMachines(ctx context.Context, cloudURL string, count int, version string) (p MachinePool, err error) {
	if err := request(ctx, http.MethodPost, cloudURL+poolPath, map[string]any{"count": count, "talos": version}, nil); err != nil {
		return p, err
	}
	for range Polls(Patience) {
		if err := request(ctx, http.MethodGet, cloudURL+poolPath, nil, &p); err != nil || len(p.In(Maintenance)) == len(p.Machines) {
			return p, err
		}
	}
	return p, fmt.Errorf("the machines are not in maintenance mode:\n%s", p)
}

// MachinePool reads the machines that StartMachines has added.
func (s *Stack) MachinePool(ctx context.Context) (p MachinePool, err error) {
	err = s.Cloud(ctx, http.MethodGet, poolPath, nil, &p)
	return p, err
}

// Power switches a machine "off" or "on".
func (s *Stack) Power(ctx context.Context, m OwnMachine, to string) error {
	return s.Cloud(ctx, http.MethodPost, poolPath+"/"+m.ID+"/"+to, nil, nil)
}

// In returns the addresses of the machines in a state.
func (p MachinePool) In(state string) (addresses []string) {
	for _, m := range p.Machines {
		if m.State == state {
			addresses = append(addresses, m.Address)
		}
	}
	return addresses
}

// InitFlags are those with which ichor init asks nothing about the machines in maintenance mode. Ichor reaches them from 127.0.0.1.
func (p MachinePool) InitFlags() []string {
	flags := []string{
		"--cloud", "machines", "--machines", strings.Join(p.In(Maintenance), ","), "--cidr", p.Network, "--vip", p.VIP, "--admin-cidrs", "127.0.0.1/32",
	}
	for _, m := range p.Machines {
		if m.State == Maintenance {
			flags = append(flags, "--disk", fmt.Sprint(m.Address, "=serial:", m.Disks[1]["Serial"]))
		}
	}
	return flags
}

// CheckSince returns an error if a data disk has changed since an earlier moment, or a machine has rebooted other than once for its
// installation or once for its reset. Each machine must have been taken or given back at most once since then.
func (p MachinePool) CheckSince(before MachinePool) error {
	var errs []error
	for i, m := range p.Machines {
		was, want := before.Machines[i], 0
		if was.Disks[1]["Format"] != m.Disks[1]["Format"] || was.State == Configured && m.State == Maintenance {
			want = 1
		}
		if got := m.Logged("booting Talos ") - was.Logged("booting Talos "); got != want {
			errs = append(errs, fmt.Errorf("%s has booted %d times from %s to %s, want %d", m.Address, got, was.State, m.State, want))
		}
		if !reflect.DeepEqual(m.Disks[0], was.Disks[0]) {
			errs = append(errs, fmt.Errorf("the data disk of %s was %v, and is %v", m.Address, was.Disks[0], m.Disks[0]))
		}
	}
	return errors.Join(errs...)
}

// Logged counts the lines of the machine's console that have a text.
func (m OwnMachine) Logged(text string) int {
	return len(slices.DeleteFunc(slices.Clone(m.Console), func(line string) bool { return !strings.Contains(line, text) }))
}

// String has the state of each machine, with the end of its console.
func (p MachinePool) String() string {
	var b strings.Builder
	for _, m := range p.Machines {
		b.WriteString(m.Address + " " + m.State + ":\n  " + strings.Join(m.Console[max(0, len(m.Console)-12):], "\n  ") + "\n")
	}
	return b.String()
}
