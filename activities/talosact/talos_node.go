package talosact

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/ichor-project/ichor/activities"
	"github.com/ichor-project/ichor/activities/attempt"
	"github.com/ichor-project/ichor/activities/wire"
	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/model/catalog"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/cluster/live"
	"github.com/ichor-project/ichor/internal/model/plan"
	"github.com/ichor-project/ichor/internal/model/plan/poolplan"
	"github.com/ichor-project/ichor/internal/model/plan/upgradeplan"
	"github.com/ichor-project/ichor/internal/secrets"
)

// PullImageInput names an image for a node.
type PullImageInput struct {
	activities.NodeWorkInput
	Image string          `json:"image"`
	Space live.ImageSpace `json:"space"`
}

// PullImage makes a node pull an image unless it has it. With an installer, a control plane also
// pulls the etcd image of that Talos version, if known, so that etcd starts after the upgrade even
// when the registry is unavailable. Errors: Invalid when there is no such image.
func (a *Talos) PullImage(ctx context.Context, in PullImageInput) error {
	r, bundle, err := activities.OpenRenderer(ctx, a.Store, a.Configs, in.Ref, nil)
	if err != nil {
		return err
	}
	in.Image = r.Rec.InstallerFor(in.Target.Node.Name, in.Image)
	if err := a.pull(ctx, bundle, in.Target, in.Image, in.Space); err != nil || in.Target.Role != cluster.RoleControlPlane || in.Space != live.SystemImage {
		return err
	}
	config, _, err := r.Config(ctx, in.Target.Role, in.Target.Group, in.Target.Node.Name, cluster.Components{})
	if err != nil {
		return err
	}
	images, err := a.Configs.BootstrapImages(config, cluster.ParseInstaller(in.Image).Version())
	if err != nil || images.Etcd == "" {
		return err
	}
	return a.pull(ctx, bundle, in.Target, images.Etcd, live.SystemImage)
}

func (a *Talos) pull(ctx context.Context, bundle secrets.Value, t wire.UpgradeTarget, image string, space live.ImageSpace) error {
	report, stop := attempt.Progress(ctx, "pulling "+image)
	defer stop()
	return a.Machines.Pull(ctx, bundle, t.Node.Address, image, space, report)
}

// PullComponentsInput names a node and a stage of an upgrade.
type PullComponentsInput struct {
	activities.NodeWorkInput
	Stage wire.PinnedStage `json:"leg"`
}

// PullComponentImages makes a node pull the images of Kubernetes for a stage, so that its
// components restart without waiting for a registry. Images that it has are skipped.
func (a *Talos) PullComponentImages(ctx context.Context, in PullComponentsInput) error {
	defer attempt.Heartbeat(ctx, "pulling images")() // each pull may end before its first heartbeat
	r, bundle, err := activities.OpenRenderer(ctx, a.Store, a.Configs, in.Ref, &in.Stage)
	if err != nil {
		return err
	}
	config, _, err := r.Config(ctx, in.Target.Role, in.Target.Group, in.Target.Node.Name, cluster.Components{})
	if err != nil {
		return err
	}
	images, err := a.Configs.Images(config)
	if err != nil {
		return err
	}
	for _, p := range []struct {
		image string
		space live.ImageSpace
	}{
		{images.Kubelet, live.SystemImage},
		{images.APIServer, live.KubernetesImage},
		{images.ControllerManager, live.KubernetesImage},
		{images.Scheduler, live.KubernetesImage},
	} {
		if p.image == "" {
			continue
		}
		if err := a.pull(ctx, bundle, in.Target, p.image, p.space); err != nil {
			return err
		}
	}
	return nil
}

// InstallInput names an installer image and the boot in which to install it.
type InstallInput struct {
	activities.NodeWorkInput
	Image string `json:"image"`
	// BootID is empty if the node has not told it.
	BootID string `json:"bootID,omitempty"`
}

// installCalls is how many calls may end without an installation and without an exit code. Talos has no code that
// tells a broken connection from an installer that it cannot start.
const installCalls = 3

