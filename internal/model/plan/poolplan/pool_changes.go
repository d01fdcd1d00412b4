package poolplan

import (
	"fmt"
	"reflect"
	"slices"
	"strings"

	"github.com/ichor-project/ichor/internal/base/remedy"
	"github.com/ichor-project/ichor/internal/model/catalog"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/plan"
)

// PoolRefusals returns why a cluster cannot change its pool: a machine that is not free would be lost, renamed or get another MAC address,
// and could then be neither found nor reset. That holds for the machines of this cluster, and for those of others that its pool had.
func PoolRefusals(of cluster.Ref, was, want cluster.Pool, claims []cluster.Claim) []plan.Refusal {
	had, has := namesByMAC(was), namesByMAC(want)
	out := AddressRefusals(of, was, want, claims)
	for _, c := range claims {
		mac, name := c.MAC, c.Name
		if c.Use.Cluster != of {
			all := append([]string{c.MAC}, c.MACs...) // another pool may list it by another interface
			i := slices.IndexFunc(all, func(mac string) bool { return had[mac] != "" })
			if i < 0 {
				continue
			}
			mac, name = all[i], had[all[i]]
		}
		if c.Free() || has[mac] == name || had[mac]+has[mac] == "" { // an earlier change has dropped the entry of a dead machine
			continue
		}
		does := "removes " + name
		if _, stays := want.Named(name); has[mac] != "" {
			does = fmt.Sprintf("renames %s to %s", name, has[mac])
		} else if stays {
			does = "changes the mac of " + name
		}
		until := fmt.Sprintf("until its group %s has given it back", c.Use.Group)
		if c.State == cluster.ClaimDirty {
			until = "until it is reset; if it is gone for good, first run: " + string(remedy.ForgetMachine(c.Name))
		}
		out = append(out, plan.Refusal{Field: cluster.PoolField, Kind: plan.RefusedUnsupported, Reason: fmt.Sprintf(
			"%s, which cluster %q has (%s); keep its entry with name: %s and mac: %s %s", does, c.Use.Cluster.Name, c.State, name, mac, until)})
	}
	return out
}

func namesByMAC(p cluster.Pool) map[string]string {
	out := map[string]string{}
	for _, m := range p.Spec.Machines {
		out[m.MAC] = m.Name
	}
	return out
}

// PoolChanges says for people which entries differ between two pools.
//
//workflowcheck:ignore The checker cannot see that reflection only reads the two values.
func PoolChanges(was, want cluster.Pool) string {
	var added, changed, removed, out []string
	for _, m := range want.Spec.Machines {
		if old, had := was.Named(m.Name); !had {
			added = append(added, m.Name)
		} else if !reflect.DeepEqual(old, m) {
			changed = append(changed, m.Name)
		}
	}
	for _, m := range was.Spec.Machines {
		if _, stays := want.Named(m.Name); !stays {
			removed = append(removed, m.Name)
		}
	}
	say := func(does string, names []string) {
		const most = 5
		if more := len(names) - most; more > 0 {
			names = append(names[:most], fmt.Sprintf("%d more", more))
		}
		if len(names) > 0 {
			out = append(out, does+" "+strings.Join(names, ", "))
		}
	}
	say("adds", added)
	say("changes", changed)
	say("removes", removed)
	if !reflect.DeepEqual(was.Spec.Network, want.Spec.Network) {
		out = append(out, "changes spec.network")
	}
	if was.Spec.TrustNetwork != want.Spec.TrustNetwork {
		out = append(out, fmt.Sprintf("sets trustNetwork to %t", want.Spec.TrustNetwork))
	}
	return strings.Join(out, "; ")
}

// WithResets sets FieldChange.Resets in the changes of a cluster.
func WithResets(changes []plan.FieldChange, on cluster.Cloud) []plan.FieldChange {
	for i, c := range changes {
		changes[i].Resets = c.Effect == plan.EffectReplace && catalog.Of(on).Resets
	}
	return changes
}
