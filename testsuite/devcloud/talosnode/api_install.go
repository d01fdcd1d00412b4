package talosnode

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/types/known/emptypb"
	"google.golang.org/protobuf/types/known/timestamppb"

	"github.com/siderolabs/talos/pkg/machinery/api/machine"
	"github.com/siderolabs/talos/pkg/machinery/compatibility"
	"github.com/siderolabs/talos/pkg/machinery/constants"
)

// imageAPI serves machine.ImageService.
type imageAPI struct {
	machine.UnimplementedImageServiceServer

	s *session
}

// imageStore pulls images and installs Talos.
type imageStore struct {
	s        *session
	fetching map[string]bool // images that the node itself pulls; guarded by the session's mu
	// installing is the lock of the lifecycle service. It keeps no sequence from running.
	installing sync.Mutex
	// writes counts the installers that have written to the disk in this boot.
	writes atomic.Int64
}

// Pull implements the image service.
func (a *imageAPI) Pull(in *machine.ImageServicePullRequest, out grpc.ServerStreamingServer[machine.ImageServicePullResponse]) error {
	if _, err := a.s.running(); err != nil {
		return err
	}

	if err := a.s.images.pull(out.Context(), in.GetImageRef()); err != nil {
		return err
	}

	return out.Send(&machine.ImageServicePullResponse{Response: &machine.ImageServicePullResponse_Name{Name: in.GetImageRef()}})
}

func (i *imageStore) pull(ctx context.Context, ref string) error {
	if ref == "" || imageTag(ref) == "" && !strings.Contains(ref, "@sha256:") {
		return status.Errorf(codes.InvalidArgument, "failed to pull image %q: invalid reference", ref)
	}

	if i.pulled(ref) {
		return nil
	}

	if err := i.s.fleet.opts.Clock.Sleep(ctx, imagePullDelay); err != nil {
		return status.FromContextError(err).Err()
	}

	switch faults := i.s.node.Faults(); {
	case faults.ImagePullFails:
		return fmt.Errorf("failed to pull image %q: failed to do request: dial tcp: i/o timeout", ref)
	case faults.DiskFull:
		return fmt.Errorf("failed to pull image %q: write /var/lib/containerd: no space left on device", ref)
	}

	if reason := i.unavailable(ref); reason != "" {
		return status.Errorf(codes.NotFound, "error pulling image: %s: %s", ref, reason)
	}

	damage := i.s.node.takeFault(func(f *Faults) *bool { return &f.DamagePull })

	i.s.node.write(func(d *disk) {
		for _, name := range []string{ref, digest(ref)} { // manageAliases of Talos
			if !slices.Contains(d.images, name) {
				d.images = append(d.images, name)
			}
		}

		if damage {
			d.damaged = digest(ref)
		}
	})

	return nil
}

// Remove implements the image service: it removes one name.
func (a *imageAPI) Remove(_ context.Context, in *machine.ImageServiceRemoveRequest) (*emptypb.Empty, error) {
	if !a.s.images.pulled(in.GetImageRef()) {
		return nil, status.Errorf(codes.NotFound, "image %s not found", in.GetImageRef())
	}

	a.s.node.write(func(d *disk) {
		d.images = slices.DeleteFunc(slices.Clone(d.images), func(name string) bool { return name == in.GetImageRef() })
		if !slices.ContainsFunc(d.images, func(name string) bool { return digest(name) == d.damaged }) {
			d.damaged = ""
		}
	})

	return &emptypb.Empty{}, nil
}

// unavailable says why the registry does not have an image; empty when it does.
// Only installers are looked up.
func (i *imageStore) unavailable(ref string) string {
	next, _, err := installer(ref)
	if err != nil || i.s.fleet.opts.Extensions == nil {
		return ""
	}

	if _, known := i.s.fleet.opts.Extensions(next.schematic, next.version); !known {
		return "not found"
	}

	return ""
}

// pulled says whether an image is on the disk.
func (i *imageStore) pulled(ref string) bool { return slices.Contains(i.s.node.read().images, ref) }

// fetch pulls an image that a kubelet or a pod needs, in the background and
// until it is there; false says that it is.
func (i *imageStore) fetch(ref string) bool {
	if i.pulled(ref) {
		return false
	}

	i.s.mu.Lock()
	busy := i.fetching[ref]
	i.fetching[ref] = true
	i.s.mu.Unlock()

	if busy {
		return true
	}

	i.s.background(func() {
		for i.s.ctx.Err() == nil {
			err := i.pull(i.s.ctx, ref)
			if err == nil {
				break
			}

			i.s.node.console.onChange("image", "%v", err)

			if !i.s.sleep(retryInterval) {
				return
			}
		}

		i.s.trigger()
	})

	return true
}

func digest(ref string) string {
	if strings.HasPrefix(ref, "sha256:") {
		return ref
	}

	sum := sha256.Sum256([]byte(ref))

	return "sha256:" + hex.EncodeToString(sum[:])
}

// List implements the image service.
func (a *imageAPI) List(_ *machine.ImageServiceListRequest, out grpc.ServerStreamingServer[machine.ImageServiceListResponse]) error {
	for _, ref := range a.s.node.read().images {
		if err := out.Send(&machine.ImageServiceListResponse{
			Name: ref, Digest: digest(ref), Size: 90 << 20, CreatedAt: timestamppb.New(a.s.booted),
		}); err != nil {
			return err
		}
	}

	return nil
}