// InstallTalos makes a system the one that a node boots next. It installs at most once in a boot, since a second
// installation would replace the system to roll back to; the result says if there is an earlier one. It waits while
// an installer runs, and pulls the image again if the node has deleted it. Errors: Invalid and Unsafe when the
// installer fails or does not start.
func (a *Talos) InstallTalos(ctx context.Context, in InstallInput) (out live.Installation, err error) {
	rec, bundle, err := activities.OpenCluster(ctx, a.Store, in.Ref)
	if err != nil {
		return out, err
	}
	in.Image = rec.InstallerFor(in.Target.Node.Name, in.Image)
	op := "install " + in.Image + " on " + in.Target.Node.Name
	report, stop := attempt.Progress(ctx, "installing "+in.Image)
	defer stop()
	pulled, calls := false, 0
	failed := func(what string, err error) (bool, string, error) {
		if calls++; calls < installCalls {
			return false, what + ": " + fault.MessageOf(err), nil
		}
		return false, "", fault.New(fault.Unsafe, op, "%d calls have failed: %s; check the node's free space and the connection to it, or replace the node",
			calls, fault.MessageOf(err))
	}
	var facts live.NodeFacts
	err = attempt.Poll(ctx, op, a.Timing.Poll, func(ctx context.Context) (_ bool, _ string, err error) {
		if facts, err = activities.ReadFacts(ctx, a.Machines, bundle, in.Target); err != nil {
			return false, "does not answer", err
		}
		out, err = a.Machines.Install(ctx, bundle, in.Target.Node.Address, in.Image, in.BootID, report)
		switch {
		case fault.Is(err, fault.Conflict):
			return false, "an installer is already running", err
		case fault.Is(err, fault.NotFound) && !pulled:
			err = a.Machines.Pull(ctx, bundle, in.Target.Node.Address, in.Image, live.SystemImage, report)
			if pulled = err == nil; !pulled && calls > 0 { // what has stopped the installer, such as a full disk, may stop the pull
				return failed("the image cannot be pulled again", err)
			}
			return false, "pulling the image again", err
		case fault.Is(err, fault.Ambiguous):
			pulled = false // the image may have been removed as damaged
			return failed("the installer's result is not known", err)
		case err == nil && in.BootID == "" && out.Version != "" && out.Version != cluster.ParseInstaller(in.Image).Version():
			return false, "", fault.New(fault.Unsafe, op, "it has installed %s but not booted it; resume the upgrade, "+
				"which reverts that installation", out.Version)
		}
		return err == nil, "", err
	})
	if err == nil && !out.Earlier && catalog.Of(rec.Spec.Cloud).Installs {
		err = noteSlots(ctx, a.Store, in.NodeWorkInput, func(n cluster.NodeRecord) cluster.NodeRecord {
			return n.AfterInstall(in.Image, in.BootID, facts.System())
		})
	}
	return out, err
}

// restartCall is a call that ends a boot.
type restartCall struct {
	op string
	do func(context.Context, secrets.Value) error
	// watch is how long a node is observed after a call that it may have got, before it is called again.
	watch time.Duration
	// again means that the node is observed after an accepted call, too: Talos confirms a reboot
	// before it knows whether another operation locks the node.
	again bool
}

// staleAfter is how long the state of a node is a reason for a call. Talos' calls name no boot, so a
// worker that was suspended in between would end the next one.
const staleAfter = 2 * attempt.FactsTimeout

