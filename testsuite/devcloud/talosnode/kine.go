package talosnode

import (
	"encoding/json"
	"fmt"
	"maps"
	"reflect"
	"strings"
	"time"

	"github.com/cosi-project/runtime/pkg/resource"
	"github.com/cosi-project/runtime/pkg/state"
	corev1 "k8s.io/api/core/v1"

	"github.com/siderolabs/talos/pkg/machinery/constants"
	"github.com/siderolabs/talos/pkg/machinery/resources/k8s"

	"github.com/ichor-project/ichor/testsuite/devcloud/guest"
)

// kineProgram names the only static pod of a machine config that runs, and its program.
const kineProgram = "ichor-kine"

// kinePod is that pod as a machine config has it.
type kinePod struct {
	id       string // of Talos' resource
	manifest map[string]any
	encoded  []byte
	spec     corev1.PodSpec
}

func (c *nodeConfig) readKine(k *kubernetesConfig) error {
	for _, p := range c.provider.K8sStaticPodConfigs() {
		if metadata, _ := p.Pod()["metadata"].(map[string]any); metadata["name"] != kineProgram {
			continue
		}

		encoded, err := json.Marshal(p.Pod())
		if err != nil {
			return fmt.Errorf("static pod %s: %w", p.Name(), err)
		}

		// Talos accepts any object, and the kubelet ignores one that is no pod.
		var pod corev1.Pod
		if json.Unmarshal(encoded, &pod) == nil && len(pod.Spec.Containers) > 0 {
			k.kine = &kinePod{id: p.Name(), manifest: p.Pod(), encoded: encoded, spec: pod.Spec}
		}
	}

	return nil
}

func (p *kinePod) image() string { return p.spec.Containers[0].Image }

func (p *kinePod) container(node string, volume guest.Volume) guest.Container {
	c := p.spec.Containers[0]
	out := guest.Container{NodeName: node, Program: kineProgram, Args: c.Args, Mounts: guest.Mounts{Volume: volume, HostPaths: map[string]string{}}}

	for _, v := range c.Env {
		out.Env = append(out.Env, v.Name+"="+v.Value)
	}

	for _, mount := range c.VolumeMounts {
		for _, v := range p.spec.Volumes {
			if v.Name == mount.Name && v.HostPath != nil {
				out.Mounts.HostPaths[mount.MountPath] = v.HostPath.Path
			}
		}
	}

	return out
}

// writeFiles writes machine.files below /var. Talos does so only at a boot (WriteUserFiles), and removes none.
func (d *disk) writeFiles(c *nodeConfig) {
	files, _ := c.provider.Machine().Files() // Talos' type never fails
	written := map[string][]byte{}
	maps.Copy(written, d.volume.Files)

	for _, f := range files {
		if strings.HasPrefix(f.Path(), "/var/") && f.Op() != "append" {
			written[f.Path()] = []byte(f.Content())
		}
	}

	d.volume.Files = written
}

// egress is what the API server gets for the flag egress-selector-config-file; nil without it.
func (c *nodeConfig) egress(volume guest.Volume) *guest.Egress {
	api := c.provider.K8sAPIServerConfig()
	if api == nil || c.etcdCA == nil {
		return nil
	}

	files := api.ExtraArgs()["egress-selector-config-file"]
	if len(files) == 0 {
		return nil
	}

	paths := map[string]string{constants.KubernetesAuditLogDir: constants.KubernetesAuditLogDir}
	for _, v := range api.ExtraVolumes() {
		paths[v.MountPath()] = v.HostPath()
	}

	return &guest.Egress{
		File: files[len(files)-1], Mounts: guest.Mounts{Volume: volume, HostPaths: paths}, EtcdCACert: c.etcdCA.Crt, EtcdCAKey: c.etcdCA.Key,
	}
}

// kineService runs the static pod of kine. Like every static pod, it needs neither etcd nor an API server, and outlasts a restart of the kubelet.
type kineService struct {
	s     *session
	state kineState // guarded by the session's mu; only the session's loop changes it
}

type kineState struct {
	// pod is the one that the kubelet has seen last; nil for none.
	pod *kinePod
	// container is nil until it has been started.
	container guest.RunningContainer
	// replaced is when the pod took the place of another.
	replaced time.Time
}

