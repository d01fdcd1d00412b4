package cloud

import (
	"context"
	"net/netip"
	"slices"

	"github.com/ichor-project/ichor/internal/base/remedy"
	"github.com/ichor-project/ichor/internal/model/cluster/validate"
)

// PrivatePath is implemented by clouds whose public load balancers do not admit the public addresses of nodes.
type PrivatePath interface {
	// PrivateAddresses returns the sorted addresses that the load balancer among some resources has in the cluster's network. There are none
	// if nodes need none: it is private, or it has no filter. Errors: NotYet until it has one in each of its zones.
	PrivateAddresses(ctx context.Context, have []Resource) ([]string, error)
}

// OpenRanges returns a deviation for each range that opens an endpoint to the internet, unless one of the wanted ranges contains it.
// Ichor removes no range that it has not added.
func OpenRanges(admitted, wanted []string) (out []Deviation) {
	for _, text := range slices.Compact(slices.Sorted(slices.Values(admitted))) {
		p, err := netip.ParsePrefix(text)
		if err == nil && validate.OpenToInternet(p) && !slices.ContainsFunc(wanted, func(w string) bool {
			outer, err := netip.ParsePrefix(w)
			return err == nil && outer.Bits() <= p.Bits() && outer.Contains(p.Addr())
		}) {
			out = append(out, Deviation{Text: "opens the Kubernetes API to " + text, ByHand: remedy.RemoveOpenRange()})
		}
	}
	return out
}
