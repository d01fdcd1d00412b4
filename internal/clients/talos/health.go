package talos

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/siderolabs/talos/pkg/machinery/api/machine"
	"github.com/siderolabs/talos/pkg/machinery/resources/block"
	"github.com/siderolabs/talos/pkg/machinery/resources/config"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/clients/talos/machineconfig"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/cluster/live"
	"github.com/ichor-project/ichor/internal/secrets"
)

// Health reads the stage, the image, the services, the volumes and the links of a node. Errors as of Machines.Probe; NotYet early in a boot.
func (Machines) Health(ctx context.Context, bundle secrets.Value, address string) (live.NodeHealth, error) {
	return askNode(ctx, bundle, address, func(n *Node) (out live.NodeHealth, err error) {
		status, err := n.MachineStatus(ctx)
		if err != nil {
			return out, err
		}
		out.Stage = status.Stage
		// Callers allow a few seconds, and each call costs a round trip.
		var beside sync.WaitGroup
		var ofImage, ofLinks error
		beside.Go(func() { out.System, ofImage = runningSystem(ctx, n.system) })
		beside.Go(func() { out.Links, ofLinks = namedLinks(ctx, n.system) })
		err = servicesAndVolumes(ctx, n.system, &out)
		beside.Wait()
		if err = cmp.Or(err, ofImage, ofLinks); err != nil {
			return out, err
		}
		out.BootID, err = n.bootID(ctx)
		return out, err
	})
}

func servicesAndVolumes(ctx context.Context, n *system, out *live.NodeHealth) (err error) {
	if out.Uptime, err = uptime(ctx, n); err != nil {
		return err
	}
	booted, err := n.bootTime(ctx)
	if err != nil {
		return err
	}
	if out.Down, err = downServices(ctx, n, booted.Add(out.Uptime)); err != nil {
		return err
	}
	return volumeStates(ctx, n, booted.Add(out.Uptime), out)
}

func runningSystem(ctx context.Context, n *system) (out cluster.System, err error) {
	tag, err := n.tag(ctx)
	if err != nil {
		return out, err
	}
	r := factsReader{node: n}
	err = r.readExtensions(ctx)
	out.Version, out.Build = cluster.SplitBuild(machineText(tag))
	out.Schematic = machineText(r.facts.Schematic)
	return out, err
}

// namedLinks lists the links, among them those of all pods, only if the config names one.
func namedLinks(ctx context.Context, n *system) ([]live.NamedLink, error) {
	active, err := call(ctx, n, "read machine config", repeatable, readTimeout, func(ctx context.Context) (*config.MachineConfig, error) {
		return getResource[*config.MachineConfig](ctx, n, config.ActiveID)
	})
	if err != nil || active == nil || len(machineconfig.NamedLinks(active.Provider(), nil)) == 0 {
		return nil, err
	}
	r := hardwareReader{node: n}
	err = r.readLinks(ctx)
	return machineconfig.NamedLinks(active.Provider(), r.out.Links), err
}

func uptime(ctx context.Context, n *system) (time.Duration, error) {
	const op = "read the uptime"
	text, err := n.read(ctx, op, "/proc/uptime")
	if err != nil {
		return 0, err
	}
	var seconds float64
	_, err = fmt.Sscan(text, &seconds)
	return time.Duration(seconds * float64(time.Second)), fault.Wrap(fault.Internal, op, err)
}

// downServices takes the time of the node.
func downServices(ctx context.Context, n *system, now time.Time) (out []live.DownService, err error) {
	resp, err := call(ctx, n, "list services", repeatable, readTimeout, func(ctx context.Context) (*machine.ServiceListResponse, error) {
		return n.api.ServiceList(ctx)
	})
	for _, m := range resp.GetMessages() {
		for _, s := range m.GetServices() {
			if down, is := downService(s, now); is {
				out = append(out, down)
			}
		}
	}
	slices.SortFunc(out, func(a, b live.DownService) int { return strings.Compare(a.ID, b.ID) })
	return out, err
}

// downService reports whether a service is down. One that is not started, or has finished, is not. One that crashes waits five seconds
// between its runs, and a change of its health is an event, too (the packages system and restart of machined).
func downService(s *machine.ServiceInfo, now time.Time) (live.DownService, bool) {
	const running, steady = "Running", time.Minute
	events := s.GetEvents().GetEvents()
	at := func(i int) time.Time { return events[i].GetTs().AsTime() }
	first, why, crashes := len(events)-1, "", 0
	for ; first > 0 && (events[first-1].GetState() != running || at(first).Sub(at(first-1)) < steady); first-- {
		if events[first-1].GetState() == running && events[first].GetState() == "Waiting" {
			why, crashes = cmp.Or(why, events[first].GetMsg()), crashes+1
		}
	}
	switch unhealthy := !s.GetHealth().GetUnknown() && !s.GetHealth().GetHealthy(); {
	case len(events) == 0:
		return live.DownService{}, false
	case s.GetState() == running && unhealthy, slices.Contains([]string{"Waiting", "Preparing", "Failed"}, s.GetState()):
		why = events[len(events)-1].GetMsg()
	case s.GetState() != running || crashes < 2 || now.Sub(at(len(events)-1)) >= steady: // else it is between two crashes
		return live.DownService{}, false
	}
	return live.DownService{ID: machineText(s.GetId()), Why: oneLine(why), For: now.Sub(at(first))}, true
}

func volumeStates(ctx context.Context, n *system, now time.Time, out *live.NodeHealth) error {
	const op = "read the volumes"
	states, err := listResources[*block.VolumeStatus](ctx, n, op)
	if states = slices.DeleteFunc(states, func(s *block.VolumeStatus) bool { return !isOwnVolume(s.Metadata().ID()) }); err != nil || len(states) == 0 {
		return err
	}
	found, err := listResources[*block.DiscoveredVolume](ctx, n, op)
	out.Failed = append(failedVolumes(states, found), stuckVolumes(states, now, out.Uptime)...)
	for _, s := range states {
		switch id := machineText(s.Metadata().ID()); {
		case slices.ContainsFunc(out.Failed, func(v live.FailedVolume) bool { return v.ID == id }):
		case s.TypedSpec().Phase == block.VolumePhaseReady:
			out.Open = append(out.Open, id)
		default:
			out.Pending = append(out.Pending, id)
		}
	}
	return err
}
