package initcmd

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/ichor-project/ichor/internal/base/phrase"
	"github.com/ichor-project/ichor/internal/model/cluster/live"
	"github.com/ichor-project/ichor/internal/model/plan/poolplan"
	"github.com/ichor-project/ichor/starter/cli"
	"github.com/ichor-project/ichor/starter/machinecmd"
)

func (p *poolSetup) askDisks(ctx context.Context) error {
	disks, err := p.disksOfFlag("disk")
	if err != nil {
		return err
	}
	erased, err := p.disksOfFlag("erase")
	for i := 0; err == nil && i < len(p.machines); i++ {
		m := &p.machines[i]
		if err = p.askDisk(ctx, m, cmp.Or(disks[m.Address], erased[m.Address])); err == nil {
			err = p.askErase(ctx, m, erased[m.Address])
		}
	}
	return err
}

// disksOfFlag returns the disks that a flag names, by the addresses of their machines.
func (p *poolSetup) disksOfFlag(flag string) (map[string]string, error) {
	pairs, _ := p.flags.GetStringArray(flag) // the flag exists
	out := map[string]string{}
	for _, pair := range pairs {
		address, id, _ := strings.Cut(pair, "=")
		if id == "" || out[address] != "" || !slices.ContainsFunc(p.machines, func(m machinecmd.Inspected) bool { return m.Address == address }) {
			return nil, cli.UsageError{Err: fmt.Errorf("--%s: write ADDRESS=DISK, once for an address of --machines, not %q", flag, pair)}
		}
		out[address] = id
	}
	return out, nil
}

// askDisk sets the disk that a flag has given, or asks for it if Talos is not installed and there is a choice.
func (p *poolSetup) askDisk(ctx context.Context, m *machinecmd.Inspected, given string) error {
	h, candidates := m.Hardware, poolplan.InstallCandidates(m.Hardware)
	choose := func(id string) error {
		if len(h.DisksWith(id)) != 1 {
			return fmt.Errorf("%q names no single disk of %s, which has %s", id, m.Address, poolplan.DescribeDisks(h, h.Disks))
		}
		m.Entry.Disk = id
		err := machinecmd.CheckEntry(m.Entry)
		if err == nil {
			p.answers = append(p.answers, "--disk", m.Address+"="+id)
		}
		return err
	}
	switch {
	case given != "":
		if err := choose(given); err != nil {
			return cli.UsageError{Err: errors.New(phrase.Printable(err.Error()))}
		}
		return nil
	case m.Entry.Disk != "" || len(candidates) < 2 || slices.ContainsFunc(h.Disks, func(d live.Disk) bool { return d.System }):
		return nil
	case !p.interactive:
		return cli.UsageError{Err: fmt.Errorf("%s has the disks %s; choose the one for Talos with --disk %[1]s=DISK",
			m.Address, phrase.Printable(poolplan.DescribeDisks(h, candidates)))}
	}
	q := initQuestion{flag: "disk", title: fmt.Sprintf("Disk for Talos on %s (%s)", m.Entry.Name, m.Address)}
	for _, d := range candidates {
		detail := fmt.Sprintf("%s, %s, %s %s", d.Device, poolplan.DiskSize(d), cmp.Or(strings.Join(d.Contents, ", "), "blank"), machinecmd.DiskRemarks(d))
		q.options = append(q.options, initOption{h.DiskID(d), phrase.Printable(detail)})
	}
	return p.repeat(ctx, q, func(line string) error {
		if len(h.DisksWith(line)) == 0 { // an identifier may have spaces
			line = q.byNumbers(line)
		}
		return choose(line)
	})
}

// askErase allows overwriting the data on the chosen disk if a flag names that disk, or a person types the word. No default does.
func (p *poolSetup) askErase(ctx context.Context, m *machinecmd.Inspected, given string) error {
	h := m.Hardware
	d, _ := poolplan.SystemDisk(m.Entry, h, "") // the review reports what else is wrong with it
	switch {
	case given != "" && !slices.Contains(d.IDs(), given):
		return cli.UsageError{Err: fmt.Errorf("--erase: %q is not the disk for Talos on %s", given, m.Address)}
	case !machinecmd.HasData(d) || h.DiskID(d) == "" || given == "" && !p.interactive:
		return nil
	case given == "":
		fmt.Fprintf(p.out, "\nThe disk %s of %s is not blank. Installing Talos destroys its data.\n",
			phrase.Printable(poolplan.DescribeDisks(h, []live.Disk{d})), m.Address)
		if answer, err := p.prompt(ctx, `Type "erase" to allow that, or nothing to keep the data`, ""); answer != "erase" {
			return err
		}
	}
	m.Entry.Disk = cmp.Or(m.Entry.Disk, h.DiskID(d))
	m.Entry.Erase = m.Entry.Disk
	p.answers = append(p.answers, "--erase", m.Address+"="+m.Entry.Erase)
	return nil
}
