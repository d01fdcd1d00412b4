//go:build systems

package presets

import (
	"cmp"
	"net/netip"
	"slices"
	"strings"
	"testing"

	"github.com/siderolabs/talos/pkg/machinery/config/config"
	"github.com/siderolabs/talos/pkg/machinery/nethelpers"
	corev1 "k8s.io/api/core/v1"
	storagev1 "k8s.io/api/storage/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/util/intstr"

	"github.com/ichor-project/ichor/internal/clients/kube"
	"github.com/ichor-project/ichor/internal/clients/talos/machineconfig"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/cluster/live"
	"github.com/ichor-project/ichor/internal/model/preset"
	"github.com/ichor-project/ichor/internal/model/program"
	"github.com/ichor-project/ichor/testsuite/e2e"
	"github.com/ichor-project/ichor/testsuite/fixture/kubetest"
)

// TestPresetsFit gives each shape all presets of its provider. Their pods must be scheduled, their ports open, and each node must drain.
// No container runs, so it does not see the pods and budgets that operators create, such as those of Prometheus and of Longhorn's volumes.
func TestPresetsFit(t *testing.T) {
	for _, s := range shapes { // one after the other, since each has a control plane
		t.Run(s.provider+"-"+s.name, func(t *testing.T) {
			p := start(t, s.render(t))
			pods := p.settle(t)
			p.wantAgentsEverywhere(t, pods)
			p.wantOpenPorts(t, pods)
			p.wantControlPlaneScraped(t)
			p.wantAddresses(t)
			p.wantDefaultClass(t)
			for _, n := range p.nodes {
				p.drain(t, n.name)
			}
			t.Logf("%d addons, %d pods, %d nodes drained", len(p.spec.Addons), len(pods), len(p.nodes))
		})
	}
}

// wantAgentsEverywhere requires a pod of each DaemonSet on each node with workloads. Only Traefik, which serves no node, may avoid taints.
func (p plane) wantAgentsEverywhere(t *testing.T, pods []corev1.Pod) {
	for _, d := range p.daemonSets(t) {
		for _, n := range p.nodes {
			isThere := func(pod corev1.Pod) bool { return pod.Spec.NodeName == n.name && metav1.IsControlledBy(&pod, &d) }
			if n.runsWorkloads() && (d.Name != "traefik" || len(n.taints) == 0) && !slices.ContainsFunc(pods, isThere) {
				t.Errorf("DaemonSet %s has no pod on node %s", d.Name, n.name)
			}
		}
	}
}

// undeclared are ports of the host that a container uses without naming them in its pod. Sources: the system requirements of Cilium, and
// the kubelet's port.
var undeclared = map[string][]corev1.ContainerPort{
	"cilium-agent":   {{ContainerPort: 4240}, {ContainerPort: 8472, Protocol: corev1.ProtocolUDP}},
	"metrics-server": {{ContainerPort: 10250}},
}

// wantOpenPorts requires that nodes and pods reach each port of the host that is not only for a probe. A host port outside the host's
// network is meant for everybody.
func (p plane) wantOpenPorts(t *testing.T, pods []corev1.Pod) {
	for _, pod := range pods {
		n := p.nodes[slices.IndexFunc(p.nodes, func(n *node) bool { return n.name == pod.Spec.NodeName })]
		for _, c := range slices.Concat(pod.Spec.InitContainers, pod.Spec.Containers) {
			for _, port := range c.Ports {
				if pod.Spec.HostNetwork && !isProbed(c, port) {
					p.wantOpen(t, n, pod.Name+" ("+port.Name+")", port)
				} else if port.HostPort != 0 && !pod.Spec.HostNetwork && !n.admits(netip.MustParseAddr("203.0.113.9"), port.HostPort, port.Protocol) {
					t.Errorf("%s: host port %d of node %s is closed to outside clients", pod.Name, port.HostPort, n.name)
				}
			}
			for _, port := range undeclared[c.Name] {
				p.wantOpen(t, n, pod.Name, port)
			}
		}
	}
}

// isProbed reports whether a port is for the kubelet's probes. Some programs answer these at their port for metrics.
func isProbed(c corev1.Container, port corev1.ContainerPort) bool {
	return !strings.Contains(port.Name, "metrics") && slices.ContainsFunc([]*corev1.Probe{c.LivenessProbe, c.ReadinessProbe}, func(p *corev1.Probe) bool {
		return p != nil && p.HTTPGet != nil && (p.HTTPGet.Port == intstr.FromString(port.Name) || p.HTTPGet.Port == intstr.FromInt32(port.ContainerPort))
	})
}

// wantOpen requires that another node reaches a port of a node, and by TCP also a pod.
func (r *rendering) wantOpen(t *testing.T, n *node, what string, port corev1.ContainerPort) {
	protocol, clients := cmp.Or(port.Protocol, corev1.ProtocolTCP), []netip.Addr{n.address.Next()}
	if protocol == corev1.ProtocolTCP {
		clients = append(clients, netip.MustParsePrefix(r.spec.Network.PodCIDR).Addr().Next())
	}
	if i := slices.IndexFunc(clients, func(a netip.Addr) bool { return !n.admits(a, port.ContainerPort, protocol) }); i >= 0 {
		t.Errorf("%s: port %d/%s of node %s is closed to %s", what, port.ContainerPort, protocol, n.name, clients[i])
	}
}

