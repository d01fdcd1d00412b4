package kubelet

import (
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
)

// zoneKeys are the keys of the topology that drivers for volumes answer to NodeGetInfo, by their images. Those that a
// node has anyway are left out.
var zoneKeys = map[string]string{
	"/aws-ebs-csi-driver:":    "topology.ebs.csi.aws.com/zone",
	"/cinder-csi-plugin:":     "topology.cinder.csi.openstack.org/zone",
	"/cloudscale-csi-plugin:": "csi.cloudscale.ch/zone",
}

// driverLabels are the labels that a kubelet sets for the drivers that have registered with it: those whose pod runs
// with a registrar. The zone is the one that the cloud controller has found.
func (p *podSet) driverLabels(node *corev1.Node) map[string]string {
	out, zone := map[string]string{}, node.Labels[corev1.LabelTopologyZone]
	for _, pod := range p.list() {
		has := func(image string) bool {
			return slices.ContainsFunc(pod.Spec.Containers, func(c corev1.Container) bool { return strings.Contains(c.Image, image) })
		}
		if zone == "" || pod.Status.Phase != corev1.PodRunning || !has("node-driver-registrar:") {
			continue
		}
		for image, key := range zoneKeys {
			if has(image) {
				out[key] = zone
			}
		}
	}
	return out
}