// ImagePull implements the machine service's older pull.
func (a *machineAPI) ImagePull(ctx context.Context, in *machine.ImagePullRequest) (*machine.ImagePullResponse, error) {
	if _, err := a.s.running(); err != nil {
		return nil, err
	}

	if err := a.s.images.pull(ctx, in.GetReference()); err != nil {
		return nil, err
	}

	return &machine.ImagePullResponse{Messages: []*machine.ImagePull{{}}}, nil
}

// ImageList implements the machine service's older list.
func (a *machineAPI) ImageList(_ *machine.ImageListRequest, out grpc.ServerStreamingServer[machine.ImageListResponse]) error {
	for _, ref := range a.s.node.read().images {
		if err := out.Send(&machine.ImageListResponse{
			Name: ref, Digest: digest(ref), Size: 90 << 20, CreatedAt: timestamppb.New(a.s.booted),
		}); err != nil {
			return err
		}
	}

	return nil
}

// lifecycleAPI serves machine.LifecycleService.
type lifecycleAPI struct {
	machine.UnimplementedLifecycleServiceServer

	s *session
}

// Install implements the lifecycle service: cloud images are installed.
func (a *lifecycleAPI) Install(*machine.LifecycleServiceInstallRequest, grpc.ServerStreamingServer[machine.LifecycleServiceInstallResponse]) error {
	return status.Error(codes.AlreadyExists, "machine is already installed")
}

// Upgrade implements the lifecycle service: it installs while the node runs, also when the
// client goes away, and ends well whatever the installer says; that is in the stream.
func (a *lifecycleAPI) Upgrade(in *machine.LifecycleServiceUpgradeRequest, out grpc.ServerStreamingServer[machine.LifecycleServiceUpgradeResponse]) error {
	s := a.s

	if _, err := s.running(); err != nil {
		return err
	}

	if !s.images.installing.TryLock() {
		return status.Error(codes.FailedPrecondition, "another installation/upgrade is already in progress")
	}
	defer s.images.installing.Unlock()

	image := in.GetSource().GetImageName()
	next, _, err := installer(image)

	switch {
	case image == "":
		return status.Error(codes.InvalidArgument, "installer image name is required")
	case !s.images.pulled(image):
		return status.Errorf(codes.Internal, "upgrade failed: installer image %q not found in containerd store", image)
	case s.node.Faults().DiskFull:
		return status.Error(codes.Internal, "upgrade failed: failed to create container: mkdir /var/lib/containerd: no space left on device")
	case s.node.read().damaged == digest(image):
		return status.Error(codes.Internal, "upgrade failed: failed to start task: exec /bin/installer: exec format error")
	case err != nil:
		return status.Error(codes.Internal, "upgrade failed: failed to create task: stat /bin/installer: no such file or directory")
	}

	var sendErr error

	say := func(msg string) {
		if err := out.Send(&machine.LifecycleServiceUpgradeResponse{Progress: &machine.LifecycleServiceInstallProgress{
			Response: &machine.LifecycleServiceInstallProgress_Message{Message: msg},
		}}); err != nil && sendErr == nil {
			sendErr = err
		}
	}

	code := s.images.install(next, func(msg string) {
		s.logf("[machined] upgrade progress: %s", msg)
		say(msg)
	})

	if s.node.takeFault(func(f *Faults) *bool { return &f.BreakInstallStream }) {
		return s.changes.breakConnections()
	}

	if sendErr != nil {
		return sendErr
	}

	return out.Send(&machine.LifecycleServiceUpgradeResponse{Progress: &machine.LifecycleServiceInstallProgress{
		Response: &machine.LifecycleServiceInstallProgress_ExitCode{ExitCode: code},
	}})
}

// install runs an installer and returns its exit code.
//
// Source: cmd/installer of Talos, which ends with 1 on each error, and pkg/installer/exitcode since 1.14.
func (i *imageStore) install(next slot, say func(string)) int32 {
	failed := func(code int32, why string) int32 {
		say(why)

		if v, err := parseVersion(next.version); err != nil || !v.atLeast(14) {
			return constants.ExitUnknownError
		}

		return code
	}

	say(fmt.Sprintf("running Talos installer %s", next.version))

	if err := upgradeable(i.s.slot.version, next.version); err != nil {
		return failed(constants.ExitEnvironment, "pre-flight checks failed: "+err.Error())
	}

	if !i.s.sleep(installDelay) {
		return 1
	}

	for i.s.node.Faults().InstallHangs {
		if !i.s.sleep(time.Second) {
			return 1
		}
	}

	if code := i.s.node.Faults().InstallExitCode; code != 0 {
		say("installation failed")

		return code
	}

	fits := !i.s.node.Faults().BootPartitionFull
	i.writes.Add(1)
	i.s.node.write(func(d *disk) { d.install(next, fits) })

	if !fits {
		return failed(constants.ExitInstall, "failed to install bootloader: write /boot: no space left on device")
	}

	say("installation of " + next.version + " complete")
	i.s.logf("[talos] installed %s (schematic %s) for the next boot", next.version, next.schematic)

	return constants.ExitSuccess
}

// upgradeable is the installer's preflight.
func upgradeable(from, to string) error {
	host, err := compatibility.ParseTalosVersion(&machine.VersionInfo{Tag: from})
	if err != nil {
		return err
	}

	target, err := compatibility.ParseTalosVersion(&machine.VersionInfo{Tag: to})
	if err != nil {
		return err
	}

	return target.UpgradeableFrom(host)
}
