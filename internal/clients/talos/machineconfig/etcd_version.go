package machineconfig

import (
	"slices"
	"strings"

	coreconfig "github.com/siderolabs/talos/pkg/machinery/config"
	"github.com/siderolabs/talos/pkg/machinery/config/configloader"
	"github.com/siderolabs/talos/pkg/machinery/config/types/v1alpha1"

	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/cluster/decode"
	"github.com/ichor-project/ichor/internal/model/plan/upgradeplan"
	"github.com/ichor-project/ichor/internal/model/program"
)

// etcdImage returns the image that a config or a patch names. Machinery's getter would answer with the default of its own
// version of Talos.
func etcdImage(cfg coreconfig.Provider) string {
	for _, document := range cfg.Documents() {
		if c, ok := document.(*v1alpha1.Config); ok && c.ClusterConfig != nil && c.ClusterConfig.EtcdConfig != nil {
			return c.ClusterConfig.EtcdConfig.ContainerImage
		}
	}
	return ""
}

// etcdVersion returns the minor of etcd in an image, or in Talos if there is no image. It is empty if the tag does not tell.
func etcdVersion(image, talos string) string {
	if image == "" {
		return upgradeplan.EtcdOf(talos)
	}
	if minor := minorOf(tagOf(image)); strings.HasPrefix(minor, "3.") {
		return minor
	}
	return ""
}

// EtcdOfSpec returns the minor version of etcd on the control planes of a spec, which is empty if it is not known, and the
// field of the patch that names an image, if one does. bodies are its documents by field.
func EtcdOfSpec(spec cluster.Spec, bodies map[string][]byte) (version, field string) {
	for _, s := range slices.Backward(spec.PatchesOf(cluster.RoleControlPlane, "")) {
		body, ok := bodies[s.Field]
		if !ok || decode.Expansion(body) != nil {
			return "", ""
		}
		patch, err := configloader.NewFromBytes(body, configloader.WithAllowPatchDelete(), configloader.WithNoValidation())
		if err == nil && etcdImage(patch) != "" {
			return etcdVersion(etcdImage(patch), spec.Talos.Version), s.Field
		}
	}
	return upgradeplan.EtcdOf(spec.Talos.Version), ""
}

// RefusedEtcdChange says why a minor version of etcd cannot follow that of a cluster's recorded spec, or nothing.
func RefusedEtcdChange(version string, recorded cluster.Spec, bodies map[string][]byte) string {
	runs, _ := EtcdOfSpec(recorded, bodies)
	// An image that is ahead of its Talos may never have started. Minors of etcd have one digit.
	if r, refused := program.RefusedEtcd(version, min(runs, upgradeplan.EtcdOf(recorded.Talos.Version))); refused && version != runs {
		return r.String()
	}
	return ""
}
