package machinecmd

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"regexp"
	"slices"
	"sync"
	"time"

	"github.com/spf13/cobra"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/base/phrase"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/cluster/live"
	"github.com/ichor-project/ichor/internal/secrets"
	"github.com/ichor-project/ichor/internal/service/ops/report"
	"github.com/ichor-project/ichor/starter/cli"
)

func newMachinesInspect(a *cli.App) *cobra.Command {
	return &cobra.Command{
		Use:   "inspect ADDRESS...",
		Short: "Read machines in maintenance mode, and print their pool",
		Long: `inspect reads the hardware of machines that wait in Talos' maintenance mode, and prints a
pool that you can save as it is. It changes nothing, and needs neither Temporal nor a store.
Give the IP address of each machine: Ichor never scans a network.

An entry gets a disk if the machine has only one and that is blank, or if one has Talos. It
gets the schematic that the machine runs, unless that is plain Talos. If a machine cannot be
read, inspect prints the others and exits with 6.

JSON: a list of address and hardware.`,
		Example: `  ichor machines inspect 192.168.1.11 192.168.1.12 192.168.1.13 > pool.yaml`,
		Args:    cobra.MinimumNArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			addresses, err := MachineAddresses(args...)
			if err != nil {
				return cli.UsageError{Err: err}
			}
			found, unread := InspectAll(cmd.Context(), a.Systems.ReadHardware, addresses)
			switch {
			case cmd.Context().Err() != nil:
				return report.InterruptedError{}
			case a.IsJSON():
				err = a.PrintJSON(found)
			case len(found) > 0:
				_, err = a.Out.Write(RenderPool(found))
			}
			return errors.Join(err, unread)
		},
	}
}

// HardwareReader is Systems.Hardware.
type HardwareReader func(ctx context.Context, bundle secrets.Value, address string) (live.Hardware, error)

// addressRange matches the ways to write a range of addresses.
var addressRange = regexp.MustCompile(`^[0-9]+\.[0-9.]*[-/*{\[]|:.*/`)

// MachineAddresses returns the addresses in lists, in their order and without repetitions.
func MachineAddresses(lists ...string) ([]string, error) {
	var out []string
	for _, list := range lists {
		for _, word := range cli.AnswerWords(list) {
			a, err := netip.ParseAddr(word)
			switch a = a.Unmap(); {
			case err != nil && addressRange.MatchString(word):
				return nil, fmt.Errorf("%q is a range, and Ichor never scans a network; give the address of each machine, as its console shows it", word)
			case !a.IsGlobalUnicast() && !a.IsLoopback():
				return nil, fmt.Errorf("%q is not the IP address of a machine, such as 192.168.1.11", word)
			case !slices.Contains(out, a.String()):
				out = append(out, a.String())
			}
		}
	}
	if len(out) == 0 {
		return nil, errors.New("give the IP address of at least one machine")
	}
	return out, nil
}

// Inspected is a machine in maintenance mode.
type Inspected struct {
	Address  string        `json:"address"`
	Hardware live.Hardware `json:"hardware"`

	Entry cluster.PoolMachine `json:"-"`
}

const inspectTimeout = 30 * time.Second

// readBooted reads a machine, and waits while Talos still discovers its hardware.
func readBooted(ctx context.Context, read HardwareReader, address string) (live.Hardware, error) {
	for {
		h, err := read(ctx, secrets.Value{}, address)
		if !fault.Is(err, fault.NotYet) {
			return h, err
		}
		select {
		case <-ctx.Done():
			return h, err
		case <-time.After(time.Second):
		}
	}
}

// InspectAll reads machines at the same time, and returns them with their entries in the order of the addresses. The error, Unavailable,
// has a line for each that is left out.
func InspectAll(ctx context.Context, read HardwareReader, addresses []string) ([]Inspected, error) {
	ctx, cancel := context.WithTimeout(ctx, inspectTimeout)
	defer cancel()
	all, errs := make([]Inspected, len(addresses)), make([]error, len(addresses))
	var wg sync.WaitGroup
	for i, address := range addresses {
		wg.Go(func() {
			all[i].Address = address
			all[i].Hardware, errs[i] = readBooted(ctx, read, address)
		})
	}
	wg.Wait()
	found, lines := []Inspected{}, ""
	for i, m := range all {
		err := errs[i]
		switch {
		case fault.Is(err, fault.Unauthorized):
			err = errors.New("it has a machine config, so it is not in maintenance mode")
		case err == nil:
			m.Entry, err = entryOf(m, found)
		}
		if err != nil {
			lines += "\n  " + m.Address + ": " + phrase.Printable(err.Error())
			continue
		}
		found = append(found, m)
	}
	addOptional(found)
	if lines != "" {
		return found, report.FailRun(fault.Unavailable, "%d of %s cannot be used:%s", len(all)-len(found), phrase.Count(len(all), "machine"), lines)
	}
	return found, nil
}
