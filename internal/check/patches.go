package check

import (
	"bytes"
	"slices"
	"strconv"
	"strings"

	"go.yaml.in/yaml/v4"

	"github.com/ichor-project/ichor/internal/cluster"
	"github.com/ichor-project/ichor/internal/plan"
)

// checkPatch checks the form of a config patch, and finds settings that Talos accepts and that keep a node
// from working. Settings that Talos does not accept are found by rendering (Options.Patches).
func checkPatch(s cluster.NamedSource, body []byte, spec cluster.Spec, p, flaws *cluster.Problems) {
	if isCloudInit(body) {
		p.Add(s.Field, "is cloud-init user data; write a strategic merge patch for Talos")
		return
	}
	docs, err := documents(body)
	switch {
	case err != nil:
		p.Add(s.Field, "is not YAML: %s", err)
	case len(docs) == 0:
		p.Add(s.Field, "has no document")
	}
	w := patchCheck{source: s, problems: p}
	if spec.Talos.IsPlain() { // an imported cluster may run with such settings
		w.problems = flaws
	}
	if v, why := parse(spec.Talos.Version, ""); why == "" {
		w.talos = v.Minor
	}
	if v, why := parse(spec.Kubernetes.Version, ""); why == "" {
		w.kubernetes = v.Minor
	}
	for _, d := range docs {
		switch d.Kind {
		case yaml.MappingNode:
			w.labels(d)
			w.taints(d)
			w.components(d)
		case yaml.SequenceNode:
			p.Add(s.Field, "is a list, as JSON patches are, which cannot change configs of several documents; write a strategic merge patch")
		default:
			p.Add(s.Field, "is not a config patch: line %d is not a mapping", d.Line)
		}
	}
}

func isCloudInit(body []byte) bool {
	return bytes.HasPrefix(bytes.TrimSpace(body), []byte("#cloud-config"))
}

// patchCheck checks the settings of Kubernetes in a patch. Its problems contain names of settings, never
// values.
type patchCheck struct {
	source cluster.NamedSource
	// talos and kubernetes are the minor versions of the spec; 0 when they are not valid.
	talos, kubernetes uint64
	problems          *cluster.Problems
}

func (w patchCheck) add(format string, args ...any) { w.problems.Add(w.source.Field, format, args...) }

// setting finds a setting in a document and returns its path, for messages. Since contract v1.14 it is in a
// document of the given kind, before that in the main document.
func setting(d *yaml.Node, older []string, kind, newer string) (n *yaml.Node, path string) {
	switch textAt(d, "kind") {
	case "":
		return nodeAt(d, older...), strings.Join(older, ".")
	case kind:
		return nodeAt(d, newer), kind + "." + newer
	}
	return nil, ""
}

// labels finds labels that Kubernetes refuses. Talos sets all labels of a worker in one request with the
// kubelet's credentials, so one refused label means that none is set.
func (w patchCheck) labels(d *yaml.Node) {
	if w.source.Role == cluster.RoleControlPlane {
		return // control planes set their labels with administrator credentials
	}
	labels, path := setting(d, []string{"machine", "nodeLabels"}, "KubeNodeConfig", "labels")
	for key, value := range pairs(labels) {
		if why := cluster.ForbiddenLabel(key); why != "" && value.Kind == yaml.ScalarNode {
			w.add("%s %s", cluster.JoinField(path, key), why)
		}
	}
}

// taints finds taints that a worker of Talos v1.13 would set after it has registered, which Kubernetes
// refuses together with its labels. Later versions register the node with its taints.
func (w patchCheck) taints(d *yaml.Node) {
	taints, path := setting(d, []string{"machine", "nodeTaints"}, "KubeNodeConfig", "taints")
	if w.source.Role == cluster.RoleControlPlane || w.talos != oldestTalos || taints == nil || len(taints.Content) == 0 {
		return
	}
	w.add("%s cannot be set by a worker of Talos v1.%d, since Kubernetes does not let nodes change their taints; use the field taints of the node group", path,
		w.talos)
}

// componentSettings are the places in a machine config that set flags of components of Kubernetes.
var componentSettings = []struct {
	name  string
	older []string
	kind  string
}{
	{plan.ComponentKubelet, []string{"machine", "kubelet"}, "KubeletConfig"},
	{plan.ComponentAPIServer, []string{"cluster", "apiServer"}, "KubeAPIServerConfig"},
	{plan.ComponentControllerManager, []string{"cluster", "controllerManager"}, "KubeControllerManagerConfig"},
	{plan.ComponentScheduler, []string{"cluster", "scheduler"}, "KubeSchedulerConfig"},
	{"kube-proxy", []string{"cluster", "proxy"}, "KubeProxyConfig"},
}

// components finds flags, feature gates and admission plugins that a component does not know. The component
// exits at once with them, and its node never joins.
func (w patchCheck) components(d *yaml.Node) {
	for _, c := range componentSettings {
		args, _ := setting(d, append(slices.Clone(c.older), "extraArgs"), c.kind, "extraArgs")
		config, _ := setting(d, append(slices.Clone(c.older), "extraConfig"), c.kind, "config")
		flags := map[string][]string{}
		for name, value := range pairs(args) {
			switch value.Kind {
			case yaml.ScalarNode:
				flags[name] = []string{value.Value}
			case yaml.SequenceNode:
				flags[name] = nil
				for _, item := range value.Content {
					flags[name] = append(flags[name], item.Value)
				}
			}
		}
		var gates []string
		for name := range pairs(nodeAt(config, "featureGates")) {
			gates = append(gates, name)
		}
		for _, n := range plan.StartOptions(flags, gates) {
			w.startOption(c.name, n)
		}
		if c.name == plan.ComponentKubelet {
			w.kubeletLabels(flags["node-labels"])
		}
	}
}

func (w patchCheck) startOption(component string, n plan.StartOption) {
	newest := minorNumber(plan.NewestKnownKubernetes)
	gone, known := n.RemovedIn(component)
	switch {
	case w.kubernetes > newest: // this Ichor does not know its names
	case !known:
		hint := ""
		if meant := cluster.Closest(n.Name, n.KnownNames(component)); meant != "" {
			hint = "; did you mean " + meant + "?"
		}
		w.add("sets the %s %s, which %s does not know, so it would not start%s", n.Kind, n.Name, component, hint)
	case gone != "" && w.kubernetes >= minorNumber(gone):
		w.add("sets the %s %s, which %s no longer has since Kubernetes %s, so it would not start; remove it", n.Kind, n.Name, component, gone)
	}
}

// kubeletLabels finds labels that the kubelet refuses in its flag node-labels: it does not start with them.
func (w patchCheck) kubeletLabels(values []string) {
	for pair := range strings.SplitSeq(strings.Join(values, ","), ",") {
		key, _, _ := strings.Cut(strings.TrimSpace(pair), "=")
		if why := cluster.ForbiddenLabel(key); why != "" {
			w.add("the kubelet's flag node-labels: %s %s", key, why)
		}
	}
}

// minorNumber returns 36 for "1.36" and for "v1.36".
func minorNumber(minor string) uint64 {
	_, after, _ := strings.Cut(minor, ".")
	n, _ := strconv.ParseUint(after, 10, 32) // of a constant, or checked before
	return n
}