// restart ends the boot with the given id, once. It repeats the call until it is accepted, and
// returns when the node has another boot id. After a lost answer, and in a later attempt, it
// observes the node before it calls.
func (a *Talos) restart(ctx context.Context, in activities.NodeWorkInput, bootID string, c restartCall) error {
	if bootID == "" {
		return fault.New(fault.Internal, c.op, "the id of the current boot is not known")
	}
	_, bundle, err := activities.OpenCluster(ctx, a.Store, in.Ref)
	if err != nil {
		return err
	}
	asked := attempt.CalledBefore(ctx) // when the last call was sent
	accepted := false
	return attempt.Poll(ctx, c.op+" "+in.Target.Node.Name, a.Timing.Poll, func(ctx context.Context) (bool, string, error) {
		ctx, cancel := context.WithTimeout(ctx, staleAfter)
		defer cancel()
		f, err := activities.ReadFacts(ctx, a.Machines, bundle, in.Target)
		switch {
		case fault.Is(err, fault.Unavailable) && accepted:
			return true, "went down", nil
		case err != nil:
			return false, "does not answer; it may already be rebooting", err
		case f.BootID == "":
			return false, "does not report its boot id", nil
		case f.BootID != bootID:
			return true, "has rebooted", nil
		case slices.Contains(goingDown, f.Stage):
			return true, "is " + f.Stage, nil
		case time.Since(asked) < c.watch:
			return false, "checking whether it goes down", nil
		}
		err = c.do(ctx, bundle)
		switch {
		case err == nil && !c.again:
			return true, "accepted", nil
		case err == nil:
			asked, accepted = time.Now(), true
			return false, "accepted", nil
		case fault.Is(err, fault.Ambiguous):
			asked = time.Now()
			return false, "the answer to the call was lost", nil
		}
		return false, "", err
	})
}

// goingDown are the stages, as Talos names them, of a node that is about to restart.
var goingDown = []string{"rebooting", shuttingDown, "upgrading"}

// RebootInput names a node and the id of the boot to end.
type RebootInput struct {
	activities.NodeWorkInput
	BootID string          `json:"bootID"`
	Mode   live.RebootMode `json:"mode,omitempty"`
}

// RebootNode reboots a node once: if it has another boot id than the given one, it has rebooted
// already. It returns when the reboot has begun; WaitBooted waits for its end.
func (a *Talos) RebootNode(ctx context.Context, in RebootInput) error {
	reboot := func(ctx context.Context, bundle secrets.Value) error {
		return a.Machines.Reboot(ctx, bundle, in.Target.Node.Address, cmp.Or(in.Mode, live.RebootDefault))
	}
	return a.restart(ctx, in.NodeWorkInput, in.BootID, restartCall{op: "reboot", do: reboot, watch: a.Timing.Settle(), again: true})
}

// RollbackNode makes a node boot its other slot, once, as RebootNode. A second call would switch
// back, and the first shows no effect for up to a minute while Talos ends another sequence. So the
// node is observed for longer than that and staleAfter together. Errors: Unsafe when that slot is
// empty.
func (a *Talos) RollbackNode(ctx context.Context, in RebootInput) error {
	rollback := func(ctx context.Context, bundle secrets.Value) error {
		return a.Machines.Rollback(ctx, bundle, in.Target.Node.Address)
	}
	if err := a.restart(ctx, in.NodeWorkInput, in.BootID, restartCall{op: "roll back", do: rollback, watch: 5 * a.Timing.Settle()}); err != nil {
		return err
	}
	return noteSlots(ctx, a.Store, in.NodeWorkInput, func(n cluster.NodeRecord) cluster.NodeRecord { return n.AfterRollback(in.BootID) })
}

// WholeUpgradeInput names a node, the installer image and the id of the boot to end.
type WholeUpgradeInput struct {
	activities.NodeWorkInput
	Image  string `json:"image"`
	BootID string `json:"bootID"`
}

// UpgradeTalosWhole makes a node with Talos before 1.13 drain, install and reboot by itself, once,
// as RebootNode.
func (a *Talos) UpgradeTalosWhole(ctx context.Context, in WholeUpgradeInput) error {
	// The node pulls the image before it answers, which may take longer than staleAfter.
	upgrade := func(_ context.Context, bundle secrets.Value) error {
		return a.Machines.UpgradeWhole(ctx, bundle, in.Target.Node.Address, in.Image)
	}
	return a.restart(ctx, in.NodeWorkInput, in.BootID, restartCall{op: "upgrade", do: upgrade, watch: a.Timing.Settle()})
}

// WaitBootedInput names a node and the versions that it must run.
type WaitBootedInput struct {
	activities.NodeWorkInput
	// BootID is the id of the previous boot; empty when no reboot was needed.
	BootID string        `json:"bootID,omitempty"`
	Want   plan.Versions `json:"want"`
	// Stable is how long the node must stay ready.
	Stable time.Duration `json:"stable"`
	// Unready says that the node need only report its system, since it may get ready only when others are repaired.
	Unready bool `json:"unready,omitempty"`
}