// admits reads the firewall in the node's machine config, which blocks what no rule names.
func (n *node) admits(from netip.Addr, port int32, protocol corev1.Protocol) bool {
	hasPort := func(r [2]uint16) bool { return int32(r[0]) <= port && port <= int32(r[1]) }
	hasClient := func(p netip.Prefix) bool { return p.Contains(from) }
	firewall := n.config.NetworkRules()
	return firewall.DefaultAction() == nethelpers.DefaultActionBlock && slices.ContainsFunc(firewall.Rules(), func(r config.NetworkRule) bool {
		return strings.EqualFold(r.Protocol().String(), string(protocol)) && slices.ContainsFunc(r.PortRanges(), hasPort) &&
			slices.ContainsFunc(r.Subnets(), hasClient) && !slices.ContainsFunc(r.ExceptSubnets(), hasClient)
	})
}

// wantControlPlaneScraped requires that Prometheus' Services for these programs select static pods of Talos, and that the programs listen
// at an open port. Talos runs etcd without a pod.
func (r *rendering) wantControlPlaneScraped(t *testing.T) {
	if !r.has("kube-prometheus-stack") {
		return
	}
	n, services := r.nodes[0], ofKind[corev1.Service](t, r, "Service")
	starts := machineconfig.Starts(n.config, live.RunsWith{Talos: e2e.NewTalos, Kubernetes: e2e.NewKubernetes})
	for _, target := range []struct{ program, pod, flag, value string }{
		{program.Etcd, program.APIServer, "listen-metrics-urls", "http://0.0.0.0:2381"},
		{program.ControllerManager, program.ControllerManager, "bind-address", "0.0.0.0"},
		{program.Scheduler, program.Scheduler, "bind-address", "0.0.0.0"},
	} {
		i := slices.IndexFunc(services, func(s corev1.Service) bool { return strings.HasSuffix(s.Name, "-"+target.program) })
		if i < 0 || !labels.Equals(services[i].Spec.Selector, labels.Set{"component": target.pod}) {
			t.Errorf("no Service leads to %s", target.program)
			continue
		}
		r.wantOpen(t, n, target.program, corev1.ContainerPort{ContainerPort: services[i].Spec.Ports[0].TargetPort.IntVal})
		listens := func(s program.Start) bool {
			return s.Program == target.program && slices.Contains(s.Flags[target.flag], target.value)
		}
		if !slices.ContainsFunc(starts, listens) {
			t.Errorf("%s lacks the flag %s=%s", target.program, target.flag, target.value)
		}
	}
}

// wantAddresses requires MetalLB for each load balancer on own machines, and a node from which it announces addresses.
func (r *rendering) wantAddresses(t *testing.T) {
	announces := r.has("metallb") && slices.ContainsFunc(r.nodes, func(n *node) bool {
		_, excluded := n.labels[corev1.LabelNodeExcludeBalancers]
		return !excluded
	})
	for _, s := range ofKind[corev1.Service](t, r, "Service") {
		if s.Spec.Type == corev1.ServiceTypeLoadBalancer && r.spec.Cloud.HasPool() && !announces {
			t.Errorf("Service %s gets no address", s.Name)
		}
	}
}

// wantDefaultClass requires one default storage class, which waits for the pod's node unless its volumes reach all nodes, as Longhorn's do,
// and all in the one zone of a cluster on cloudscale.ch.
func (r *rendering) wantDefaultClass(t *testing.T) {
	if !slices.ContainsFunc(r.spec.Addons, func(a cluster.Addon) bool { return preset.All()[a.Name].StorageClass != "" }) {
		return
	}
	classes := ofKind[storagev1.StorageClass](t, r, "StorageClass")
	for _, m := range ofKind[corev1.ConfigMap](t, r, "ConfigMap") {
		if m.Name == "longhorn-storageclass" { // Longhorn creates its class from this
			own := &rendering{objects: kubetest.Must(kube.Decode(m.Name, []byte(m.Data["storageclass.yaml"])))(t)}
			classes = append(classes, ofKind[storagev1.StorageClass](t, own, "StorageClass")...)
		}
	}
	var defaults []string
	for _, c := range classes {
		if c.Annotations["storageclass.kubernetes.io/is-default-class"] != "true" {
			continue
		}
		defaults = append(defaults, c.Name)
		waits := c.VolumeBindingMode != nil && *c.VolumeBindingMode == storagev1.VolumeBindingWaitForFirstConsumer
		if !waits && c.Name != "longhorn" && r.spec.Cloud.Provider != "cloudscale" {
			t.Errorf("class %s creates volumes before their pods have a node", c.Name)
		}
	}
	if len(defaults) != 1 {
		t.Errorf("the default storage classes are %v", defaults)
	}
}

func ofKind[T any](t *testing.T, r *rendering, kind string) (out []T) {
	for _, obj := range r.objects {
		if obj.GetKind() == kind {
			var typed T
			if err := runtime.DefaultUnstructuredConverter.FromUnstructured(obj.Object, &typed); err != nil {
				t.Fatal(err)
			}
			out = append(out, typed)
		}
	}
	return out
}
