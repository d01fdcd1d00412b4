package world

import (
	"context"
	"slices"

	"github.com/ichor-project/ichor/activities"
	"github.com/ichor-project/ichor/activities/rotate"
	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/cluster/live"
	"github.com/ichor-project/ichor/internal/model/plan"
	"github.com/ichor-project/ichor/internal/model/plan/upgradeplan"
	"github.com/ichor-project/ichor/internal/secrets"
)

// Kube opens the Kubernetes APIs of all clusters.
type Kube interface {
	activities.Kubernetes
	rotate.RotationObjects
}

// Kube returns it.
func (w *World) Kube() Kube { return kubeClients{w} }

type kubeClients struct{ w *World }

func (k kubeClients) Open(_ context.Context, rec cluster.Record, bundle secrets.Value, node string) (activities.KubeAPI, error) {
	k.w.rename(rec)
	client, err := k.w.configs.client(bundle)
	return kubeAPI{w: k.w, of: rec.Ref, client: client, address: node}, err
}

func (k kubeClients) OpenRotation(_ context.Context, rec cluster.Record, bundle secrets.Value, node string) (rotate.RotationAPI, error) {
	client, err := k.w.configs.client(bundle)
	return kubeAPI{w: k.w, of: rec.Ref, client: client, address: node}, err
}

// OpenKubeconfig takes any kubeconfig for that of the oldest cluster.
func (k kubeClients) OpenKubeconfig(context.Context, secrets.Value) (activities.KubeAPI, error) {
	k.w.mu.Lock()
	defer k.w.mu.Unlock()
	if len(k.w.planes) == 0 {
		return nil, fault.New(fault.Invalid, "read kubeconfig", "only clusters that Ichor has created are simulated")
	}
	return kubeAPI{w: k.w, of: k.w.planes[0].cluster(), client: k.w.planes[0].active.trust}, nil
}

// kubeAPI is a client of the endpoint of a cluster, or of the control plane with an address.
type kubeAPI struct {
	w       *World
	of      cluster.Ref
	client  trust
	address string
	// about is the Node object of the present call.
	about string
}

func (k kubeAPI) line() line { return k.w.to(ToKube, k.about) }

// server returns the control plane that answers.
func (k kubeAPI) server() (*machine, error) {
	const op = "call the Kubernetes API"
	servers := slices.DeleteFunc(k.w.behindEndpoint(k.of), func(m *machine) bool { return !k.w.endpointLetsWorkerIn(m) })
	if k.address != "" {
		servers = slices.DeleteFunc(k.w.apiServers(k.of), func(m *machine) bool {
			return !k.w.reaches(m, k.address) || !k.w.letsWorkerIn(m, kubePort) || k.w.faults[OnlyEndpoint]
		})
	}
	if len(servers) == 0 {
		return nil, fault.New(fault.Unavailable, op, "connection refused")
	}
	if !servers[0].services.kubeCAs.admit(k.client.kubeCAs) {
		return nil, fault.New(fault.Unauthorized, op, "it has another certificate authority")
	}
	return servers[0], nil
}

func (k kubeAPI) on(f func(*kubeState) error) func() error {
	return func() error {
		m, err := k.server()
		if err != nil {
			return err
		}
		return f(m.etcd.state)
	}
}

func (k kubeAPI) read(ctx context.Context, f func(*kubeState) error) error {
	return k.line().read(ctx, k.on(f))
}

// write reports a lost answer as Unavailable, since every call of the client may be repeated.
func (k kubeAPI) write(ctx context.Context, f func(*kubeState) error) error {
	err := k.line().write(ctx, func() error {
		m, err := k.server()
		if err == nil {
			err = m.rejectsWrites()
		}
		if err != nil {
			return err
		}
		return f(m.etcd.state)
	})
	if fault.Is(err, fault.Ambiguous) {
		return fault.Wrap(fault.Unavailable, "call the Kubernetes API", err)
	}
	return err
}

func (k kubeAPI) Ready(ctx context.Context) error {
	return k.read(ctx, func(*kubeState) error { return nil })
}

func (k kubeAPI) Gate(ctx context.Context, g upgradeplan.Gate) error {
	return k.read(ctx, func(*kubeState) error {
		if k.w.faults[GatesFail] {
			return fault.New(fault.NotYet, "evaluate gate "+g.Name, "it does not hold")
		}
		return nil
	})
}

// StuckBudgets does not find the one of BudgetBlocks: it blocks as if it waited for a pod, which no check can foresee.
func (k kubeAPI) StuckBudgets(ctx context.Context) (out []plan.StuckBudget, err error) {
	err = k.read(ctx, func(s *kubeState) error {
		b := plan.StuckBudget{Refusal: plan.Refusal{Field: "default/web", Reason: string(BudgetIsStuck)}}
		for name, n := range s.nodes {
			if n.pod {
				b.Nodes = append(b.Nodes, name)
			}
		}
		if slices.Sort(b.Nodes); k.w.faults[BudgetIsStuck] {
			out = append(out, b)
		}
		return nil
	})
	return out, err
}

func (k kubeAPI) RemovedAPIs(ctx context.Context, _, _ string) ([]plan.Refusal, error) {
	return nil, k.Ready(ctx)
}

func (k kubeAPI) RolledOut(ctx context.Context, _ live.WorkloadRef) error { return k.Ready(ctx) }
func (k kubeAPI) TouchAPIEndpoints(ctx context.Context) error             { return k.Ready(ctx) }
func (k kubeAPI) AutoscalerVersion(ctx context.Context) (string, error)   { return "", k.Ready(ctx) }
