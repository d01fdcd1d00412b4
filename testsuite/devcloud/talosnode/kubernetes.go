package talosnode

import (
	"bytes"
	"maps"
	"net/netip"
	"slices"
	"strings"
	"time"

	"github.com/ichor-project/ichor/internal/model/plan/upgradeplan"
	"github.com/ichor-project/ichor/testsuite/devcloud/components"
	"github.com/ichor-project/ichor/testsuite/devcloud/guest"
)

// kubeState is what of Kubernetes runs in this boot.
type kubeState struct {
	starting   bool
	control    guest.RunningControlPlane
	quorum     bool
	components map[string]component // replaced as a whole

	kubelet     guest.RunningKubelet
	kubeletSpec guest.Kubelet
	restarting  time.Time // since the kubelet ended to start again
}

// kubernetesService runs the control plane and the kubelet of this node.
type kubernetesService struct {
	s       *session
	state   kubeState      // guarded by the session's mu, like secrets
	secrets secretsVersion // of the static pods
	fates   fates          // only the session's loop uses them
	vip     *listener      // at the shared address, while this node has it; only the session's loop uses it
}

// reconcile runs the control plane while etcd is healthy, and the
// kubelet always.
func (svc *kubernetesService) reconcile() {
	config := svc.s.current()
	if config == nil || config.kubernetes == nil || !svc.s.timeSynced() {
		return
	}

	if config.controlPlane {
		svc.s.kine.reconcile(config)
		svc.reconcileControlPlane(config)
		svc.reconcileExits(config)
	}

	svc.reconcileKubelet(config)
}

func (svc *kubernetesService) reconcileControlPlane(config *nodeConfig) {
	healthy := svc.s.etcd.healthy()
	svc.reconcileVIP(config, healthy)

	svc.s.mu.Lock()
	running, starting := svc.state.control, svc.state.starting
	quorumChanged := running != nil && svc.state.quorum != healthy
	svc.state.quorum = healthy
	svc.s.mu.Unlock()

	switch {
	case starting:
		return
	case running == nil && healthy:
		svc.reconcileComponents(config) // so that a config which is applied during the start is a change
		svc.startAPIServer(svc.s.current(), nil)

		return
	case running == nil:
		return
	case quorumChanged:
		svc.s.logf("[kube] etcd healthy: %v", healthy)
		running.SetQuorum(healthy)
	}

	if svc.reconcileComponents(config) {
		svc.startAPIServer(config, running)
	}
}

// startAPIServer starts the API server of a node, or replaces the running one, in the
// background because real processes start.
func (svc *kubernetesService) startAPIServer(config *nodeConfig, running guest.RunningControlPlane) {
	data := svc.s.etcd.member()
	if data.empty() {
		return
	}
	spec := svc.controlPlaneSpec(config, data)
	svc.s.mu.Lock()
	svc.state.starting = true
	svc.s.mu.Unlock()
	svc.s.background(func() {
		var err error
		if running != nil {
			err = running.Restart(spec)
		} else {
			running, err = svc.s.fleet.opts.Kubernetes.StartControlPlane(svc.s.ctx, spec)
		}
		svc.s.mu.Lock()
		svc.state.starting = false
		ended := svc.s.ctx.Err() != nil
		if err == nil && !ended && svc.state.control == nil {
			svc.state.control, svc.state.quorum = running, true
		}
		svc.s.mu.Unlock()

		switch {
		case err != nil && !ended:
			svc.s.node.console.onChange("kube-apiserver", "not started: %v", err)
			return
		case err != nil:
			return
		case ended: // the power was cut while it started
			running.Stop()
			return
		}

		svc.s.logf("[kube] control plane %s started", spec.KubernetesVersion)
		svc.forwardAPI()
		svc.s.trigger()
	})
}

