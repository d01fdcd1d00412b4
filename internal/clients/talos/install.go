package talos

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/siderolabs/talos/pkg/machinery/api/common"
	"github.com/siderolabs/talos/pkg/machinery/api/machine"
	"github.com/siderolabs/talos/pkg/machinery/constants"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/base/remedy"
	"github.com/ichor-project/ichor/internal/clients/talos/machineconfig"
	"github.com/ichor-project/ichor/internal/model/cluster/live"
)

// wholeTimeout bounds the answer to an upgrade of Talos before 1.13: the node
// pulls and inspects the installer before it answers.
const wholeTimeout = 10 * time.Minute

// Install makes the system of a pulled installer image the one that boots next, on Talos 1.13 and later.
// Progress, which may be nil, gets the installer's own lines.
//
// Talos' installer keeps the boot loader's default and replaces the other system, so a second one in the same
// boot would replace the running system, to which a rollback returns. Install therefore starts it only after the
// node has shown that it is in the boot bootID (any, if empty), runs no installer, and has installed nothing in
// this boot. Otherwise the result says Earlier. That makes Install safe to repeat.
//
// The image of an installer that has failed, or that the node could not start, is removed. A power loss after a pull can leave
// its files empty, and Talos never pulls an image that it has.
//
// Errors: Conflict while an installer runs, NotFound when the image has not been pulled, Invalid before
// Talos 1.13, those of exitError, and Ambiguous when the call ended without an exit code. The installer
// continues when its client goes away.
func (n *system) Install(ctx context.Context, image, bootID string, progress func(string)) (live.Installation, error) {
	// The checks share one deadline, so that a worker that was suspended among them does not act on old answers.
	checks, cancel := context.WithTimeout(ctx, writeTimeout)
	defer cancel()
	// Talos checks its lock before it refuses a request without an image.
	_, _, err := n.runInstaller(checks, "", repeatable, readTimeout, nil)
	if f, ok := errors.AsType[*fault.Error](err); !ok || f.Code != codes.InvalidArgument.String() {
		return live.Installation{}, cmp.Or[error](installError(image, err),
			fault.New(fault.Internal, "install", "%s accepts a request without an image", n.address))
	}
	found, err := n.installation(checks)
	if err != nil || found.Earlier {
		return found, err
	}
	if now, err := n.bootID(checks); err != nil || bootID != "" && now != bootID {
		return live.Installation{Earlier: true}, err
	}
	code, last, err := n.runInstaller(ctx, image, once, stallTimeout, progress)
	if err != nil {
		err = installError(image, err)
	} else {
		err = exitError(n.address, code, last)
	}
	if f, ok := errors.AsType[*fault.Error](err); ok && (f.Kind == fault.Unsafe || f.Kind == fault.Ambiguous && f.Code == codes.Internal.String()) {
		if kept := n.removeImage(ctx, image, common.ContainerdNamespace_NS_SYSTEM); kept != nil {
			f.Message += "; its image was not removed, and may be damaged: " + kept.Error()
		}
	}
	return found, err
}

// runInstaller returns the exit code of an installer, -1 for none, and its last line.
func (n *system) runInstaller(ctx context.Context, image string, e effect, stall time.Duration, progress func(string)) (code int32, last string, err error) {
	code = -1
	err = receive(ctx, n, "install", e, stall,
		func(ctx context.Context) (grpc.ServerStreamingClient[machine.LifecycleServiceUpgradeResponse], error) {
			return n.api.LifecycleClient.Upgrade(ctx, &machine.LifecycleServiceUpgradeRequest{
				Containerd: containerd(common.ContainerdNamespace_NS_SYSTEM),
				Source:     &machine.InstallArtifactsSource{ImageName: image},
			})
		},
		func(m *machine.LifecycleServiceUpgradeResponse) error {
			switch r := m.GetProgress().GetResponse().(type) {
			case *machine.LifecycleServiceInstallProgress_Message:
				// Talos 1.13 sends pieces of the output, with any number of lines.
				for line := range strings.Lines(r.Message) {
					if line = strings.TrimSpace(line); line != "" {
						last = line
					}
				}
				if progress != nil && last != "" {
					progress(last)
				}
			case *machine.LifecycleServiceInstallProgress_ExitCode:
				code = r.ExitCode
			}
			return nil
		})
	return code, last, err
}

