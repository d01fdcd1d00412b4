package talosnode

import (
	"cmp"
	"context"
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"sync/atomic"

	"github.com/cosi-project/runtime/pkg/resource"
	"github.com/cosi-project/runtime/pkg/resource/meta"
	"github.com/cosi-project/runtime/pkg/safe"
	"github.com/cosi-project/runtime/pkg/state"
	"github.com/cosi-project/runtime/pkg/state/impl/inmem"
	"github.com/cosi-project/runtime/pkg/state/impl/namespaced"
	"github.com/cosi-project/runtime/pkg/state/registry"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/siderolabs/talos/pkg/machinery/constants"
	"github.com/siderolabs/talos/pkg/machinery/resources/block"
	"github.com/siderolabs/talos/pkg/machinery/resources/cluster"
	"github.com/siderolabs/talos/pkg/machinery/resources/config"
	"github.com/siderolabs/talos/pkg/machinery/resources/etcd"
	"github.com/siderolabs/talos/pkg/machinery/resources/hardware"
	"github.com/siderolabs/talos/pkg/machinery/resources/k8s"
	"github.com/siderolabs/talos/pkg/machinery/resources/network"
	"github.com/siderolabs/talos/pkg/machinery/resources/runtime"
	timeres "github.com/siderolabs/talos/pkg/machinery/resources/time"
	"github.com/siderolabs/talos/pkg/machinery/resources/v1alpha1"
	"github.com/siderolabs/talos/pkg/machinery/role"

	"github.com/ichor-project/ichor/testsuite/devcloud/talosnode/apid"
)

// namespaces are those that the resources below live in; some packages share
// one.
var namespaces = []resource.Namespace{
	v1alpha1.NamespaceName, cluster.NamespaceName, cluster.RawNamespaceName, config.NamespaceName, etcd.NamespaceName,
	k8s.NamespaceName, k8s.ControlPlaneNamespaceName, network.NamespaceName, runtime.NamespaceName, block.NamespaceName,
	hardware.NamespaceName,
}

// types are the resource types a client can ask for. A type without an
// instance gives an empty list, as on a real machine.
var types = []meta.ResourceWithRD{
	&block.SystemDisk{}, &block.Disk{}, &block.DiscoveredVolume{}, &block.VolumeStatus{},
	&block.Device{}, &block.DiscoveryRefreshRequest{}, &block.DiscoveryRefreshStatus{}, &hardware.SystemInformation{},
	&cluster.Affiliate{}, &cluster.Config{}, &cluster.Identity{}, &cluster.Info{}, &cluster.Member{},
	&config.MachineConfig{}, &config.MachineType{},
	&etcd.Member{}, &etcd.Spec{}, &etcd.Config{},
	&k8s.KubeletSpec{}, &k8s.Nodename{}, &k8s.NodeStatus{}, &k8s.StaticPod{}, &k8s.StaticPodStatus{}, &k8s.Manifest{},
	&k8s.APIServerConfig{}, &k8s.ControllerManagerConfig{}, &k8s.SchedulerConfig{}, &k8s.SecretsStatus{},
	&k8s.BootstrapManifestsConfig{}, &k8s.AdmissionControlConfig{}, &k8s.ConfigStatus{},
	&network.AddressStatus{}, &network.HostnameStatus{}, &network.NodeAddress{}, &network.Status{}, &network.LinkStatus{}, &network.OperatorSpec{},
	&runtime.BootID{}, &runtime.Diagnostic{}, &runtime.ExtensionStatus{}, &runtime.MachineStatus{}, &runtime.PlatformMetadata{},
	&runtime.BootedEntry{}, &runtime.SecurityState{}, &runtime.Version{}, &runtime.MountStatus{}, &runtime.UnattendedInstallStatus{},
	&timeres.Status{}, &v1alpha1.Service{},
}

// newResourceState makes the COSI state of one boot.
func newResourceState(ctx context.Context) (state.State, error) {
	st := state.WrapCore(namespaced.NewState(inmem.Build))

	ns := registry.NewNamespaceRegistry(st)
	if err := ns.RegisterDefault(ctx); err != nil {
		return nil, err
	}

	unique := slices.Clone(namespaces)
	slices.Sort(unique)

	for _, name := range slices.Compact(unique) {
		if err := ns.Register(ctx, name, name); err != nil {
			return nil, err
		}
	}

	rds := registry.NewResourceRegistry(st)
	if err := rds.RegisterDefault(ctx); err != nil {
		return nil, err
	}

	for _, t := range types {
		if err := rds.Register(ctx, t); err != nil {
			return nil, err
		}
	}

	return st, nil
}

