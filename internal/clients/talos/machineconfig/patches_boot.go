package machineconfig

import (
	"fmt"
	"maps"
	"path"
	"slices"
	"strings"

	"github.com/siderolabs/talos/pkg/machinery/constants"
)

// files finds entries of machine.files at which the boot stops (Talos' task writeUserFiles).
func (n *inspection) files() {
	files, err := n.cfg.Machine().Files()
	if err != nil {
		return
	}
	const stops = "so nodes would not boot"
	created := map[string]bool{}
	for _, f := range files {
		name := f.Path()
		inVar := strings.HasPrefix(strings.TrimLeft(name, "/"), "var/")
		switch op := f.Op(); {
		case !slices.Contains([]string{"create", "overwrite", "append"}, op):
			n.problemIfNew("machine.files: %s has no op that Talos knows, %s; write create, overwrite or append", name, stops)
		case op != "create" && inVar && !created[name]:
			n.problemIfNew("machine.files: %s does not exist on a new machine, %s; write op: create", name, stops)
		case op == "create" && !inVar && path.Dir(name) != constants.ManifestsDirectory && name != "/etc/"+constants.CRICustomizationConfigPart:
			n.problemIfNew("machine.files: %s is outside /var, where Talos creates no files, %s; move it, or write op: overwrite if Talos has that file",
				name, stops)
		}
		created[name] = true
	}
}

// podSecurity finds an exemption that is listed twice, with which kube-apiserver exits. Patches append to these lists, and
// Talos' own has kube-system.
func (n *inspection) podSecurity() {
	for _, plugin := range n.cfg.K8sAdmissionControlPluginConfigs() {
		exemptions, _ := plugin.Configuration()["exemptions"].(map[string]any)
		if plugin.Name() != "PodSecurity" || !n.onControlPlane() {
			continue
		}
		for _, list := range slices.Sorted(maps.Keys(exemptions)) {
			entries, _ := exemptions[list].([]any)
			seen := map[string]int{}
			for _, e := range entries {
				if seen[fmt.Sprint(e)]++; seen[fmt.Sprint(e)] == 2 {
					n.problemIfNew("PodSecurity has %v twice in exemptions.%s, so kube-apiserver would not start; remove it: a patch adds to that list",
						e, list)
				}
			}
		}
	}
}
