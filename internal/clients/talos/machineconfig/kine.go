package machineconfig

import (
	"cmp"
	"slices"
	"strings"

	coreconfig "github.com/siderolabs/talos/pkg/machinery/config"
	"github.com/siderolabs/talos/pkg/machinery/config/types/k8s"
	"github.com/siderolabs/talos/pkg/machinery/config/types/meta"
	"github.com/siderolabs/talos/pkg/machinery/config/types/v1alpha1"
	"github.com/siderolabs/talos/pkg/machinery/constants"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/secrets"
)

// What a control plane has for kine. cmd/ichor-kine reads the variables and the keys, and writes the egress file.
const (
	kinePod = "ichor-kine"
	// kineShared is the only folder of the host that Talos mounts writable into kube-apiserver's pod. Only that pod's user may enter it.
	kineShared = constants.KubernetesAuditLogDir
	kineEgress = kineShared + "/kine-egress.yaml"
	// kineFolder is below one that only root may enter, so its file is readable only where it is mounted.
	kineFolder = "/var/lib/ichor-kine"
	kineKeys   = kineFolder + "/keys.pem"
	// kineData has the SQLite database. It is not in kineShared, which collectors of the audit log read.
	kineData       = kineFolder + "-data"
	generationFlag = "--generation="
	egressFlag     = "egress-selector-config-file"

	kineURLVariable = "KINE_SEALED_URL"
	kineCAVariable  = "KINE_DATABASE_CA"
	opKine          = "give the machine config its datastore"
)

// Kine is what a control plane's config says about its datastore.
type Kine struct {
	// ClusterUID is the owner that the database must name.
	ClusterUID string
	Image      string
	Database   secrets.Database
	// Generation is that of the replica of a SQLite database; 0 for PostgreSQL.
	Generation int
}

// WithKine returns a control plane's config, base or complete, with other settings of kine. Only the static pod changes, which needs no reboot.
// The same arguments give the same bytes. Errors: Internal for a config without kine.
func WithKine(config secrets.Value, k Kine) (secrets.Value, error) {
	cfg, err := ReadConfig(config.Reveal())
	if err != nil {
		return secrets.Value{}, err
	}
	if len(kinePods(cfg)) != 1 {
		return secrets.Value{}, fault.New(fault.Internal, opKine, "it has no pod %s", kinePod)
	}
	if cfg, err = putKine(cfg, k); err != nil {
		return secrets.Value{}, fault.New(fault.Internal, opKine, "%s", Explain(err))
	}
	raw, err := Encode(cfg)
	return secrets.NewValue(raw), err
}

// KineOf reads the settings of kine from a control plane's config. Errors: NotFound for a config without kine.
func KineOf(config secrets.Value) (Kine, error) {
	const op = "read the datastore of a machine config"
	cfg, err := ReadConfig(config.Reveal())
	if err != nil {
		return Kine{}, err
	}
	pods := kinePods(cfg)
	if len(pods) == 0 {
		return Kine{}, fault.New(fault.NotFound, op, "it has no pod %s", kinePod)
	}
	container, _ := first(at(pods[0], "spec", "containers")).(map[string]any)
	uid, _ := first(container["args"]).(string)
	out := Kine{ClusterUID: strings.TrimPrefix(uid, "--cluster-uid=")}
	out.Generation = generationOf(container)
	out.Image, _ = container["image"].(string)
	out.Database.CA = variableOf(container, kineCAVariable)
	keys, err := kineKeysOf(cfg)
	if err == nil {
		out.Database.URL, err = keys.open(variableOf(container, kineURLVariable))
	}
	return out, fault.Wrap(fault.Internal, op, err)
}

// addKine leads the storage connections of a generated config's API server to kine. The pod has no database until WithKine names one.
func (req RenderRequest) addKine(cfg coreconfig.Provider, contract *coreconfig.VersionContract) (coreconfig.Provider, error) {
	if !req.Spec.RunsKine() || req.Role != cluster.RoleControlPlane {
		return cfg, nil
	}
	args := map[string]any{egressFlag: kineEgress}
	patch := map[string]any{"cluster": map[string]any{"apiServer": map[string]any{"extraArgs": args}}}
	if contract.MultidocKubernetesConfigSupported() {
		patch = map[string]any{"apiVersion": "v1alpha1", "kind": k8s.KubeAPIServerConfig, "extraArgs": args}
	}
	cfg, err := merge(cfg, patch)
	if err != nil {
		return nil, err
	}
	keys, err := kineKeysOf(cfg)
	if err != nil {
		return nil, err
	}
	file, err := keys.file()
	if err != nil {
		return nil, err
	}
	if cfg, err = merge(cfg, map[string]any{"machine": map[string]any{"files": []any{
		map[string]any{"path": kineKeys, "op": "create", "permissions": 0o444, "content": file},
	}}}); err != nil {
		return nil, err
	}
	k := Kine{ClusterUID: req.Cluster.UID, Image: req.Spec.Kine.Image}
	if req.Spec.HasReplica() {
		k.Generation = 1
	}
	return putKine(cfg, k)
}

// putKine replaces the pod in its place, or adds it. It is in the first document, with which some machines boot.
//
//nolint:staticcheck // the form that every contract has
func putKine(cfg coreconfig.Provider, k Kine) (coreconfig.Provider, error) {
	keys, err := kineKeysOf(cfg)
	if err != nil {
		return nil, err
	}
	sealed, err := keys.seal(k.Database.URL)
	if err != nil {
		return nil, err
	}
	pod := meta.Unstructured{Object: k.pod(sealed)}
	return cfg.PatchV1Alpha1(func(c *v1alpha1.Config) error {
		pods := c.MachineConfig.MachinePods
		if i := slices.IndexFunc(pods, func(p meta.Unstructured) bool { return isKinePod(p.Object) }); i >= 0 {
			pods[i] = pod
		} else {
			c.MachineConfig.MachinePods = append(pods, pod)
		}
		return nil
	})
}

func isKinePod(pod map[string]any) bool { return at(pod, "metadata", "name") == kinePod }

func kinePods(cfg coreconfig.Provider) (out []map[string]any) {
	for _, p := range cfg.K8sStaticPodConfigs() {
		if isKinePod(p.Pod()) || p.Name() == "kube-system-"+kinePod { // Talos keeps one pod of a name
			out = append(out, p.Pod())
		}
	}
	return out
}

// withoutKineKeys hides the keys of kine, which Talos does not know as secrets.
//
//nolint:staticcheck // see putKine
func withoutKineKeys(cfg coreconfig.Provider) (coreconfig.Provider, error) {
	if len(kinePods(cfg)) == 0 {
		return cfg, nil
	}
	return cfg.PatchV1Alpha1(func(c *v1alpha1.Config) error {
		for _, f := range c.MachineConfig.MachineFiles {
			if f.FilePath == kineKeys {
				f.FileContent = "-"
			}
		}
		return nil
	})
}

// at returns a value in nested maps; nil if there is none.
func at(tree any, keys ...string) any {
	for _, key := range keys {
		m, _ := tree.(map[string]any)
		tree = m[key]
	}
	return tree
}

func first(list any) any {
	if l, _ := list.([]any); len(l) > 0 {
		return l[0]
	}
	return nil
}

func variableOf(container map[string]any, name string) (value string) {
	env, _ := container["env"].([]any)
	for _, e := range env {
		if text, _ := at(e, "value").(string); at(e, "name") == name {
			value = cmp.Or(text, value)
		}
	}
	return value
}
