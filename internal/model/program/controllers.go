package program

import (
	"net/netip"
	"strings"

	"github.com/ichor-project/ichor/internal/model/cluster/live"
)

// election finds times with which no leader can be elected.
//
// Source: NewLeaderElector in tools/leaderelection of k8s.io/client-go.
func (j *judge) election() {
	const lease, renew, retry = "leader-elect-lease-duration", "leader-elect-renew-deadline", "leader-elect-retry-period"
	switch {
	case j.amount("leader-elect", 1) == 0:
	case j.amount(lease, 15) <= j.amount(renew, 10):
		j.exits(aFlag, j.firstGiven(renew, lease), "with which the lease does not last longer than the deadline to renew it",
			"set "+lease+" (15s by default) above "+renew+" (10s)")
	case j.amount(renew, 10) <= 1.2*j.amount(retry, 2):
		j.exits(aFlag, j.firstGiven(retry, renew), "with which the deadline to renew the lease leaves no time for a retry",
			"set "+renew+" (10s by default) above 1.2 times "+retry+" (2s)")
	}
}

// controllers finds controllers that do not exist, and what the one that gives nodes their ranges refuses.
func (j *judge) controllers() {
	allocates := j.amount("allocate-node-cidrs", 0) == 1
	for _, element := range j.list("controllers") {
		name, off := strings.CutPrefix(element, "-")
		if name != "*" && j.exists(Controllers, "controller", name) && off && Controllers.in(j.Version)[name] == "node-ipam-controller" {
			allocates = false
		}
	}
	if allocates {
		j.nodeRanges()
	}
}

// nodeRanges finds what the controller manager checks only when it starts its controllers, as the leader.
//
// Source: setNodeCIDRMaskSizes in cmd/kube-controller-manager/app of Kubernetes.
func (j *judge) nodeRanges() {
	const mask = "node-cidr-mask-size"
	pods := families(strings.Split(j.value("cluster-cidr"), ","))
	if j.amount(mask, 0) != 0 {
		var own []string
		for _, family := range []string{"ipv4", "ipv6"} {
			if pods[family] > 0 {
				own = append(own, mask+"-"+family)
			}
		}
		instead := "use the flag " + strings.Join(own, " and the flag ") + " instead"
		for _, other := range []string{mask + "-ipv4", mask + "-ipv6"} {
			if j.amount(other, 0) != 0 {
				j.excludes(live.ExitsAsLeader, mask, other, instead)
			}
		}
		if len(own) > 1 {
			j.add(live.ExitsAsLeader, aFlag, mask, "which is refused if pods have ranges of IPv4 and IPv6", instead)
		}
	}
	services := families(j.list("service-cluster-ip-range"))
	for _, family := range []string{"ipv4", "ipv6"} {
		if flag := mask + "-" + family; j.gives(flag) && j.amount(flag, 0) != 0 && len(pods) == 1 && pods[family] == 0 {
			j.add(live.ExitsAsLeader, aFlag, flag, "although pods have no range of that family", remove)
		}
		if flag := "service-cluster-ip-range"; j.gives(flag) && services[family] > 1 {
			j.add(live.ExitsAsLeader, aFlag, flag, "to which Talos adds its own range of the same family", "remove it, and set spec.network.serviceCIDR")
		}
	}
}

// families counts ranges by "ipv4" and "ipv6".
func families(ranges []string) map[string]int {
	out := map[string]int{}
	for _, text := range ranges {
		switch p, err := netip.ParsePrefix(strings.TrimSpace(text)); {
		case err != nil:
		case p.Addr().Is4():
			out["ipv4"]++
		default:
			out["ipv6"]++
		}
	}
	return out
}
