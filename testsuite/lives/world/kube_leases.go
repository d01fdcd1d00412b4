package world

import (
	"context"
	"slices"
	"time"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/model/cluster/live"
)

// apiServerRenewal is how often an API server renews its own Lease (IdentityLeaseRenewIntervalPeriod).
const apiServerRenewal = 10 * time.Second

// RefuseWrites lets the API server of a node stay ready and commit no write, or ends that.
func (w *World) RefuseWrites(name string, on bool) {
	w.change(func() {
		for _, m := range w.planes {
			if m.Name == name {
				m.readOnly = on
			}
		}
	})
}

func (k kubeAPI) CommitWrite(ctx context.Context) error {
	return k.line().read(ctx, func() error { // it leaves nothing
		m, err := k.server()
		if err == nil && m.readOnly {
			err = fault.New(fault.Unavailable, "create a Lease", "etcdserver: request timed out")
		}
		if err == nil {
			err = m.rejectsWrites()
		}
		return err
	})
}

// LeaseWebhookDown fails WatchWrite, and spares the Leases of Kubernetes' own components.
const LeaseWebhookDown Fault = "a webhook for Leases does not answer"

func (k kubeAPI) WatchWrite(ctx context.Context) error {
	if err := k.CommitWrite(ctx); err != nil {
		return err
	}
	return k.line().read(ctx, func() error {
		m, err := k.server()
		if err == nil && k.w.faults[LeaseWebhookDown] {
			err = fault.New(fault.Unavailable, "renew a Lease", "failed calling webhook")
		}
		if err == nil && m.storage.behind {
			err = fault.New(fault.NotYet, "renew a Lease", "watches have not seen it")
		}
		return err
	})
}

func (k kubeAPI) Lease(ctx context.Context, name live.LeaseName) (out live.Lease, err error) {
	err = k.read(ctx, func(*kubeState) error {
		if out = k.w.election(k.of, name).Lease(time.Now()); out.Holder == "" {
			return fault.New(fault.NotFound, "read Lease "+name.String(), "there is none")
		}
		return nil
	})
	return out, err
}

func (k kubeAPI) APIServerLease(ctx context.Context, node string) (out live.Lease, err error) {
	err = k.read(ctx, func(*kubeState) error {
		out = live.Lease{Holder: "apiserver_" + node, Duration: time.Hour}
		if slices.ContainsFunc(k.w.apiServers(k.of), func(m *machine) bool { return m.Name == node && !m.readOnly }) {
			out.Renewed = time.Now().Truncate(apiServerRenewal)
		}
		return nil
	})
	return out, err
}

func (k kubeAPI) RevokeLease(ctx context.Context, name live.LeaseName, holder string) error {
	return k.write(ctx, func(*kubeState) error {
		e := k.w.election(k.of, name)
		if l := e.Lease(time.Now()); l.Holder == holder {
			k.note(ctx, SteppedDown, l.Host())
			e.Overwrite(time.Now(), live.RevokedHolder)
		}
		return nil
	})
}
