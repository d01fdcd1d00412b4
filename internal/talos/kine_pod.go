package talos

import (
	"github.com/ichor-project/ichor/internal/cluster"
	"github.com/ichor-project/ichor/internal/fault"
	"github.com/ichor-project/ichor/internal/secrets"
)

// kineVersion is the annotation that tells a mirror pod of kine from one with other settings.
const kineVersion = "ichor.dev/kine-settings"

// version is made only of what the pod shows anyway.
func (k Kine) version(sealedURL string) string {
	return cluster.Digest([]byte(k.Image + "\n" + sealedURL + "\n" + k.Database.CA))[:16]
}

// KinePod returns the name and the annotations of the mirror pod of a control plane's kine. Errors: NotFound for a config without kine.
func KinePod(config secrets.Value) (cluster.SystemPod, error) {
	cfg, err := readConfig(config.Reveal())
	if err != nil {
		return cluster.SystemPod{}, err
	}
	pods := kinePods(cfg)
	if len(pods) == 0 {
		return cluster.SystemPod{}, fault.New(fault.NotFound, "read the datastore of a machine config", "it has no pod %s", kinePod)
	}
	version, _ := at(pods[0], "metadata", "annotations", kineVersion).(string)
	return cluster.SystemPod{Of: kinePod, Static: true, Annotations: map[string]string{kineVersion: version}}, nil
}
