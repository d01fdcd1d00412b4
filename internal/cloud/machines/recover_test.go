package machines

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/ichor-project/ichor/internal/cloud"
	"github.com/ichor-project/ichor/internal/model/cluster"
)

// recovered returns a pool whose first machine is a node. The store has only a claim from a backup, in which its config was sent at some time or never.
func recovered(t *testing.T, state cluster.ClaimState, sent time.Time) (*rack, *Provider, cloud.MachineRef) {
	t.Helper()
	r := newRack(t).(*rack)
	p, m := New(r, r).Open(cluster.Source{}), r.pool.Spec.Machines[0]
	*r.hosts[m.Address] = host{mac: m.MAC, installed: true, configured: true, boots: 1}
	ref := cloud.MachineRef{Owner: cloud.Owner{Cluster: cluster.Ref{Name: "demo", UID: "uid"}}, ID: "abcde"}
	copied := cluster.Claim{
		Identity: m.Identity(), Name: m.Name, State: state,
		Use: cluster.MachineUse{Cluster: ref.Owner.Cluster, MachineID: ref.ID, Address: m.Address, Sent: sent},
	}
	if err := p.Recover(t.Context(), ref.Owner, []cluster.Claim{copied}); err != nil {
		t.Fatal(err)
	}
	return r, p, ref
}

func TestABackupResetsNoMachine(t *testing.T) {
	for _, state := range []cluster.ClaimState{cluster.ClaimReleasing, cluster.ClaimDirty} {
		synctest.Test(t, func(t *testing.T) {
			r, p, ref := recovered(t, state, time.Now().Add(-time.Hour))
			gone, err := p.DeleteMachine(t.Context(), ref)
			if err != nil || !gone {
				t.Fatalf("%s: a group still has it: %v", state, err)
			}
			out, err := p.Reconcile(t.Context(), ref.Owner, nil, func(context.Context, cloud.Machine) string { return "" })
			if err != nil || len(out.NotReset) != 1 || !r.hosts["10.0.0.11"].configured {
				t.Fatalf("%s: %+v, %v", state, out, err)
			}
			if out, err = p.Reconcile(t.Context(), ref.Owner, nil, nil); err != nil || len(out.Reset) != 1 {
				t.Errorf("%s: the deletion of its cluster gives %+v, %v", state, out, err)
			}
		})
	}
}

func TestANodeWithAnEarlyClaimIsReset(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r, p, ref := recovered(t, cluster.ClaimTaken, time.Time{})
		if waits, err := p.InstallMachine(t.Context(), cloud.InstallRequest{Ref: ref, Target: r.Target()}); waits != "" || err != nil {
			t.Fatal(waits, err)
		}
		if gone, err := p.DeleteMachine(t.Context(), ref); gone || err != nil || r.hosts["10.0.0.11"].configured {
			t.Errorf("it is not being reset: %t, %v", gone, err)
		}
	})
}