func (svc *kubernetesService) controlPlaneSpec(config *nodeConfig, data etcdData) guest.ControlPlane {
	k := config.kubernetes
	names := slices.Clone(k.certSANs)

	if config.endpointHost != "" {
		names = append(names, config.endpointHost)
	}

	names = append(names, svc.s.nodename(config))
	for _, a := range svc.s.apid.reachable() {
		names = append(names, a.String())
	}

	slices.Sort(names)

	return guest.ControlPlane{
		EtcdCluster:       data.cluster.Datastore(),
		ClusterName:       config.clusterName,
		NodeName:          svc.s.nodename(config),
		KubernetesVersion: imageTag(k.apiServerImage),
		Listen:            svc.s.node.loopback(),
		Endpoint:          config.endpoint,
		CertSANs:          slices.Compact(names),
		CACert:            k.caCert,
		CAKey:             k.caKey,
		AcceptedCAs:       k.acceptedCAs,
		TokenKeys:         k.tokenKeys,
		Issuers:           k.issuers,
		Audiences:         k.audiences,
		Encryption:        k.encryption,
		AggregatorCACert:  k.aggregatorCert,
		AggregatorCAKey:   k.aggregKey,
		ServiceAccount:    k.serviceAccount,
		BootstrapToken:    k.bootstrapToken,
		PodCIDRs:          k.podCIDRs,
		ServiceCIDRs:      k.serviceCIDRs,
		Manifests:         svc.objects(config),
		Exclusive:         svc.s.fleet.opts.ExclusiveAPIServers,
		Egress:            config.egress(svc.s.node.read().volume),

		AcceptedAggregatorCAs: k.acceptedAggregators,
	}
}

func (svc *kubernetesService) kubeletSpec(config *nodeConfig) (guest.Kubelet, bool) {
	k := config.kubernetes

	ip, ok := svc.nodeIP(k.nodeSubnets)
	if !ok {
		svc.s.node.console.onChange("kubelet", "no address of this node is in the node IP subnets %v", k.nodeSubnets)

		return guest.Kubelet{}, false
	}

	spec := guest.Kubelet{
		NodeName:              svc.s.nodename(config),
		Endpoint:              config.endpoint,
		CACert:                k.acceptedCAs,
		BootstrapToken:        k.bootstrapToken,
		Version:               imageTag(k.kubeletImage),
		TalosVersion:          svc.s.slot.version,
		ControlPlane:          config.controlPlane,
		Labels:                svc.s.nodeLabels(k.labels),
		Taints:                k.taints,
		ExternalCloudProvider: k.externalCloud,
		ProviderID:            k.providerID,
		InternalIP:            ip,
		VCPUs:                 svc.s.node.server.VCPUs,
		MemoryMiB:             svc.s.node.server.MemoryMiB,
		DiskGiB:               svc.s.node.server.DiskGiB,
		GPUs:                  svc.drivenGPUs(),
		Arch:                  svc.s.node.server.Image.Arch,
		HugePages:             hugePages(config),
		Source:                svc.s.node.loopback(),
		EndpointAt:            svc.staticHost(config),
		ServerUUID:            svc.s.node.server.UUID,
		BootID:                svc.s.bootID,
		Booted:                svc.s.booted,
		PodsHang:              func() bool { return svc.s.node.Faults().PodsHang },
	}

	if svc.s.node.server.Public && ip != svc.s.node.loopback() {
		spec.ExternalIP = svc.s.node.loopback()
	}

	if config.controlPlane {
		spec.StaticPods = func() []guest.StaticPod { return append(svc.staticPods(), svc.s.kine.staticPods()...) }
	}

	if data := svc.s.node.read().etcd; config.controlPlane && !data.empty() {
		spec.EtcdCluster = data.cluster.Datastore()
	}

	return spec, true
}

// drivenGPUs counts the GPUs that containers can use: NVIDIA's, if the system that
// runs has kernel modules for them and what gives them to containers.
func (svc *kubernetesService) drivenGPUs() int {
	has := func(part string) bool {
		return slices.ContainsFunc(svc.s.extensions(), func(e string) bool { return strings.Contains(e, part) })
	}
	driven := has("nvidia-container-toolkit") && (has("nvidia-open-gpu-kernel-modules") || has("nonfree-kmod-nvidia"))

	if !driven || !strings.HasPrefix(svc.s.node.server.GPU, "NVIDIA") {
		return 0
	}

	return svc.s.node.server.GPUs
}

