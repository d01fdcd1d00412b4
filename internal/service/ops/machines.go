package ops

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/service/ops/report"
	"github.com/ichor-project/ichor/internal/service/ops/runs"
)

// ListedMachine is a row of `ichor machines list`.
type ListedMachine struct {
	Name    string             `json:"name"`
	MAC     string             `json:"mac"`
	Address string             `json:"address,omitempty"`
	State   cluster.ClaimState `json:"state"`
	Cluster string             `json:"cluster,omitempty"`
	Group   string             `json:"group,omitempty"`
	Since   time.Time          `json:"since,omitzero"`
	Note    string             `json:"note,omitempty"`
	// UID is that of Cluster.
	UID string `json:"-"`
}

// MachinesQuery asks for the machines that the store knows.
type MachinesQuery struct {
	// Pool adds those of its machines that were never used.
	Pool []cluster.PoolMachine `json:"pool,omitempty"`
}

func (*MachinesQuery) subject() Subject { return Subject{} }

// MachineList has machines by name.
type MachineList struct {
	Store    string          `json:"store"`
	Machines []ListedMachine `json:"machines"`
	report.Warned
}

func (a reader) Machines(ctx context.Context, r MachinesQuery) (MachineList, error) {
	st, err := runs.StoreOf(ctx, a.in)
	if err != nil {
		return MachineList{}, err
	}
	claims, err := st.Claims().All(ctx)
	var pool cluster.Pool
	pool.Spec.Machines = r.Pool
	return MachineList{Store: st.Location(), Machines: listMachines(claims, pool)}, err
}

// hasMAC reports whether a claim is that of the machine with an interface.
func hasMAC(c cluster.Claim, mac string) bool { return c.MAC == mac || slices.Contains(c.MACs, mac) }

// listMachines returns the claims, and the entries without one, by name.
func listMachines(claims []cluster.Claim, pool cluster.Pool) []ListedMachine {
	rows, unclaimed := []ListedMachine{}, slices.Clone(pool.Spec.Machines)
	for _, c := range claims {
		row := ListedMachine{
			Name: c.Name, MAC: c.MAC, Address: c.Use.Address, State: cmp.Or(c.State, cluster.ClaimFree),
			Cluster: c.Use.Cluster.Name, UID: c.Use.Cluster.UID, Group: c.Use.Group, Since: c.Since, Note: c.Note,
		}
		if row.Note == "" && !c.Use.Consent.IsZero() {
			row.Note = c.Use.Consent.String()
		}
		same := func(e cluster.PoolMachine) bool { return hasMAC(c, e.Identity().MAC) }
		if i := slices.IndexFunc(pool.Spec.Machines, same); i >= 0 && c.Free() {
			row.Name, row.Address = pool.Spec.Machines[i].Name, pool.Spec.Machines[i].Address
		}
		rows, unclaimed = append(rows, row), slices.DeleteFunc(unclaimed, same)
	}
	for _, e := range unclaimed {
		rows = append(rows, ListedMachine{Name: e.Name, MAC: e.Identity().MAC, Address: e.Address, State: cluster.ClaimFree})
	}
	slices.SortStableFunc(rows, func(a, b ListedMachine) int { return cmp.Compare(a.Name, b.Name) })
	return rows
}
