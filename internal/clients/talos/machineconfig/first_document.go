package machineconfig

import (
	"slices"
	"strings"

	coreconfig "github.com/siderolabs/talos/pkg/machinery/config"
	"github.com/siderolabs/talos/pkg/machinery/config/config"
	"github.com/siderolabs/talos/pkg/machinery/config/container"
	"github.com/siderolabs/talos/pkg/machinery/config/types/block"
	"github.com/siderolabs/talos/pkg/machinery/config/types/k8s"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/base/remedy"
	"github.com/ichor-project/ichor/internal/model/catalog"
	"github.com/ichor-project/ichor/internal/model/cluster"
)

// FirstContract is the newest config version contract whose first document is enough
// for a machine to boot: later ones spread it over a score of documents.
const FirstContract = "v1.13"

// registerNode is the kubelet's own switch (KubeletConfiguration v1beta1).
const registerNode = "registerNode"

// firstDocument is the first document of a complete config, for clouds whose user data is one
// YAML document. The rest, the firewall's rules among it, comes by Complete. Until then
// the kubelet does not register, so that no pod runs and nothing listens but what asks
// for a certificate: the machine API, the kubelet and, on a control plane, etcd, trustd
// and the Kubernetes API. The kubelet runs all the same, since a worker's machine API has
// no certificate before the node has found a control plane.
func firstDocument(cfg coreconfig.Provider, on cluster.Cloud) (coreconfig.Provider, error) {
	const op = "take the first document of a machine config"
	known, _ := catalog.Named(on.Provider)
	setting := known.Environment.OneDocument
	name, _, _ := strings.Cut(setting, "=")
	variable := "ICHOR_" + strings.ToUpper(strings.ReplaceAll(name, "-", "_"))
	has := func(kind string) bool {
		return slices.ContainsFunc(cfg.Documents(), func(d config.Document) bool { return d.Kind() == kind })
	}
	if has(k8s.KubeClusterConfig) {
		return nil, fault.New(fault.Invalid, op,
			"spec.talos.contract: must be %s for a machine to boot with one document; start the worker without --%s "+
				"(locally: %s), or make a new cluster", FirstContract, setting, remedy.ForgetVariables(variable))
	}
	if has(block.VolumeConfigKind) {
		return nil, fault.New(fault.Invalid, op,
			"spec.talos.patches: a %s has to be there at the first boot, and the worker is set to send the first document alone "+
				"(--%s)", block.VolumeConfigKind, setting)
	}
	// Host name and time servers have an older form as well; no service begins without
	// the time.
	clock := map[string]any{}
	if t := cfg.NetworkTimeSyncConfig(); t != nil {
		clock = map[string]any{"disabled": t.Disabled(), "servers": t.Servers()}
	}
	one, err := merge(container.NewV1Alpha1(cfg.RawV1Alpha1().DeepCopy()), map[string]any{"machine": map[string]any{
		"time":    clock,
		"network": map[string]any{"hostname": cfg.NetworkHostnameConfig().Hostname()},
		"kubelet": map[string]any{"extraConfig": map[string]any{registerNode: false}},
	}})
	if err != nil {
		return nil, fault.New(fault.Internal, op, "%s", Explain(err))
	}
	if message := Validate(one); message != "" {
		return nil, fault.New(fault.Invalid, op, "%s", message)
	}
	return one, nil
}

// IsFirstDocument recognises the result of firstDocument: a complete config has more documents.
func IsFirstDocument(cfg coreconfig.Provider) bool {
	k := cfg.K8sKubeletConfig()
	return len(cfg.Documents()) == 1 && k != nil && k.ExtraConfig()[registerNode] == false
}
