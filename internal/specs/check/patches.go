package check

import (
	"bytes"
	"strconv"
	"strings"

	"go.yaml.in/yaml/v4"

	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/cluster/input"
	"github.com/ichor-project/ichor/internal/model/cluster/validate"
)

// checkPatch checks the form of a config patch, and finds settings that Talos accepts and that keep a node
// from working. Settings that Talos does not accept are found by rendering (Options.Patches).
func checkPatch(s cluster.NamedSource, body []byte, spec cluster.Spec, p, ifNew *input.Problems) {
	if isCloudInit(body) {
		p.Add(s.Field, "is cloud-init user data; write a strategic merge patch for Talos")
		return
	}
	docs, err := documents(body)
	switch {
	case err != nil:
		p.Add(s.Field, "%s", err)
	case len(docs) == 0:
		p.Add(s.Field, "has no document")
	}
	w := patchCheck{source: s, problems: p}
	if spec.Talos.IsPlain() { // an imported cluster may run with such settings
		w.problems = ifNew
	}
	if v, why := parse(spec.Talos.Version, ""); why == "" {
		w.talos = v.Minor
	}
	for _, d := range docs {
		switch d.Kind {
		case yaml.MappingNode:
			w.labels(d)
			w.taints(d)
			w.kubeletLabels(d)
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
	// talos is the minor version of the spec; 0 when it is not valid.
	talos    uint64
	problems *input.Problems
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
		if why := validate.ForbiddenLabel(key); why != "" && value.Kind == yaml.ScalarNode {
			w.add("%s %s", input.JoinField(path, key), why)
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

// kubeletLabels finds labels that the kubelet refuses in its flag node-labels: it does not start with them.
func (w patchCheck) kubeletLabels(d *yaml.Node) {
	args, _ := setting(d, []string{"machine", "kubelet", "extraArgs"}, "KubeletConfig", "extraArgs")
	var values []string
	for name, value := range pairs(args) {
		if name == "node-labels" || name == "node_labels" {
			values = append(values, value.Value)
			for _, item := range value.Content {
				values = append(values, item.Value)
			}
		}
	}
	for pair := range strings.SplitSeq(strings.Join(values, ","), ",") {
		key, _, _ := strings.Cut(strings.TrimSpace(pair), "=")
		if why := validate.ForbiddenLabel(key); why != "" {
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