// nodeIP is the first address inside the configured subnets.
func (svc *kubernetesService) nodeIP(subnets []string) (netip.Addr, bool) {
	all := svc.s.addresses()
	if len(subnets) == 0 && len(all) > 0 {
		return all[0], true
	}

	for _, a := range all {
		for _, subnet := range subnets {
			if p, err := netip.ParsePrefix(subnet); err == nil && p.Contains(a) {
				return a, true
			}
		}
	}

	return netip.Addr{}, false
}

// reconcileKubelet starts the kubelet and restarts it when its config changed.
func (svc *kubernetesService) reconcileKubelet(config *nodeConfig) {
	svc.s.mu.Lock()
	running, old, restarting := svc.state.kubelet, svc.state.kubeletSpec, svc.state.restarting
	svc.s.mu.Unlock()

	faults := svc.s.node.Faults()
	if config.kubernetes.skipRegistration || faults.NeverJoins {
		return
	}

	if faults.KubeletHangs || faults.Isolated || svc.fate(config, upgradeplan.ComponentKubelet) != components.Runs {
		svc.silenceKubelet()

		return
	}

	if running == nil && !svc.s.elapsed(svc.s.booted, kubeletStart) {
		return
	}

	if config.controlPlane && svc.s.node.read().etcd.empty() {
		return
	}

	spec, ok := svc.kubeletSpec(config)
	if !ok {
		return
	}

	switch {
	case running != nil && sameKubelet(old, spec):
		if reason := running.LastError(); reason != "" && !running.Ready() {
			svc.s.node.console.onChange("kubelet", "%s", reason)
		}

		return
	case running != nil:
		svc.s.logf("[kubelet] restarts with %s", config.kubernetes.kubeletImage)
		svc.restartKubelet()

		return
	case !restarting.IsZero() && !svc.s.elapsed(restarting, kubeletRestart):
		return
	case !restarting.IsZero() && svc.s.images.fetch(config.kubernetes.kubeletImage):
		return
	}

	spec.Certificate = svc.s.node.read().kubelet
	running = svc.s.fleet.opts.Kubernetes.StartKubelet(spec)

	svc.s.mu.Lock()
	svc.state.kubelet, svc.state.kubeletSpec, svc.state.restarting = running, spec, time.Time{}
	svc.s.mu.Unlock()
}

// restartKubelet ends the kubelet; the next reconciliation starts it again.
func (svc *kubernetesService) restartKubelet() {
	svc.s.mu.Lock()
	kubelet := svc.state.kubelet
	svc.state.kubelet, svc.state.restarting = nil, time.Now()
	svc.s.mu.Unlock()

	if kubelet != nil {
		svc.stopKubelet(kubelet)
	}

	svc.s.status.destroyService("kubelet")
}

// silenceKubelet has the API hear nothing more of the kubelet.
func (svc *kubernetesService) silenceKubelet() {
	svc.s.mu.Lock()
	kubelet := svc.state.kubelet
	svc.state.kubelet = nil
	svc.s.mu.Unlock()

	if kubelet != nil {
		svc.stopKubelet(kubelet)
	}
}

// stopKubelet ends a kubelet; its certificate stays on the disk.
func (svc *kubernetesService) stopKubelet(kubelet guest.RunningKubelet) {
	kubelet.Stop()

	if pair := kubelet.Certificate(); len(pair) > 0 {
		svc.s.node.write(func(d *disk) { d.kubelet = pair })
	}
}

// sameKubelet compares what a running kubelet cannot change.
func sameKubelet(a, b guest.Kubelet) bool {
	return bytes.Equal(a.CACert, b.CACert) && a.Version == b.Version && a.Endpoint == b.Endpoint && a.NodeName == b.NodeName && a.ProviderID == b.ProviderID &&
		a.EtcdCluster == b.EtcdCluster && maps.Equal(a.Labels, b.Labels) && slices.Equal(a.Taints, b.Taints) && a.InternalIP == b.InternalIP &&
		a.BootstrapToken == b.BootstrapToken && a.EndpointAt == b.EndpointAt
}

// stop ends everything of this node; data stays with the cluster.
func (svc *kubernetesService) stop() {
	svc.s.mu.Lock()
	kube := svc.state
	svc.state.control, svc.state.kubelet = nil, nil
	svc.s.mu.Unlock()

	if kube.kubelet != nil {
		svc.stopKubelet(kube.kubelet)
	}

	if kube.control != nil {
		kube.control.Stop()
	}
}
