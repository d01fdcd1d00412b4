package machineconfig

import (
	"reflect"
	"slices"
	"strings"

	coreconfig "github.com/siderolabs/talos/pkg/machinery/config"
	"github.com/siderolabs/talos/pkg/machinery/config/types/k8s"

	"github.com/ichor-project/ichor/internal/model/catalog"
	"github.com/ichor-project/ichor/internal/secrets"
)

// extensions returns those of a node's image whose settings Ichor adds. A cluster of 0.8.0 gets them with its next spec, as it does the
// isolation, and an imported one keeps its configs.
func (req RenderRequest) extensions() []string {
	_, ownImage := req.Pinned.OwnImageOf(req.NodeName)
	if ownImage || req.Spec.Talos.IsPlain() || !req.Spec.HasIsolation() || req.Spec.HasOwnImage(req.Group) {
		return nil
	}
	return req.Spec.TalosOf(req.Group).Extensions
}

// withExtensionSettings adds the kernel modules and the credential provider that extensions need, unless patches have set them.
func withExtensionSettings(cfg coreconfig.Provider, contract *coreconfig.VersionContract, extensions []string) (_ coreconfig.Provider, err error) {
	for _, e := range extensions {
		needs := catalog.NeedsOf(e)
		if len(needs.Modules) > 0 && !slices.Contains(modulesOf(cfg), needs.Modules[0]) {
			cfg, err = withModules(cfg, needs.Modules)
		}
		if len(needs.Registries) > 0 && credentialProviders(cfg) == nil {
			cfg, err = withCredentialProvider(cfg, contract, needs.Registries)
		}
		if err != nil {
			return nil, err
		}
	}
	return cfg, nil
}

func modulesOf(cfg coreconfig.Provider) (names []string) {
	for _, m := range cfg.KernelModuleConfigs() {
		names = append(names, m.Name())
	}
	return names
}

// withModules uses the form that each contract takes.
func withModules(cfg coreconfig.Provider, names []string) (coreconfig.Provider, error) {
	var modules []any
	for _, name := range names {
		if !slices.Contains(modulesOf(cfg), name) {
			modules = append(modules, map[string]any{"name": name})
		}
	}
	return merge(cfg, map[string]any{"machine": map[string]any{"kernel": map[string]any{"modules": modules}}})
}

// credentialProviders returns the kubelet's config for them; nil if it has none.
func credentialProviders(cfg coreconfig.Provider) map[string]any {
	if c := cfg.K8sCredentialProviderConfig(); c != nil && len(c.Configuration()) > 0 {
		return c.Configuration()
	}
	return nil
}

func withCredentialProvider(cfg coreconfig.Provider, contract *coreconfig.VersionContract, registries []string) (coreconfig.Provider, error) {
	providers := map[string]any{"apiVersion": "kubelet.config.k8s.io/v1", "kind": "CredentialProviderConfig", "providers": []any{map[string]any{
		"name": catalog.ECRProvider, "apiVersion": "credentialprovider.kubelet.k8s.io/v1", "matchImages": registries, "defaultCacheDuration": "12h",
	}}}
	if asDocument(cfg, contract, k8s.KubeletConfig) {
		return merge(cfg, map[string]any{"apiVersion": "v1alpha1", "kind": k8s.KubeCredentialProviderConfig, "configuration": providers})
	}
	return merge(cfg, map[string]any{"machine": map[string]any{"kubelet": map[string]any{"credentialProviderConfig": providers}}})
}

// ExtensionSettingsDiffer reports whether two configs differ in settings that have to match the image: kernel modules and credential
// providers. Error: Internal when one cannot be read.
func ExtensionSettingsDiffer(a, b secrets.Value) (bool, error) {
	x, err := ReadConfig(a.Reveal())
	if err != nil {
		return false, err
	}
	y, err := ReadConfig(b.Reveal())
	if err != nil {
		return false, err
	}
	return !slices.Equal(modulesOf(x), modulesOf(y)) || !reflect.DeepEqual(credentialProviders(x), credentialProviders(y)), nil
}

// image finds settings that do not reach the image of a node, and what the extensions of an imported cluster lack.
func (n *inspection) image() {
	talos, install := n.req.Spec.TalosOf(n.req.Group), n.cfg.Machine().Install()
	if len(install.ExtraKernelArgs()) > 0 && !n.isPlain() {
		n.problemIfNew("sets machine.install.extraKernelArgs, but the kernel arguments of a node are those of its image; move them to spec.talos.kernelArgs")
	}
	if !n.isPlain() {
		return
	}
	for _, e := range talos.Extensions {
		if modules := catalog.NeedsOf(e).Modules; len(modules) > 0 && !slices.Contains(modulesOf(n.cfg), modules[0]) {
			n.problemIfNew("leaves the extension %s without its kernel modules, so nodes would not finish booting; add the patch "+
				"{machine: {kernel: {modules: [{name: %s}]}}}", e, strings.Join(modules, "}, {name: "))
		}
	}
}