// resourceAccess refuses all writes, shows sensitive types to administrators only and knows no
// unregistered types.
func resourceAccess(st state.State) state.FilteringRule {
	return func(ctx context.Context, access state.Access) error {
		if !access.Verb.Readonly() {
			return status.Error(codes.PermissionDenied, "write access is not allowed")
		}

		// Namespaces and resource definitions themselves.
		if access.ResourceType == meta.ResourceDefinitionType || access.ResourceType == meta.NamespaceType {
			return nil
		}

		rd, err := safe.StateGet[*meta.ResourceDefinition](ctx, st,
			resource.NewMetadata(meta.NamespaceName, meta.ResourceDefinitionType, strings.ToLower(access.ResourceType), resource.VersionUndefined))
		if err != nil {
			return status.Errorf(codes.PermissionDenied, "resource type %q is not supported", access.ResourceType)
		}

		if rd.TypedSpec().Sensitivity == meta.Sensitive && !apid.Roles(ctx).Includes(role.Admin) {
			return status.Error(codes.PermissionDenied, "not authorized")
		}

		return nil
	}
}

// publish creates or updates a resource. Errors can only come from the end of
// the session.
func publish[R resource.Resource](s *session, r R, set func(R)) {
	err := safe.StateModify(s.ctx, s.cosi, r, func(r R) error {
		set(r)

		return nil
	})
	if err != nil && s.ctx.Err() == nil {
		s.node.console.onChange("resources", "%s: %v", r.Metadata(), err)
	}
}

// resourcePublisher publishes the resources about machine and config.
type resourcePublisher struct {
	s *session
	// probed says that the discovery of volumes has ended.
	probed atomic.Bool
}

// publishBoot publishes what is known before any config.
func (p *resourcePublisher) publishBoot() {
	publish(p.s, runtime.NewVersion(), func(r *runtime.Version) {
		r.TypedSpec().Name, r.TypedSpec().Version = "Talos", p.s.slot.version
	})

	if p.s.version.atLeast(14) {
		publish(p.s, runtime.NewBootID(), func(r *runtime.BootID) { r.TypedSpec().BootID = p.s.bootID })
	}

	publish(p.s, runtime.NewSecurityStateSpec(runtime.NamespaceName), func(r *runtime.SecurityState) {
		r.TypedSpec().SecureBoot = p.s.node.server.Image.SecureBoot
	})
	publish(p.s, runtime.NewPlatformMetadataSpec(runtime.NamespaceName, runtime.PlatformMetadataID), func(r *runtime.PlatformMetadata) {
		r.TypedSpec().Platform = p.s.node.platform()
		r.TypedSpec().Hostname = p.s.node.server.Name
		r.TypedSpec().Zone = p.s.node.server.Zone
		r.TypedSpec().InstanceType = p.s.node.server.Flavor
		r.TypedSpec().InstanceID = p.s.node.server.UUID
		r.TypedSpec().ProviderID = cmp.Or(p.s.node.server.ProviderID, "openstack:///"+p.s.node.server.UUID)
	})

	for i, e := range p.s.extensionVersions() {
		publish(p.s, runtime.NewExtensionStatus(runtime.NamespaceName, fmt.Sprint(i)), func(r *runtime.ExtensionStatus) {
			r.TypedSpec().Metadata.Name, r.TypedSpec().Metadata.Version = e.name, e.version
		})
	}

	p.publishHardware()
	p.publishDisks()
	p.publishVolumes(false)
	p.publishBootLoader()
	publish(p.s, network.NewNodeAddress(network.NamespaceName, network.NodeAddressDefaultID), p.setAddresses)
	publish(p.s, network.NewNodeAddress(network.NamespaceName, network.NodeAddressCurrentID), p.setAddresses)
	publish(p.s, network.NewNodeAddress(network.NamespaceName, network.NodeAddressRoutedID), p.setAddresses)
	publish(p.s, network.NewStatus(network.NamespaceName, network.StatusID), func(r *network.Status) {
		spec := r.TypedSpec()
		spec.AddressReady, spec.ConnectivityReady, spec.HostnameReady, spec.EtcFilesReady = true, true, true, true
	})
	p.publishHostname()
}

// encryptionOf returns how a config encrypts the system volumes.
func encryptionOf(c *nodeConfig) map[string]block.EncryptionProviderType {
	out := map[string]block.EncryptionProviderType{}

	for _, label := range []string{constants.StatePartitionLabel, constants.EphemeralPartitionLabel} {
		volume, _ := c.provider.Volumes().ByName(label)
		if e := cmp.Or(volume.Encryption(), c.provider.Machine().SystemDiskEncryption().Get(label)); e != nil {
			out[label] = e.Provider()
		}
	}

	return out
}

func (p *resourcePublisher) setAddresses(r *network.NodeAddress) {
	r.TypedSpec().Addresses = nil
	for _, a := range p.s.addresses() {
		r.TypedSpec().Addresses = append(r.TypedSpec().Addresses, netip.PrefixFrom(a, a.BitLen()))
	}
}

func (p *resourcePublisher) publishHostname() {
	publish(p.s, network.NewHostnameStatus(network.NamespaceName, "hostname"), func(r *network.HostnameStatus) {
		r.TypedSpec().Hostname, r.TypedSpec().Domainname, _ = strings.Cut(p.s.hostname(), ".")
	})
}

