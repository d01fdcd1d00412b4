package machineconfig

import (
	"strconv"
	"strings"

	"github.com/siderolabs/talos/pkg/machinery/constants"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/cluster/live"
	"github.com/ichor-project/ichor/internal/secrets"
)

// kineVersion is the annotation that tells a mirror pod of kine from one with other settings.
const kineVersion = "ichor.dev/kine-settings"

// pod runs as the API server's user, whose folder it shares. It sees the host's processes, to end an API server whose cache is
// ahead of the database. It opens no port.
func (k Kine) pod(sealedURL string) map[string]any {
	type m = map[string]any
	env := []any{m{"name": kineURLVariable, "value": sealedURL}}
	if k.Database.CA != "" {
		env = append(env, m{"name": kineCAVariable, "value": k.Database.CA})
	}
	args := []any{"--cluster-uid=" + k.ClusterUID, "--keys=" + kineKeys, "--folder=" + kineShared}
	mounts := []any{m{"name": "keys", "mountPath": kineFolder, "readOnly": true}, m{"name": "shared", "mountPath": kineShared}}
	volumes := []any{m{"name": "keys", "hostPath": m{"path": kineFolder}}, m{"name": "shared", "hostPath": m{"path": kineShared}}}
	spec := m{
		"hostNetwork": true, "hostPID": true, "priorityClassName": "system-node-critical", "priority": 2000001000,
		"securityContext": m{
			"runAsNonRoot": true, "runAsUser": constants.KubernetesAPIServerRunUser, "runAsGroup": constants.KubernetesAPIServerRunGroup,
		},
	}
	if k.Generation > 0 {
		data := m{"name": "data", "mountPath": kineData}
		args = append(args, "--data="+kineData, generationFlag+strconv.Itoa(k.Generation))
		mounts, volumes = append(mounts, data), append(volumes, m{"name": "data", "hostPath": m{"path": kineData}})
		asRoot := confined(m{"drop": []any{"ALL"}, "add": []any{"CHOWN"}}) // containerd creates the folder for root
		asRoot["runAsNonRoot"], asRoot["runAsUser"] = false, 0
		spec["initContainers"] = []any{m{
			"name": "chown", "image": k.Image, "workingDir": "/", "securityContext": asRoot, "volumeMounts": []any{data},
			"args": []any{"--data=" + kineData, "--chown=" + strconv.Itoa(constants.KubernetesAPIServerRunUser)},
		}}
	}
	spec["volumes"], spec["containers"] = volumes, []any{m{
		"name": "kine", "image": k.Image, "env": env, "workingDir": "/", // that of the image is another user's
		"args": args, "resources": m{"requests": m{"cpu": "100m", "memory": "128Mi"}},
		"securityContext": confined(m{"drop": []any{"ALL"}}), "volumeMounts": mounts,
	}}
	return m{
		"apiVersion": "v1", "kind": "Pod", "spec": spec,
		"metadata": m{
			"name": kinePod, "namespace": "kube-system", "labels": m{"tier": "control-plane", "k8s-app": kinePod},
			"annotations": m{kineVersion: k.version(sealedURL)},
		},
	}
}

// confined returns the security context of a container.
func confined(capabilities map[string]any) map[string]any {
	return map[string]any{
		"allowPrivilegeEscalation": false, "readOnlyRootFilesystem": true, "capabilities": capabilities,
		"seccompProfile": map[string]any{"type": "RuntimeDefault"},
	}
}

func generationOf(container map[string]any) (generation int) {
	args, _ := container["args"].([]any)
	for _, arg := range args {
		if text, _ := arg.(string); strings.HasPrefix(text, generationFlag) {
			generation, _ = strconv.Atoi(text[len(generationFlag):]) // anything else differs from the record
		}
	}
	return generation
}

// version is made only of what the pod shows anyway.
func (k Kine) version(sealedURL string) string {
	return cluster.Digest([]byte(k.Image + "\n" + sealedURL + "\n" + k.Database.CA))[:16]
}

// KinePod returns the name and the annotations of the mirror pod of a control plane's kine. Errors: NotFound for a config without kine.
func KinePod(config secrets.Value) (live.SystemPod, error) {
	cfg, err := ReadConfig(config.Reveal())
	if err != nil {
		return live.SystemPod{}, err
	}
	pods := kinePods(cfg)
	if len(pods) == 0 {
		return live.SystemPod{}, fault.New(fault.NotFound, "read the datastore of a machine config", "it has no pod %s", kinePod)
	}
	version, _ := at(pods[0], "metadata", "annotations", kineVersion).(string)
	return live.SystemPod{Of: kinePod, Static: true, Annotations: map[string]string{kineVersion: version}}, nil
}
