package machineconfig

import (
	"bytes"
	"cmp"
	"errors"
	"io"
	"slices"
	"strings"

	"go.yaml.in/yaml/v4"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/model/cluster/live"
)

// componentAt has the keys of v1alpha1, and the kinds of documents, under which components are configured.
var componentAt = map[string]string{
	"apiServer": "kube-apiserver", "KubeAPIServerConfig": "kube-apiserver",
	"controllerManager": "kube-controller-manager", "KubeControllerManagerConfig": "kube-controller-manager",
	"scheduler": "kube-scheduler", "KubeSchedulerConfig": "kube-scheduler",
	"proxy": "kube-proxy", "KubeProxyConfig": "kube-proxy",
	"kubelet": "kubelet", "KubeletConfig": "kubelet",
	"etcd": "etcd",
}

// PatchWithout returns a config patch without some flags, feature gates, admission plugins and fields of components; nil if it has none of them.
// Error: Invalid, without content, when it is no YAML.
func PatchWithout(patch []byte, settings []live.RefusedSetting) ([]byte, error) {
	var out bytes.Buffer
	r := removal{settings: settings}
	for decoder := yaml.NewDecoder(bytes.NewReader(patch)); ; {
		var doc yaml.Node
		err := decoder.Decode(&doc)
		if errors.Is(err, io.EOF) {
			break
		}
		var text []byte
		if err == nil {
			for _, root := range doc.Content {
				r.walk(root, "", "")
			}
			text, err = yaml.Marshal(&doc)
		}
		if err != nil {
			return nil, fault.New(fault.Invalid, "read a config patch", "it is no YAML")
		}
		out.WriteString("---\n")
		out.Write(text)
	}
	if !r.changed {
		return nil, nil
	}
	return out.Bytes(), nil
}

// removal takes settings out of a patch.
type removal struct {
	settings []live.RefusedSetting
	changed  bool
}

// has reports whether a setting is to be removed, and notes that.
func (r *removal) has(component, name string, kinds ...string) bool {
	same := func(s live.RefusedSetting) bool {
		return s.Component == component && slices.Contains(kinds, s.Kind) && strings.ReplaceAll(s.Name, "_", "-") == strings.ReplaceAll(name, "_", "-")
	}
	found := slices.ContainsFunc(r.settings, same)
	r.changed = r.changed || found
	return found
}

// walk edits a mapping that is the value of the key parent.
func (r *removal) walk(n *yaml.Node, component, parent string) {
	if n.Kind != yaml.MappingNode {
		return
	}
	for pair := range slices.Chunk(n.Content, 2) {
		if parent == "" && pair[0].Value == "kind" {
			component = componentAt[pair[1].Value]
		}
	}
	var kept []*yaml.Node
	for pair := range slices.Chunk(n.Content, 2) {
		switch key, value := pair[0].Value, pair[1]; {
		case parent == "extraArgs" && (r.has(component, key, "flag") || r.empties(component, value)):
		case parent == "featureGates" && r.has(component, key, "feature gate"):
		case (parent == "extraConfig" || parent == "config") && r.has(component, key, "field"):
		default:
			r.walk(value, cmp.Or(component, componentAt[key]), key)
			kept = append(kept, pair...)
		}
	}
	n.Content = kept
}

// empties takes feature gates, admission plugins and controllers out of the value of a flag, and reports whether nothing is left of it.
func (r *removal) empties(component string, value *yaml.Node) bool {
	if had := len(value.Content); value.Kind == yaml.SequenceNode {
		value.Content = slices.DeleteFunc(value.Content, func(item *yaml.Node) bool { return r.empties(component, item) })
		return had > 0 && len(value.Content) == 0
	}
	items := slices.DeleteFunc(strings.Split(value.Value, ","), func(item string) bool {
		name, _, _ := strings.Cut(item, "=")
		return r.has(component, strings.Trim(name, " +-"), "feature gate", "admission plugin", "controller")
	})
	value.Value = strings.Join(items, ",")
	return len(items) == 0
}