// replaceConfig publishes the running config, or the one that was saved for the next boot.
func (p *resourcePublisher) replaceConfig(id string, c *nodeConfig) {
	r := config.NewMachineConfigWithID(c.provider, id)

	if err := p.s.cosi.Destroy(p.s.ctx, r.Metadata()); err != nil && !state.IsNotFoundError(err) && p.s.ctx.Err() == nil {
		p.s.node.console.onChange("resources", "%v", err)
	}

	if err := p.s.cosi.Create(p.s.ctx, r); err != nil && p.s.ctx.Err() == nil {
		p.s.node.console.onChange("resources", "%v", err)
	}
}

// publishConfig publishes what follows from the machine config.
func (p *resourcePublisher) publishConfig(c *nodeConfig) {
	p.s.node.write(func(d *disk) { d.provision(c) })
	p.publishDisks()
	p.publishVolumes(true)
	p.publishUserVolumes(c)
	p.publishSharedAddresses(c)
	p.replaceConfig(config.ActiveID, c)
	publish(p.s, config.NewMachineType(), func(r *config.MachineType) { r.SetMachineType(c.machineType) })
	publish(p.s, k8s.NewNodename(k8s.NamespaceName, k8s.NodenameID), func(r *k8s.Nodename) { r.TypedSpec().Nodename = p.s.nodename(c) })
	publish(p.s, cluster.NewInfo(), func(r *cluster.Info) {
		r.TypedSpec().ClusterID, r.TypedSpec().ClusterName = c.clusterID, c.clusterName
	})
	publish(p.s, cluster.NewIdentity(cluster.NamespaceName, cluster.LocalIdentity), func(r *cluster.Identity) {
		r.TypedSpec().NodeID = p.s.node.read().nodeID
	})
	p.publishHostname()

	if c.kubernetes != nil {
		p.s.kube.publishKubelet(c)
		p.s.kube.publishComponents(c)
	}

	p.s.kube.publishManifests(c)

	if k := c.kubernetes; k != nil && c.controlPlane {
		p.s.kube.publishSecrets(k)
		publish(p.s, k8s.NewBootstrapManifestsConfig(), func(r *k8s.BootstrapManifestsConfig) {
			spec := r.TypedSpec()
			spec.Server, spec.PodCIDRs, spec.FlannelEnabled = c.endpoint, k.podCIDRs, k.flannel

			spec.CNIName = "none"
			if k.flannel {
				spec.CNIName = "flannel"
			}
		})
	}
}

func (e *etcdService) publishMember(id uint64) {
	publish(e.s, etcd.NewMember(etcd.NamespaceName, etcd.LocalMemberID), func(r *etcd.Member) {
		r.TypedSpec().MemberID = fmt.Sprintf("%016x", id)
	})
}

// publish says whether anything changed.
func (m *machineStatus) publish(stage runtime.MachineStage, ready bool, unmet []runtime.UnmetCondition) bool {
	changed := false

	publish(m.s, runtime.NewMachineStatus(), func(r *runtime.MachineStatus) {
		spec := r.TypedSpec()
		changed = spec.Stage != stage || spec.Status.Ready != ready || !slices.Equal(spec.Status.UnmetConditions, unmet)
		spec.Stage, spec.Status.Ready, spec.Status.UnmetConditions = stage, ready, unmet
	})

	return changed
}

func (m *machineStatus) publishService(st serviceStatus) {
	publish(m.s, v1alpha1.NewService(st.id), func(r *v1alpha1.Service) {
		r.TypedSpec().Running = st.state == stateRunning
		r.TypedSpec().Healthy = st.healthy
		r.TypedSpec().Unknown = st.unknown
	})
}

// destroyService takes a service's resource away, as its end does.
func (m *machineStatus) destroyService(id string) {
	err := m.s.cosi.Destroy(m.s.ctx, v1alpha1.NewService(id).Metadata())
	if err != nil && !state.IsNotFoundError(err) && m.s.ctx.Err() == nil {
		m.s.node.console.onChange("resources", "%v", err)
	}
}

func (p *resourcePublisher) publishTime() {
	publish(p.s, timeres.NewStatus(), func(r *timeres.Status) {
		r.TypedSpec().Synced = p.s.timeSynced()
	})
}

func (svc *kubernetesService) publishKubelet(c *nodeConfig) {
	publish(svc.s, k8s.NewKubeletSpec(k8s.NamespaceName, k8s.KubeletID), func(r *k8s.KubeletSpec) {
		r.TypedSpec().Image = c.kubernetes.kubeletImage
		r.TypedSpec().ExpectedNodename = svc.s.nodename(c)
	})
}

// publish publishes node status and static pods.
func (svc *kubernetesService) publish(c *nodeConfig) {
	svc.s.mu.Lock()
	kube := svc.state
	svc.s.mu.Unlock()

	if kube.kubelet != nil && kube.kubelet.Registered() {
		publish(svc.s, k8s.NewNodeStatus(k8s.NamespaceName, svc.s.nodename(c)), func(r *k8s.NodeStatus) {
			r.TypedSpec().Nodename = svc.s.nodename(c)
			r.TypedSpec().NodeReady = kube.kubelet.Ready()
			r.TypedSpec().Labels = kube.kubeletSpec.Labels
		})
	}

	svc.publishStaticPods(c)
}
