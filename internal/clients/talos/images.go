package talos

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/blang/semver/v4"
	"github.com/siderolabs/talos/pkg/machinery/api/common"
	"github.com/siderolabs/talos/pkg/machinery/api/machine"
	"google.golang.org/grpc"
	"google.golang.org/protobuf/types/known/emptypb"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/base/remedy"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/cluster/live"
)

func namespaceOf(s live.ImageSpace) (common.ContainerdNamespace, error) {
	switch s {
	case live.SystemImage:
		return common.ContainerdNamespace_NS_SYSTEM, nil
	case live.KubernetesImage:
		return common.ContainerdNamespace_NS_CRI, nil
	}
	return 0, fault.New(fault.Internal, "choose the image space", "there is no image space %q", string(s))
}

// newUpgrade is the version since which a node leaves draining and rebooting to
// its caller and streams pulls and installations.
var newUpgrade = semver.Version{Major: 1, Minor: 13}

// streamsImages reports whether the node has the image and lifecycle services.
func (n *system) streamsImages(ctx context.Context) (bool, error) {
	text, err := n.Version(ctx)
	if err != nil {
		return false, err
	}
	v, ok := cluster.ParseRelease(text)
	if !ok {
		return false, fault.New(fault.Internal, "read version", "%s reports no version like v1.13.5", n.address)
	}
	// A pre-release of the minor has them as well.
	v.Pre = nil
	return v.GE(newUpgrade), nil
}

// Pull makes the node fetch an image. One that is there already is not fetched
// again, so it is safe to repeat. Progress, which may be nil, gets lines for
// people; Talos before 1.13 reports nothing until it is done. Errors: Invalid
// when there is no such image, Unauthorized when the registry refuses it,
// Unavailable when registry or node do not answer.
func (n *system) Pull(ctx context.Context, image string, space live.ImageSpace, progress func(string)) error {
	namespace, err := namespaceOf(space)
	if err != nil {
		return err
	}
	streams, err := n.streamsImages(ctx)
	if err != nil {
		return err
	}
	const op = "pull image"
	if !streams {
		_, err := call(ctx, n, op, repeatable, pullTimeout, func(ctx context.Context) (*machine.ImagePullResponse, error) {
			// The service that replaced this one came with Talos 1.13.
			//nolint:staticcheck // nothing else exists before Talos 1.13
			return n.api.MachineClient.ImagePull(ctx, &machine.ImagePullRequest{Namespace: namespace, Reference: image})
		})
		return pullError(n.address, image, err)
	}
	layers := pullProgress{layers: map[string]*machine.ImageServicePullLayerProgress{}}
	err = receive(ctx, n, op, repeatable, stallTimeout,
		func(ctx context.Context) (grpc.ServerStreamingClient[machine.ImageServicePullResponse], error) {
			return n.api.ImageClient.Pull(ctx, &machine.ImageServicePullRequest{Containerd: containerd(namespace), ImageRef: image})
		},
		func(m *machine.ImageServicePullResponse) error {
			if line := layers.line(m.GetPullProgress()); line != "" && progress != nil {
				progress(line)
			}
			return nil
		})
	return pullError(n.address, image, err)
}

// removeImage removes an image from a node of Talos 1.13 or later. Its files go with the last of its names, and a pull adds two
// that contain its digest. The given name goes last, so that a repetition finds the others.
//
// Source: manageAliases of Talos.
func (n *system) removeImage(ctx context.Context, image string, namespace common.ContainerdNamespace) error {
	digests := map[string]string{}
	err := receive(ctx, n, "list images", repeatable, readTimeout,
		func(ctx context.Context) (grpc.ServerStreamingClient[machine.ImageServiceListResponse], error) {
			return n.api.ImageClient.List(ctx, &machine.ImageServiceListRequest{Containerd: containerd(namespace)})
		},
		func(m *machine.ImageServiceListResponse) error {
			digests[m.GetName()] = m.GetDigest()
			return nil
		})
	if err != nil {
		return err
	}
	var names []string
	for name, digest := range digests {
		if name != image && digest == digests[image] {
			names = append(names, name)
		}
	}
	for _, name := range append(names, image) {
		_, err := call(ctx, n, "remove image", repeatable, writeTimeout, func(ctx context.Context) (*emptypb.Empty, error) {
			return n.api.ImageClient.Remove(ctx, &machine.ImageServiceRemoveRequest{Containerd: containerd(namespace), ImageRef: name})
		})
		if err != nil && !fault.Is(err, fault.NotFound) {
			return err
		}
	}
	return nil
}

// containerd names the runtime that Kubernetes uses as well; the other instance
// holds Talos' own early services only.
func containerd(namespace common.ContainerdNamespace) *common.ContainerdInstance {
	return &common.ContainerdInstance{Driver: common.ContainerDriver_CRI, Namespace: namespace}
}

// pullError sharpens the error of a pull: Talos passes most of what its
// container runtime says on without a code.
func pullError(address, image string, err error) error {
	return fault.Refine(err, func(f *fault.Error) {
		text := strings.ToLower(f.Message)
		has := func(parts ...string) bool { return containsAny(text, parts...) }
		switch {
		case f.Kind == fault.NotFound, has("invalid reference", "404 not found"):
			f.Kind, f.Message = fault.Invalid, "there is no image "+image
		case errors.Is(f, errSilent):
			// Talos 1.13 repeats a pull that fails for 20 minutes, and writes the cause only to its log.
			f.Remedy = remedy.KernelLog(withoutPort(address))
			f.Message += fmt.Sprintf("; check that it can reach the registry of %s and may pull from it: %s shows why a pull fails", image, f.Remedy)
		case f.Kind != fault.Internal:
		case has("401 unauthorized", "403 forbidden", "insufficient_scope", "access denied"):
			f.Kind = fault.Unauthorized
		case has("429 too many requests", "toomanyrequests"):
			f.Kind = fault.RateLimited
		default:
			f.Kind = fault.Unavailable
		}
	})
}

// pullProgress turns the progress of single layers into one line.
type pullProgress struct {
	layers map[string]*machine.ImageServicePullLayerProgress
	last   string
}

// line returns what to say, or nothing when it has been said.
func (p *pullProgress) line(m *machine.ImageServicePullProgress) string {
	if m.GetProgress() == nil {
		return ""
	}
	p.layers[m.GetLayerId()] = m.GetProgress()
	var ready int
	var have, total int64
	for _, l := range p.layers {
		switch l.GetStatus() {
		case machine.ImageServicePullLayerProgress_EXTRACT_COMPLETE, machine.ImageServicePullLayerProgress_ALREADY_EXISTS:
			ready++
		case machine.ImageServicePullLayerProgress_DOWNLOADING, machine.ImageServicePullLayerProgress_DOWNLOAD_COMPLETE,
			machine.ImageServicePullLayerProgress_EXTRACTING:
		}
		have, total = have+l.GetOffset(), total+l.GetTotal()
	}
	const mib = 1 << 20
	line := fmt.Sprintf("%d of %d layers ready, %d of %d MiB", ready, len(p.layers), have/mib, total/mib)
	if line == p.last {
		return ""
	}
	p.last = line
	return line
}
