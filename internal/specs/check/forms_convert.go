package check

import (
	"cmp"
	"slices"
	"strconv"
	"strings"

	"go.yaml.in/yaml/v4"
)

// documentsFor returns the contents of the documents that say what a value of the setting says; none for a default that they cannot express.
func (m movedSetting) documentsFor(value *yaml.Node) (docs []*yaml.Node, note string) {
	switch on, isBool := boolOf(value); {
	case m.convert != nil:
		docs, note = m.convert(value)
		return docs, cmp.Or(note, m.note)
	case m.opposite && isBool:
		return one(below(m.to, plain(strconv.FormatBool(!on)))), m.note
	case m.to == "":
		return one(value), m.note
	}
	return one(below(m.to, value)), m.note
}

// timeServers converts what is left of machine.time. The older form names devices for PTP as servers, and replaces the default.
func timeServers(time *yaml.Node) ([]*yaml.Node, string) {
	servers := nodeAt(time, "servers")
	if servers == nil || len(servers.Content) == 0 {
		return nil, ""
	}
	if strings.HasPrefix(servers.Content[0].Value, "/dev/") {
		return one(merged(below("ntp", deletion()), below("ptp.devices", servers))), ""
	}
	return one(below("ntp.servers", servers)), "that adds to the default server, unless an earlier patch is " +
		patchText("TimeSyncConfig", below("ntp.servers", deletion()))
}

func nameServers(addresses *yaml.Node) ([]*yaml.Node, string) {
	list := &yaml.Node{Kind: yaml.SequenceNode}
	for _, a := range addresses.Content {
		list.Content = append(list.Content, below("address", a))
	}
	return one(below("nameservers", list)), ""
}

// hostDNS turns forwarding off with the rest, since Talos refuses it alone.
func hostDNS(settings *yaml.Node) ([]*yaml.Node, string) {
	if isBool(nodeAt(settings, "enabled"), false) {
		settings = merged(below("forwardKubeDNSToHost", plain("false")), settings)
	}
	return one(below("hostDNS", settings)), ""
}

func kubePrism(settings *yaml.Node) ([]*yaml.Node, string) {
	if isBool(nodeAt(settings, "enabled"), false) {
		return one(deletion()), "that turns KubePrism off"
	}
	if port := nodeAt(settings, "port"); port != nil {
		return one(below("port", port)), ""
	}
	return nil, ""
}

func scheduling(allowed *yaml.Node) ([]*yaml.Node, string) {
	if !isBool(allowed, true) {
		return nil, ""
	}
	return one(below("taints", mapping("node-role.kubernetes.io/control-plane", deletion()))), ""
}

func cni(settings *yaml.Node) ([]*yaml.Node, string) {
	if name := textAt(settings, "name"); name == "" || name == "flannel" {
		return nil, ""
	}
	return one(deletion()), "that turns Flannel off, and another CNI goes into spec.addons or spec.manifests"
}

func discovery(settings *yaml.Node) ([]*yaml.Node, string) {
	name, note := below("name", plain("default")), ""
	if isBool(nodeAt(settings, "registries", "kubernetes", "disabled"), false) {
		note = "its registry kubernetes " + noSuchForm
	}
	if isBool(nodeAt(settings, "enabled"), false) || isBool(nodeAt(settings, "registries", "service", "disabled"), true) {
		return one(merged(name, deletion())), strings.TrimSuffix("that turns discovery off; "+note, "; ")
	}
	if endpoint := nodeAt(settings, "registries", "service", "endpoint"); endpoint != nil {
		return one(merged(name, below("endpoint", endpoint))), note
	}
	return nil, note
}

// eachElement makes a document of each element of a list.
func eachElement(list *yaml.Node) ([]*yaml.Node, string) { return list.Content, "" }

func boolOf(n *yaml.Node) (value, ok bool) {
	ok = n != nil && n.ShortTag() != "!!null" && n.Decode(&value) == nil
	return value, ok
}

func isBool(n *yaml.Node, want bool) bool {
	value, ok := boolOf(n)
	return ok && value == want
}

func one(doc *yaml.Node) []*yaml.Node { return []*yaml.Node{doc} }

func plain(text string) *yaml.Node { return &yaml.Node{Kind: yaml.ScalarNode, Value: text} }

func deletion() *yaml.Node { return mapping("$patch", plain("delete")) }

func mapping(key string, value *yaml.Node) *yaml.Node {
	return &yaml.Node{Kind: yaml.MappingNode, Content: []*yaml.Node{plain(key), value}}
}

// below returns nested mappings with a value at a path.
func below(path string, value *yaml.Node) *yaml.Node {
	for _, key := range slices.Backward(strings.Split(path, ".")) {
		value = mapping(key, value)
	}
	return value
}

// merged returns the keys of two mappings together. Of other values the second counts.
func merged(a, b *yaml.Node) *yaml.Node {
	if a == nil || a.Kind != yaml.MappingNode || b.Kind != yaml.MappingNode {
		return b
	}
	out := &yaml.Node{Kind: yaml.MappingNode}
	for key, value := range pairs(a) {
		if nodeAt(b, key) == nil {
			out.Content = append(out.Content, plain(key), value)
		}
	}
	for key, value := range pairs(b) {
		out.Content = append(out.Content, plain(key), merged(nodeAt(a, key), value))
	}
	return out
}
