package main

import (
	"context"
	"fmt"
	"path/filepath"
	"strings"

	"github.com/ichor-project/ichor/testsuite/stack"
)

// The provider of people's own machines, and the machines that it gets: three control planes and two workers.
const (
	ownMachines = "machines"
	poolSize    = 5
	poolTalos   = "v1.14.1"
)

// fromAddresses boots machines into maintenance mode, and makes a cluster of them with the commands of the guide. Its files are in the demo's folder.
func (d demo) fromAddresses(ctx context.Context, sys *system) error {
	pool, err := stack.StartMachines(ctx, sys.Cloud, poolSize, poolTalos)
	if err != nil {
		return err
	}
	fmt.Printf("%d simulated machines wait in Talos' maintenance mode, each with a blank disk and a disk with data.\n", poolSize)
	if d.bins, err = filepath.Abs(d.bins); err != nil {
		return err
	}
	d.root = d.dir // ichor init writes into the working directory
	typed := func(args ...string) []string {
		fmt.Printf("\n$ ichor %s\n", strings.Join(args, " "))
		return args
	}
	for _, args := range [][]string{
		{"machines", "inspect", pool.Machines[0].Address},
		append([]string{"init", "demo", "--yes"}, pool.InitFlags()...),
	} {
		if err := d.ichor(ctx, sys, typed(args...)...); err != nil {
			return err
		}
	}
	if err := d.create(ctx, sys, typed("apply", "-f", "demo.yaml", "--yes")...); err != nil {
		return err
	}
	return d.ichor(ctx, sys, typed("machines", "list")...)
}