// WaitBooted returns the state of a node when it has rebooted, runs the wanted versions, and has
// been ready, also in Kubernetes, for the time in.Stable. Errors: Unsafe, naming both versions,
// when it is ready with another one: the boot loader has returned to the old slot then; NotYet,
// naming what is missing, when the time is over.
func (a *Talos) WaitBooted(ctx context.Context, in WaitBootedInput) (upgradeplan.UpgradeNode, error) {
	var out upgradeplan.UpgradeNode
	rec, bundle, err := activities.OpenCluster(ctx, a.Store, in.Ref)
	if err != nil {
		return out, err
	}
	hold := attempt.Stable{Need: in.Stable}
	err = attempt.Poll(ctx, "wait for "+in.Target.Node.Name, a.Timing.Poll, func(ctx context.Context) (bool, string, error) {
		n, missing, err := a.booted(ctx, rec, bundle, in)
		if err != nil || missing != "" {
			hold.Broken()
			return false, missing, err
		}
		out = n
		done, saw := hold.Holds()
		return done, saw, nil
	})
	return out, err
}

// booted reads the state of a node; missing is the reason why it is not as wanted.
func (a *Talos) booted(
	ctx context.Context, rec cluster.Record, bundle secrets.Value, in WaitBootedInput,
) (n upgradeplan.UpgradeNode, missing string, err error) {
	f, err := activities.ReadFacts(ctx, a.Machines, bundle, in.Target)
	if err != nil {
		return n, "its machine API does not answer", err
	}
	n = nodeOf(in.Target, f)
	n.Schematic = countedSchematic(rec, n)
	switch {
	case f.Stage == activities.StageMaintenance:
		return n, "it waits for a config (maintenance mode)", nil
	case in.BootID != "" && (f.BootID == "" || f.BootID == in.BootID):
		return n, "it has not rebooted: stage " + f.Stage, nil
	case in.Unready && n.Talos != "" && (n.Schematic != "" || f.Stage == "running"):
		return n, "", nil
	case f.Stage != "running" || !f.Ready:
		return n, fmt.Sprintf("stage %s, not ready: %s", f.Stage, wire.Listed(f.Unmet)), nil
	case in.Want.Schematic != "" && n.Schematic == "" && n.Build == "": // a custom build has none
		return n, "it does not report its schematic", nil
	case !sameImage(n, in.Want) && in.BootID != "":
		hint := ""
		if n.Talos == in.Want.Talos && in.Want.Schematic == cluster.CustomSchematic && f.Schematic != "" {
			hint = poolplan.IfCopy(f.Schematic)
		}
		return n, "", fault.New(fault.Unsafe, "verify "+in.Target.Node.Name,
			"booted the old slot: runs %s, wanted %s; its new system did not start, and the boot loader went back%s",
			imageText(cmp.Or(n.Build, n.Talos), n.Schematic), imageText(in.Want.Talos, in.Want.Schematic), hint)
	case !sameImage(n, in.Want):
		return n, fmt.Sprintf("it runs %s instead of %s", imageText(n.Talos, n.Schematic), imageText(in.Want.Talos, in.Want.Schematic)), nil
	}
	o, missing, err := a.Kube.NodeReady(ctx, in.NodeWorkInput)
	n.Cordoned, n.NodeReady = o.Cordoned, o.Ready
	return n, missing, err
}

func imageText(version, schematic string) string {
	if schematic == "" {
		return version
	}
	return version + " with schematic " + activities.ShortID(schematic)
}

// noteSlots changes the record of a pool's node after an installation or a rollback. It writes nothing for most nodes.
func noteSlots(ctx context.Context, s activities.Store, in activities.NodeWorkInput, change func(cluster.NodeRecord) cluster.NodeRecord) error {
	_, err := activities.SwapRecord(ctx, s, time.Now, in.Ref, func(rec *cluster.Record) (bool, error) {
		return rec.ChangeNode(in.Target.Node.Name, change), nil
	})
	return err
}
