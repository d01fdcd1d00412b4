package talosnode

import (
	"maps"
	"slices"
	"time"

	"github.com/cosi-project/runtime/pkg/resource"

	"github.com/siderolabs/talos/pkg/machinery/constants"
	"github.com/siderolabs/talos/pkg/machinery/resources/k8s"

	"github.com/ichor-project/ichor/testsuite/devcloud/guest"
)

// componentConfig is what the machine config says about one static pod of the
// control plane.
type componentConfig struct {
	id        string
	image     string
	extraArgs map[string][]string
	env       map[string]string
}

// component is a static pod as this boot runs it. Unlike a real one it runs as soon as the API
// server's process has been started.
type component struct {
	// version is that of the config resource that it was rendered from. That of the
	// config files never changes here.
	version string
	// secrets is the version of the secrets that it runs with.
	secrets string
	image   string
	since   time.Time
	// pulling says that the image is not there yet.
	pulling bool
	// down says that it has exited, and waits for its restart.
	down bool
}

// componentConfigs are the static pods of a control plane, in the order in which
// Kubernetes wants them upgraded.
func (c *nodeConfig) componentConfigs() []componentConfig {
	if c.kubernetes == nil || !c.controlPlane {
		return nil
	}

	return c.kubernetes.components
}

func (c *nodeConfig) readComponents(k *kubernetesConfig) {
	if api := c.provider.K8sAPIServerConfig(); api != nil {
		k.components = append(k.components, componentConfig{k8s.APIServerID, api.Image(), api.ExtraArgs(), api.Env()})
	}

	if m := c.provider.K8sControllerManagerConfig(); m != nil && m.Enabled() {
		k.components = append(k.components, componentConfig{k8s.ControllerManagerID, m.Image(), m.ExtraArgs(), m.Env()})
	}

	if s := c.provider.K8sSchedulerConfig(); s != nil && s.Enabled() {
		k.components = append(k.components, componentConfig{k8s.SchedulerID, s.Image(), s.ExtraArgs(), s.Env()})
	}
}

// configIDs are the ids of a component's config resource; the last one is what
// its pod is rendered from.
func (svc *kubernetesService) configIDs(component string) []resource.ID {
	if svc.s.version.atLeast(14) {
		return []resource.ID{component, k8s.FinalPrefix + component}
	}

	return []resource.ID{component}
}

// publishComponents publishes the config resources of the static pods, whose
// versions count the changes since boot.
func (svc *kubernetesService) publishComponents(c *nodeConfig) {
	for _, cc := range c.componentConfigs() {
		args := map[string]k8s.ArgValues{}
		for name, values := range cc.extraArgs {
			args[name] = k8s.ArgValues{Values: values}
		}

		for _, id := range svc.configIDs(cc.id) {
			switch cc.id {
			case k8s.APIServerID:
				publish(svc.s, k8s.NewAPIServerConfig(id), func(r *k8s.APIServerConfig) {
					spec := r.TypedSpec()
					spec.Image, spec.ExtraArgs, spec.EnvironmentVariables = cc.image, args, cc.env
					spec.ControlPlaneEndpoint, spec.LocalPort = c.endpoint, PortKubernetes
					spec.ServiceCIDRs = c.kubernetes.serviceCIDRs

					if id != cc.id {
						spec.Args = c.kubernetes.tokenArgs()
					}
				})
			case k8s.ControllerManagerID:
				publish(svc.s, k8s.NewControllerManagerConfig(id), func(r *k8s.ControllerManagerConfig) {
					spec := r.TypedSpec()
					spec.Image, spec.ExtraArgs, spec.EnvironmentVariables = cc.image, args, cc.env
				})
			case k8s.SchedulerID:
				publish(svc.s, k8s.NewSchedulerConfig(id), func(r *k8s.SchedulerConfig) {
					spec := r.TypedSpec()
					spec.Image, spec.ExtraArgs, spec.EnvironmentVariables = cc.image, args, cc.env
				})
			}
		}
	}
}

// tokenArgs are the arguments of the API server that a KubeServiceAccountConfig changes. The final config has them, so that its version changes.
func (k *kubernetesConfig) tokenArgs() []string {
	var out []string

	for _, audience := range k.audiences {
		out = append(out, "--api-audiences="+audience)
	}

	for _, issuer := range k.issuers {
		out = append(out, "--service-account-issuer="+issuer)
	}

	return out
}

// configVersion is the version that the annotation of a static pod names.
func (svc *kubernetesService) configVersion(component string) (string, bool) {
	ids := svc.configIDs(component)
	id := ids[len(ids)-1]

	var md resource.Pointer

	switch component {
	case k8s.APIServerID:
		md = k8s.NewAPIServerConfig(id).Metadata()
	case k8s.ControllerManagerID:
		md = k8s.NewControllerManagerConfig(id).Metadata()
	default:
		md = k8s.NewSchedulerConfig(id).Metadata()
	}

	r, err := svc.s.cosi.Get(svc.s.ctx, md)
	if err != nil {
		return "", false
	}

	return r.Metadata().Version().String(), true
}

