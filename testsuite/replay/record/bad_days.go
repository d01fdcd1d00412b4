package main

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"os"
	"syscall"

	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/testsuite/proc"
	"github.com/ichor-project/ichor/testsuite/stack"
)

const (
	// whatBadDays is the scenario in which the worker's address changes. That takes a network namespace.
	whatBadDays = "bad-days"
	unlucky     = "unlucky"
	// inNamespace is set in the environment of the process that has one.
	inNamespace = "ICHOR_TEST_IN_NAMESPACE"
)

func recordInNamespace(args []string) error {
	cmd, err := proc.Again(inNamespace, args...)
	if err != nil {
		return err
	}
	cmd.Stdout, cmd.Stderr = os.Stdout, os.Stderr
	cmd.SysProcAttr.Cloneflags |= syscall.CLONE_NEWUTS
	return proc.Run(cmd)
}

// badDays records a creation that fails after its API has served, and the start of a stopped machine. Then the worker is locked out of a
// change, of a restore and of a recovery.
func (r *recorder) badDays(ctx context.Context) error {
	c, err := r.spec(unlucky)
	if err != nil {
		return err
	}
	id, group := cluster.LifecycleID(unlucky), c.Spec.NodeGroups[0].Name
	var file string
	office := 0
	move := func(context.Context) (err error) {
		office++
		from := netip.MustParsePrefix(fmt.Sprintf("%s.0.%d/16", r.prefix, office))
		c.Spec.Network.AdminCIDRs = []string{from.Addr().String() + "/32"}
		file, err = r.WriteSpec(c)
		return errors.Join(err, proc.RaiseLoopback(from))
	}
	withFile := func(args ...string) func(context.Context) error {
		return func(ctx context.Context) error { return r.ichor(ctx, codeOK, append(args, "-f", file, "--yes")...) }
	}
	return all(ctx,
		move,
		func(ctx context.Context) error { return r.full(ctx, "-"+group+"-") },
		func(ctx context.Context) error { return r.provision(ctx, codeFailed, c) },
		r.saving("provision-served", id),
		r.ClearFaults,
		withFile("apply"),
		r.byHand(group, stack.PowerOff),
		r.repaired(unlucky, "nodes-started"),
		move,
		withFile("apply"),
		r.saving("apply-locked-out", id),
		func(ctx context.Context) error { return r.ichor(ctx, codeOK, "backup", unlucky) },
		r.saving("backup", cluster.SnapshotID(unlucky)),
		r.byHand(cluster.ControlPlaneGroup, stack.Delete),
		move,
		withFile("restore", unlucky),
		r.saving("restore-locked-out", id),
		r.deleting(unlucky),
		r.saving("group", cluster.GroupID(unlucky, group)),
		move,
		withFile("recover", unlucky),
		r.saving("recover-locked-out", id),
	)
}

// byHand does something with a machine of a group in the cloud's panel.
func (r *runner) byHand(group string, what stack.Action) func(context.Context) error {
	return func(ctx context.Context) error {
		a, err := r.Account(ctx)
		for _, m := range a.Machines() {
			if m.Tags[cluster.TagClusterName] == unlucky && m.Tags[cluster.TagGroup] == group {
				return r.ByHand(ctx, m, what)
			}
		}
		return errors.Join(err, fmt.Errorf("group %s has no machine", group))
	}
}
