package talos

import (
	"context"
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/siderolabs/talos/pkg/machinery/resources/config"
	"github.com/siderolabs/talos/pkg/machinery/resources/k8s"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/clients/talos/machineconfig"
	"github.com/ichor-project/ichor/internal/model/cluster/live"
)

// Boot reads which boot a node is in, since when, and which static pods it has to run. Errors: NotYet while it
// has not loaded its config or rendered these pods.
func (n *system) Boot(ctx context.Context) (live.NodeBoot, error) {
	const op = "read the current boot"
	var out live.NodeBoot
	res, err := call(ctx, n, op, repeatable, readTimeout, func(ctx context.Context) (*config.MachineConfig, error) {
		return getResource[*config.MachineConfig](ctx, n, config.ActiveID)
	})
	if err != nil {
		return out, err
	}
	if res == nil {
		return out, fault.New(fault.NotYet, op, "%s has not loaded its config", n.address)
	}
	if out.Since, err = n.bootTime(ctx); err != nil {
		return out, err
	}
	// The kernel's time of boot moves when the clock is set, and a time that was noted early in the boot does not.
	// Whichever way the clock was set, the earlier one precedes all containers.
	if loaded := res.Metadata().Created().Truncate(time.Second); loaded.Before(out.Since) {
		out.Since = loaded
	}
	if cfg := res.Provider(); machineconfig.ImagesOf(cfg).APIServer != "" {
		manager, scheduler := cfg.K8sControllerManagerConfig(), cfg.K8sSchedulerConfig()
		out.StaticPods, out.Elections = map[string]map[string]string{}, Elections(cfg)
		for name, runs := range map[string]bool{
			k8s.APIServerID: true, k8s.ControllerManagerID: manager != nil && manager.Enabled(), k8s.SchedulerID: scheduler != nil && scheduler.Enabled(),
		} {
			if !runs {
				continue
			}
			if out.StaticPods[name], err = n.staticPodVersions(ctx, name); err != nil {
				return out, err
			}
		}
	}
	out.ID, err = n.bootID(ctx)
	return out, err
}

func (n *system) bootTime(ctx context.Context) (time.Time, error) {
	const op = "read the time of boot"
	stat, err := n.read(ctx, op, "/proc/stat")
	if err != nil {
		return time.Time{}, err
	}
	for line := range strings.Lines(stat) {
		if value, ok := strings.CutPrefix(line, "btime "); ok {
			seconds, err := strconv.ParseInt(strings.TrimSpace(value), 10, 64)
			return time.Unix(seconds, 0), fault.Wrap(fault.Internal, op, err)
		}
	}
	return time.Time{}, fault.New(fault.Internal, op, "%s has none in /proc/stat", n.address)
}

// staticPodVersions returns Talos' annotations of a static pod. They change when the pod has to be restarted.
func (n *system) staticPodVersions(ctx context.Context, name string) (map[string]string, error) {
	op := "read the static pod " + name
	res, err := call(ctx, n, op, repeatable, readTimeout, func(ctx context.Context) (*k8s.StaticPod, error) {
		return getResource[*k8s.StaticPod](ctx, n, name)
	})
	if err != nil {
		return nil, err
	}
	if res == nil {
		return nil, fault.New(fault.NotYet, op, "%s has not rendered it yet", n.address)
	}
	metadata, _ := res.TypedSpec().Pod["metadata"].(map[string]any)
	annotations, _ := metadata["annotations"].(map[string]any)
	out := map[string]string{}
	for key, value := range annotations {
		if strings.HasPrefix(key, "talos.dev/") {
			out[key] = fmt.Sprint(value)
		}
	}
	return out, nil
}
