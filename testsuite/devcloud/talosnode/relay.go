package talosnode

import (
	"context"
	"net"

	"github.com/ichor-project/ichor/testsuite/devcloud/tcpproxy"
)

// forwardAPI forwards the node's port 6443, with its ingress rules, to the API server.
func (svc *kubernetesService) forwardAPI() {
	if !svc.s.status.services.once("kube-apiserver") {
		return
	}

	g, err := svc.s.listen(PortKubernetes)
	if err != nil {
		svc.s.node.console.onChange("kube-apiserver", "port %d: %v", PortKubernetes, err)

		return
	}

	svc.relayAll(g)
}

// relayAll forwards the connections of a listener until it is closed.
func (svc *kubernetesService) relayAll(g *listener) {
	svc.s.background(func() {
		for {
			conn, err := g.Accept()
			if err != nil {
				return
			}

			svc.s.background(func() { svc.relay(conn) })
		}
	})
}

// relay copies both ways until either side ends or the machine does.
func (svc *kubernetesService) relay(in net.Conn) {
	defer closeQuietly(in)

	if !svc.apiServerUp() {
		return
	}

	svc.s.mu.Lock()
	control := svc.state.control
	svc.s.mu.Unlock()

	var d net.Dialer

	out, err := d.DialContext(svc.s.ctx, "tcp", control.Backend().String())
	if err != nil {
		return
	}
	defer closeQuietly(out)

	stop := context.AfterFunc(svc.s.ctx, func() {
		closeQuietly(in)
		closeQuietly(out)
	})
	defer stop()

	tcpproxy.Join(in, out)
}
