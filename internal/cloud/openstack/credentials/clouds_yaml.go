package credentials

import (
	"cmp"
	"maps"
	"slices"
	"strings"

	"go.yaml.in/yaml/v4"

	"github.com/ichor-project/ichor/internal/model/cluster/decode"
)

// clouds are the entries of a clouds.yaml or secure.yaml, by name.
type clouds map[string]settings

// readClouds returns none for a file without the key clouds.
func readClouds(source string, text []byte) (clouds, error) {
	var root yaml.Node
	if err := yaml.Unmarshal(text, &root); err != nil {
		p := decode.SyntaxProblem(text, err)
		return nil, invalid(source, p.Line, "%s", p.Reason)
	}
	if p := new(decode.ExpansionLimiter).Node(&root); p != nil {
		return nil, invalid(source, p.Line, "%s %s", p.Field, p.Reason)
	}
	out := clouds{}
	if len(root.Content) == 0 || root.Content[0].Kind != yaml.MappingNode {
		return out, nil
	}
	top, err := mapping(source, "the file", *root.Content[0])
	if err != nil {
		return nil, err
	}
	entries, err := mapping(source, "clouds", top["clouds"])
	if err != nil {
		return nil, err
	}
	for _, name := range slices.Sorted(maps.Keys(entries)) {
		s := settings{source: source + " (cloud " + name + ")", values: map[string]setting{}, regions: map[string]map[string]setting{}}
		if err := s.read(s.values, entries[name], ""); err != nil {
			return nil, err
		}
		out[name] = s
	}
	return out, nil
}

// read adds the keys of a cloud, or of its auth, to values. Values keep their spelling, so that a password such as 0123 is no number.
func (s settings) read(values map[string]setting, node yaml.Node, prefix string) error {
	fields, err := mapping(s.source, cmp.Or(strings.TrimSuffix(prefix, "."), "the cloud"), node)
	if err != nil {
		return err
	}
	for name, n := range fields {
		v := setting{name: prefix + name, source: s.source, line: n.Line}
		switch n = resolved(n); {
		case n.Kind != yaml.ScalarNode, !strings.HasPrefix(n.ShortTag(), "!!"):
			v.unknown = "is not a text; put its value in single quotes"
		case n.ShortTag() != "!!null":
			v.text = n.Value
			if n.Style&(yaml.LiteralStyle|yaml.FoldedStyle) != 0 {
				v.text = strings.TrimRight(v.text, "\n")
			}
		}
		overlay(values, map[string]setting{strings.ReplaceAll(name, "-", "_"): v})
	}
	if prefix != "" {
		return nil
	}
	if err := s.read(values, fields["auth"], "auth."); err != nil {
		return err
	}
	if s.regions == nil { // the values of a region, where an alias could lead back to the list
		return nil
	}
	return s.readRegions(resolved(fields["regions"]))
}

// readRegions reads a list of names, or of mappings with a name and the values that differ.
func (s settings) readRegions(list yaml.Node) error {
	for _, item := range list.Content {
		n, values := resolved(*item), map[string]setting{}
		if n.Kind == yaml.MappingNode {
			fields, err := mapping(s.source, "a region", n)
			if err != nil {
				return err
			}
			if err := (settings{source: s.source}).read(values, fields["values"], ""); err != nil {
				return err
			}
			n = resolved(fields["name"])
		}
		if n.Value == "" || list.Kind != yaml.SequenceNode {
			return invalid(s.source, item.Line, "regions must be a list of names, such as [RegionOne, RegionTwo]")
		}
		s.regions[n.Value] = values
	}
	return nil
}

// mapping returns the fields of a node, with those of merged anchors; none if the node is missing or null.
func mapping(source, what string, n yaml.Node) (map[string]yaml.Node, error) {
	var out map[string]yaml.Node
	if n = resolved(n); n.IsZero() {
		return out, nil
	}
	if n.Decode(&out) != nil { // its message may quote a value
		return nil, invalid(source, n.Line, "%s must have lines of the form key: value, with each key once; check their indentation", what)
	}
	return out, nil
}

func resolved(n yaml.Node) yaml.Node {
	if n.Alias != nil {
		return *n.Alias
	}
	return n
}

// merge adds the values of secure.yaml, which take precedence.
func (all clouds) merge(secure clouds) {
	for name, s := range secure {
		if has, ok := all[name]; ok {
			overlay(has.values, s.values)
		} else {
			all[name] = s
		}
	}
}

// choose returns the cloud with a name, or the only one, or the only one in a region: some vendors' files have a cloud for each region.
func (all clouds) choose(source, name, region, advice string) (settings, error) {
	names := slices.Sorted(maps.Keys(all))
	inRegion := slices.DeleteFunc(slices.Clone(names), func(n string) bool {
		_, listed := all[n].regions[region]
		return region == "" || !listed && all[n].text("region_name") != region
	})
	switch s, ok := all[name]; {
	case ok:
		return s, nil
	case name != "":
		return settings{}, invalid(source, 0, "has no cloud %q; write one of %s after chain: or in OS_CLOUD", name, strings.Join(names, ", "))
	case len(names) == 1:
		return all[names[0]], nil
	case len(inRegion) == 1:
		return all[inRegion[0]], nil
	}
	return settings{}, invalid(source, 0, "has the clouds %s; %s, or set spec.cloud.region to a region that only one of them has",
		strings.Join(names, ", "), advice)
}
