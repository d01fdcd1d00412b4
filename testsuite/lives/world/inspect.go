package world

import (
	"context"
	"io"
	"slices"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/cluster/live"
	"github.com/ichor-project/ichor/internal/model/plan/upgradeplan"
	"github.com/ichor-project/ichor/internal/secrets"
	"github.com/ichor-project/ichor/internal/service/inspect"
)

// Logs writes the log of a service of a node. It gets the cluster's bundle, so that it can leak that.
type Logs func(node, service string, bundle secrets.Value, to io.Writer) error

// Inspect returns the clients with which people look at nodes. A node has only the service kubelet, and it ignores the number of lines.
func (w *World) Inspect(logs Logs) inspect.Clients { return inspection{machineAPI{w}, logs} }

type inspection struct {
	talos machineAPI
	logs  Logs
}

func (i inspection) Report(ctx context.Context, bundle secrets.Value, address string) (live.MachineReport, error) {
	f, err := i.talos.Facts(ctx, bundle, address)
	if err != nil {
		return live.MachineReport{}, err
	}
	return readNode(ctx, i.talos, bundle, address, func(m *machine) live.MachineReport {
		kubelet := live.TalosService{ID: "kubelet", State: "Running", Checked: true, Healthy: !m.exits(upgradeplan.ComponentKubelet)}
		return live.MachineReport{Version: f.Version, Stage: f.Stage, Ready: f.Ready, Unmet: f.Unmet, Services: []live.TalosService{kubelet}}
	})
}

func (i inspection) Log(ctx context.Context, bundle secrets.Value, address, service string, _ int, to io.Writer) error {
	name, err := readNode(ctx, i.talos, bundle, address, func(m *machine) string { return m.Name })
	if err != nil || i.logs == nil {
		return err
	}
	return i.logs(name, service, bundle, to)
}

func (i inspection) Object(ctx context.Context, rec cluster.Record, bundle secrets.Value, node string) (live.NodeReport, error) {
	all, err := i.Versions(ctx, rec, bundle)
	if at := slices.IndexFunc(all, func(n live.NodeReport) bool { return n.Name == node }); at >= 0 {
		return all[at], nil
	}
	if err == nil {
		err = fault.New(fault.NotFound, "read node "+node, "it does not exist")
	}
	return live.NodeReport{}, err
}

func (i inspection) Versions(ctx context.Context, rec cluster.Record, bundle secrets.Value) (out []live.NodeReport, err error) {
	w := i.talos.w
	client, err := w.configs.client(bundle)
	if err != nil {
		return nil, err
	}
	err = kubeAPI{w: w, of: rec.Ref, client: client}.read(ctx, func(s *kubeState) error {
		for _, m := range w.machines {
			if n := s.nodes[m.Name]; n != nil && m.cluster() == rec.Ref {
				ready := live.NodeCondition{Type: "Ready", Status: map[bool]string{true: "True", false: "False"}[n.Ready], Message: n.Reason}
				out = append(out, live.NodeReport{
					Name: n.Name, Talos: m.system.version, Kubelet: n.Version, Cordoned: n.Cordoned, Conditions: []live.NodeCondition{ready},
				})
			}
		}
		return nil
	})
	return out, err
}