func (svc *kineService) get() kineState {
	svc.s.mu.Lock()
	defer svc.s.mu.Unlock()

	return svc.state
}

func (svc *kineService) set(next kineState) {
	svc.s.mu.Lock()
	defer svc.s.mu.Unlock()

	svc.state = next
}

func (svc *kineService) reconcile(config *nodeConfig) {
	now, want := svc.get(), config.kubernetes.kine
	if faults := svc.s.node.Faults(); faults.PodsHang || faults.KubeletHangs || !svc.s.elapsed(svc.s.booted, kubeletStart) {
		return
	}

	if now.pod != want && !reflect.DeepEqual(now.pod, want) {
		next := kineState{pod: want}
		if now.pod != nil {
			svc.s.logf("[kube] static pod %s changes", kineProgram)

			next.replaced = time.Now()
		}

		svc.set(next)
		svc.remove(config, now)
		now = next
	}

	if now.pod == nil {
		return
	}

	if now.container == nil && !svc.s.images.fetch(now.pod.image()) && (now.replaced.IsZero() || svc.s.elapsed(now.replaced, staticPodRestart)) {
		now.container = svc.s.fleet.opts.Kubernetes.StartContainer(now.pod.container(svc.s.nodename(config), svc.s.node.read().volume))
		svc.set(now)
		svc.s.logf("[kube] static pod %s started with %s", kineProgram, now.pod.image())
	}

	svc.publish(config, now)
}

func (svc *kineService) statusID(config *nodeConfig) string {
	return "kube-system/" + kineProgram + "-" + svc.s.nodename(config)
}

// remove ends a former pod, and drops its resources if it has no successor.
func (svc *kineService) remove(config *nodeConfig, former kineState) {
	if former.container != nil {
		former.container.Stop()
	}

	if config.kubernetes.kine != nil {
		return
	}

	for _, r := range []resource.Resource{k8s.NewStaticPod(k8s.NamespaceName, former.pod.id), k8s.NewStaticPodStatus(k8s.NamespaceName, svc.statusID(config))} {
		if err := svc.s.cosi.Destroy(svc.s.ctx, r.Metadata()); err != nil && !state.IsNotFoundError(err) && svc.s.ctx.Err() == nil {
			svc.s.node.console.onChange("resources", "%v", err)
		}
	}
}

func (svc *kineService) publish(config *nodeConfig, now kineState) {
	publish(svc.s, k8s.NewStaticPod(k8s.NamespaceName, now.pod.id), func(r *k8s.StaticPod) { r.TypedSpec().Pod = now.pod.manifest })

	pod := svc.staticPods()[0]
	phase, ready, container := "Running", "False", map[string]any{"running": map[string]any{}}

	if pod.Ready {
		ready = "True"
	}

	if pod.Waiting != "" {
		phase, container = "Pending", map[string]any{"waiting": map[string]any{"reason": pod.Waiting}}
	}

	publish(svc.s, k8s.NewStaticPodStatus(k8s.NamespaceName, svc.statusID(config)), func(r *k8s.StaticPodStatus) {
		r.TypedSpec().PodStatus = map[string]any{
			"phase": phase, "conditions": []any{map[string]any{"type": "Ready", "status": ready}},
			"containerStatuses": []any{map[string]any{"name": now.pod.spec.Containers[0].Name, "image": pod.Image, "ready": pod.Ready, "state": container}},
		}
	})
}

// staticPods returns the pod as the kubelet sees it, if there is one. It has no probe, so it is ready while its program runs.
func (svc *kineService) staticPods() []guest.StaticPod {
	now := svc.get()
	if now.pod == nil {
		return nil
	}

	pod := guest.StaticPod{Name: kineProgram, Image: now.pod.image(), Manifest: now.pod.encoded}

	switch faults := svc.s.node.Faults(); {
	case now.container != nil:
		pod.Ready = now.container.Running()
	case (faults.ImagePullFails || faults.DiskFull) && !svc.s.images.pulled(pod.Image):
		pod.Waiting = "ImagePullBackOff"
	default:
		pod.Waiting = "ContainerCreating"
	}

	return []guest.StaticPod{pod}
}

// stop ends the program with its machine.
func (svc *kineService) stop() {
	if c := svc.get().container; c != nil {
		c.Kill()
	}
}