// reconcileComponents restarts the static pods whose config changed, and says
// whether the API server is one of them.
func (svc *kubernetesService) reconcileComponents(config *nodeConfig) (apiServer bool) {
	secrets := svc.secretsVersion()

	for _, cc := range config.componentConfigs() {
		version, ok := svc.configVersion(cc.id)
		if !ok {
			continue
		}

		if svc.s.current() != config {
			return apiServer // the versions may be those of the new config, which has its own reconciliation
		}

		svc.s.mu.Lock()
		old, runs := svc.state.components[cc.id]
		svc.s.mu.Unlock()

		if runs && old.version == version && old.secrets == secrets {
			if old.pulling && svc.s.images.pulled(cc.image) {
				old.pulling = false
				svc.setComponent(cc.id, old)
			}

			continue
		}

		next := component{version: version, secrets: secrets, image: cc.image, since: time.Now()}

		if runs {
			svc.s.logf("[kube] static pod %s changes to %s, config version %s, secrets version %s", cc.id, cc.image, version, secrets)

			next.pulling = svc.s.images.fetch(cc.image)
			apiServer = apiServer || cc.id == k8s.APIServerID
		} else {
			next.since = time.Time{} // part of the control plane's first start
		}

		svc.setComponent(cc.id, next)
	}

	return apiServer
}

func (svc *kubernetesService) setComponent(id string, c component) {
	svc.s.mu.Lock()
	defer svc.s.mu.Unlock()

	components := maps.Clone(svc.state.components)
	if components == nil {
		components = map[string]component{}
	}

	components[id] = c
	svc.state.components = components
}

// staticPods are the control plane's pods as this node's kubelet sees them.
func (svc *kubernetesService) staticPods() []guest.StaticPod {
	config := svc.s.current()

	svc.s.mu.Lock()
	kube := svc.state
	svc.s.mu.Unlock()

	if config == nil || kube.control == nil {
		return nil
	}

	var out []guest.StaticPod

	for _, cc := range config.componentConfigs() {
		c, ok := kube.components[cc.id]
		if !ok {
			continue
		}

		pod := guest.StaticPod{
			Name: cc.id, Image: c.image, Command: command(cc), Ready: svc.componentReady(kube, cc.id, c),
			Annotations: map[string]string{
				constants.AnnotationStaticPodConfigVersion:  c.version,
				constants.AnnotationStaticPodSecretsVersion: c.secrets,
			},
		}
		if c.down {
			pod.Waiting = "CrashLoopBackOff"
		}

		if cc.id == k8s.APIServerID {
			pod.Annotations[constants.AnnotationStaticPodConfigFileVersion] = "1"
		}

		out = append(out, pod)
	}

	return out
}

func command(cc componentConfig) []string {
	out := []string{"/usr/local/bin/" + cc.id}

	for _, name := range slices.Sorted(maps.Keys(cc.extraArgs)) {
		for _, value := range cc.extraArgs[name] {
			out = append(out, "--"+name+"="+value)
		}
	}

	return out
}

// componentReady says whether a static pod passes its readiness probe: the API
// server answers, the others reach one that does.
func (svc *kubernetesService) componentReady(kube kubeState, id string, c component) bool {
	if c.pulling || c.down || !kube.quorum || !c.since.IsZero() && !svc.s.elapsed(c.since, staticPodRestart) {
		return false
	}

	return id != k8s.APIServerID || kube.control.Ready()
}

// apiServerUp says whether this node's own API server takes connections.
func (svc *kubernetesService) apiServerUp() bool {
	svc.s.mu.Lock()
	kube := svc.state
	svc.s.mu.Unlock()

	c, ok := kube.components[k8s.APIServerID]

	return kube.control != nil && ok && !c.pulling && !c.down && (c.since.IsZero() || svc.s.elapsed(c.since, staticPodRestart))
}

// publishStaticPods publishes the manifests and the state of the static pods.
func (svc *kubernetesService) publishStaticPods(c *nodeConfig) {
	for _, pod := range svc.staticPods() {
		publish(svc.s, k8s.NewStaticPod(k8s.NamespaceName, pod.Name), func(r *k8s.StaticPod) {
			r.TypedSpec().Pod = manifestOf(pod)
		})

		if svc.s.node.Faults().PodsHang {
			continue
		}

		status := "False"
		if pod.Ready {
			status = "True"
		}

		publish(svc.s, k8s.NewStaticPodStatus(k8s.NamespaceName, "kube-system/"+pod.Name+"-"+svc.s.nodename(c)), func(r *k8s.StaticPodStatus) {
			r.TypedSpec().PodStatus = map[string]any{
				"phase":      "Running",
				"conditions": []any{map[string]any{"type": "Ready", "status": status}},
			}
		})
	}
}

func manifestOf(pod guest.StaticPod) map[string]any {
	annotations := map[string]any{}
	for key, value := range pod.Annotations {
		annotations[key] = value
	}

	arguments := make([]any, 0, len(pod.Command))
	for _, a := range pod.Command {
		arguments = append(arguments, a)
	}

	return map[string]any{
		"apiVersion": "v1", "kind": "Pod",
		"metadata": map[string]any{"name": pod.Name, "namespace": "kube-system", "annotations": annotations},
		"spec": map[string]any{"hostNetwork": true, "containers": []any{
			map[string]any{"name": pod.Name, "image": pod.Image, "command": arguments},
		}},
	}
}
