package talosnode

import "net/netip"

// reconcileVIP serves the Kubernetes API at the shared address of a config, on the control plane that is elected. Only one socket can
// have that address, so the first node that listens wins. Like an election in etcd, that needs a healthy member, and no API server.
//
// Source: operator/vip.go in machined's controllers/network.
func (svc *kubernetesService) reconcileVIP(config *nodeConfig, healthy bool) {
	var vip netip.Addr

	for _, shared := range config.provider.NetworkVirtualIPConfigs() {
		if healthy && shared.VIP().IsLoopback() {
			vip = shared.VIP()
		}
	}

	switch {
	case !vip.IsValid() && svc.vip != nil:
		closeQuietly(svc.vip)
		svc.vip = nil
		svc.s.logf("[vip] removed the shared address")
	case vip.IsValid() && svc.vip == nil:
		g, err := svc.s.listenAt(vip, PortKubernetes)
		if err != nil {
			return // another node has it
		}

		svc.vip = g
		svc.s.logf("[vip] enabled the shared address %v", vip)
		svc.relayAll(g)
	}
}