// installError sharpens errors of the call itself; the installer's own come as
// an exit code.
//
// Vendor text: Talos has no codes for them.
func installError(image string, err error) error {
	return fault.Refine(err, func(f *fault.Error) {
		text := f.Message
		switch {
		case containsAny(text, "not found"):
			f.Kind, f.Message = fault.NotFound, "the node does not have "+image+": pull it first"
		case containsAny(text, "not installed", "not supported"):
			f.Kind = fault.Invalid
		}
	})
}

// exits says what the exit codes mean that installers have since Talos 1.14. Older ones end with 1 on every error.
//
// Source: pkg/installer/exitcode of Talos.
var exits = map[int32]string{
	constants.ExitInvalidInput: " (invalid input)",
	constants.ExitUnsupported:  " (unsupported)",
	constants.ExitEnvironment:  " (environment)",
	constants.ExitDependency:   " (dependency)",
	constants.ExitIO:           " (IO)",
	constants.ExitInstall:      " (installation)",
}

// exitError maps the end of an installer; code -1 stands for none, which is Ambiguous. The installer refuses the
// machine config or the image with Invalid. Anything else is Unsafe: the cause is on the node, and a person has to remove it.
func exitError(address string, code int32, last string) error {
	op, log := "install of "+address, remedy.InstallerLog(withoutPort(address))
	kind, advice := fault.Unsafe, fmt.Sprintf("remove the cause on the node, such as a full or failing disk, or replace the node; %s has all output", log)
	switch code {
	case constants.ExitSuccess:
		return nil
	case -1:
		return fault.New(fault.Ambiguous, op, "the installer's stream ended without an exit code")
	case constants.ExitInvalidInput, constants.ExitUnsupported:
		kind, advice, log = fault.Invalid, "correct the machine config, or choose another version", ""
	}
	message := fmt.Sprintf("the installer ended with exit code %d%s", code, exits[code])
	if last != "" {
		message += ": " + fault.OneLine(machineconfig.ExplainText(last))
	}
	return &fault.Error{Kind: kind, Op: op, Message: message + "; " + advice, Remedy: log, Code: fmt.Sprintf("exit %d", code)}
}

// UpgradeWhole is the upgrade of Talos before 1.13: the node checks etcd, drains
// itself, installs and reboots, all behind one answer that comes before any of
// it. Errors: Unsafe when the node's own check of etcd refuses, Invalid when it
// does not take the image, Conflict while something else holds the node or
// another control plane upgrades, Unavailable when it has not begun, Ambiguous
// when the answer was lost.
func (n *system) UpgradeWhole(ctx context.Context, image string) error {
	_, err := call(ctx, n, "upgrade", once, wholeTimeout, func(ctx context.Context) (*machine.UpgradeResponse, error) {
		// Force and Preserve stay false: either of them skips the check of etcd.
		//nolint:staticcheck // nothing else exists before Talos 1.13
		return n.api.MachineClient.Upgrade(ctx, &machine.UpgradeRequest{Image: image, RebootMode: machine.UpgradeRequest_DEFAULT})
	})
	return wholeError(image, err)
}

// wholeError sharpens errors of UpgradeWhole. All errors that the node itself
// words come before the sequence begins.
//
// Vendor text: Talos has no codes for them.
func wholeError(image string, err error) error {
	return fault.Refine(err, func(f *fault.Error) {
		text := f.Message
		switch {
		case containsAny(text, "validating etcd for upgrade"):
			f.Kind = fault.Unsafe
		case containsAny(text, "upgrade mutex"):
			f.Kind = fault.Conflict
		case containsAny(text, "validating installer image") && containsAny(text, "not found", "invalid reference"):
			f.Kind, f.Message = fault.Invalid, "there is no image "+image
		case f.Kind == fault.Invalid:
		case containsAny(text, "validating installer image", "failed to create etcd client"):
			f.Kind = fault.Unavailable
		}
	})
}
