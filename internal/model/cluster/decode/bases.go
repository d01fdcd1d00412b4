package decode

import (
	"fmt"
	"path"
	"reflect"
	"slices"
	"strings"

	"go.yaml.in/yaml/v4"

	"github.com/ichor-project/ichor/internal/base/remedy"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/cluster/input"
)

// Limits of a cluster's file. Each base may have MaxDocument bytes.
const (
	// MaxBases keeps it possible to find a value by reading.
	MaxBases = 16
	// MaxWithout limits the paths in without.
	MaxWithout = 100
)

const (
	basesField   = "bases"
	withoutField = "without"
)

// basesNeedFile is the problem of bases where there is no folder in which they could be.
var basesNeedFile = "is only for files, not for standard input, custom resources or inputs of workflows; give the file itself, " +
	"or the merged spec from: " + string(remedy.PublishSpec(remedy.File))

func hasClusterSpec(fields map[string]field) bool {
	spec, ok := fields["spec"]
	return ok && spec.value.Type() == reflect.TypeFor[cluster.Spec]()
}

// File is the file of a cluster, which may have parts of its spec from bases.
type File struct {
	cluster.Cluster
	// Bases are files of the kind ClusterBase, by paths relative to this file. Later ones win, and this file comes last.
	Bases []string `json:"bases,omitempty" text:"free" jsonschema:"maxItems=16"`
	// Without are fields of the bases that this cluster does not get, such as "spec.nodeGroups[gpu]".
	Without []string `json:"without,omitempty" text:"free" jsonschema:"maxItems=100"`
}

// Merged is the file of a cluster with its bases. Paths of files, also those in positions, are relative to the cluster's file.
type Merged struct {
	Cluster cluster.Cluster
	// Positions are empty if there is no spec to check. Cluster then has at most its kind and name.
	Positions input.Positions
	// Warnings are about empty values that change nothing.
	Warnings input.Problems
	// names puts the names of items into paths. It is nil without bases.
	names *strings.Replacer
}

// Locate is Positions.Locate. With bases, paths get the names of items, since no file has the indexes of a merged list.
func (m Merged) Locate(p input.Problems) input.Problems {
	out := m.Positions.Locate(p)
	for i := 0; m.names != nil && i < len(out); i++ {
		out[i].Field, out[i].Reason = m.names.Replace(out[i].Field), m.names.Replace(out[i].Reason)
	}
	return out
}

// DecodeFile is Decode for a file that may have bases. read returns a base by its path; if it is nil, bases are a problem. Files are merged only
// if each is well-formed, since all else that seems wrong may follow from that.
func DecodeFile(data []byte, read func(path string) ([]byte, error)) (Merged, input.Problems) {
	var f File
	own := decodeData(data, &f)
	if len(f.Bases)+len(f.Without) == 0 && !own.problems.Has(basesField) {
		return Merged{Cluster: f.Cluster, Positions: own.lines}, own.problems
	}
	unmerged := Merged{Cluster: cluster.Cluster{APIVersion: f.APIVersion, Kind: f.Kind, Metadata: cluster.Metadata{Name: f.Metadata.Name}}}
	listed := own.problems.With(f.checkLists(read != nil))
	if slices.ContainsFunc(listed, func(p input.Problem) bool { return p.Field == basesField }) {
		return unmerged, own.lines.Locate(listed).ByLine()
	}
	problems := slices.Clone(listed)
	m := &merger{files: map[*yaml.Node]string{}}
	var bases []*yaml.Node
	for i, name := range f.Bases {
		if field := input.Indexed(basesField, i); !listed.Has(field) {
			root, found := m.base(field, path.Clean(name), read)
			bases, problems = append(bases, root), append(problems, found...)
		}
	}
	if len(problems) > 0 {
		return unmerged, own.lines.Locate(problems).ByLine()
	}
	root := &yaml.Node{Kind: yaml.MappingNode}
	for _, base := range bases {
		root = m.merge("", root, base, clusterType)
	}
	if problems = removeFields(root, f.Without); len(problems) > 0 {
		return unmerged, own.lines.Locate(problems)
	}
	out, problems := m.decode(m.merge("", root, m.plain("", own.root, clusterType), clusterType))
	if len(problems) > 0 {
		return unmerged, problems
	}
	if _, has := own.lines["spec"]; !has { // what no file has is missing in this one
		out.Positions["spec"] = own.lines[basesField]
	}
	return out, nil
}

// checkLists finds what is wrong with bases and without before any file is read.
func (f File) checkLists(hasFolder bool) (p input.Problems) {
	switch {
	case len(f.Bases) > 0 && !hasFolder:
		p.Add(basesField, "%s", basesNeedFile)
		return p
	case len(f.Bases) > MaxBases:
		p.Add(basesField, "has %d files; the limit is %d", len(f.Bases), MaxBases)
		return p
	case len(f.Without) > MaxWithout:
		p.Add(withoutField, "has %d paths; the limit is %d", len(f.Without), MaxWithout)
	case len(f.Without) > 0 && len(f.Bases) == 0:
		p.Add(withoutField, "removes fields of bases, but the file has no bases")
	}
	seen := map[string]int{}
	for i, name := range f.Bases {
		switch first, twice := seen[path.Clean(name)]; {
		case name == "":
			p.Add(input.Indexed(basesField, i), "must be the path of a file, for example ../bases/all.yaml")
		case strings.Contains(name, "://"):
			p.Add(input.Indexed(basesField, i), "is a URL; a base is a file, named by its path relative to this file")
		case twice:
			p.Add(input.Indexed(basesField, i), "is listed twice, first as %s", input.Indexed(basesField, first))
		default:
			seen[path.Clean(name)] = i
		}
	}
	return p
}

// base reads a base, which a field names. Problems in the base have its name as their File.
func (m *merger) base(field, name string, read func(path string) ([]byte, error)) (*yaml.Node, input.Problems) {
	data, err := read(name)
	if err != nil {
		reason := fmt.Sprintf("cannot be read: %v", err)
		if strings.Contains(name, `\`) {
			reason += `; write / instead of \`
		}
		return nil, input.Problems{{Field: field, Reason: reason}}
	}
	f, d := decodeBase(data)
	if len(d.lines) > 0 && (f.Kind == cluster.Kind || f.Kind == cluster.PoolKind || f.Kind == cluster.WavesKind ||
		f.Kind != cluster.BaseKind && f.APIVersion != cluster.APIVersion) {
		return nil, input.Problems{{Field: field, Reason: "is not a base, which has apiVersion: " + cluster.APIVersion + " and kind: " + cluster.BaseKind}}
	}
	for i := range d.problems {
		d.problems[i].File = name
	}
	if len(d.problems) > 0 {
		return nil, d.problems
	}
	root := m.plain(name, d.root, clusterType)
	dropKeys(root, "apiVersion", "kind")
	return root, nil
}

// CheckBase returns the problems of a base by itself: its syntax, its fields and their types. Its values can only be judged in a merged spec.
func CheckBase(data []byte) error {
	_, d := decodeBase(data)
	return d.problems.Err()
}

func decodeBase(data []byte) (f File, _ *decoder) {
	if why := ForeignFile(data); why != "" {
		return f, &decoder{problems: input.Problems{{Reason: why}}}
	}
	d := decodeData(data, &f)
	if len(d.lines) == 0 {
		return f, d
	}
	var p input.Problems
	if f.APIVersion != cluster.APIVersion {
		p.Add("apiVersion", "must be %s", cluster.APIVersion)
	}
	if f.Kind != cluster.BaseKind {
		p.Add("kind", "must be %s", cluster.BaseKind)
	}
	if f.Metadata.Name != "" {
		p.Add("metadata.name", "belongs in the file of each cluster; a base has only labels, so remove it")
	}
	if len(f.Bases) > 0 {
		p.Add(basesField, "cannot be in a base; list all bases in the file of each cluster")
	}
	if len(f.Without) > 0 {
		p.Add(withoutField, "cannot be in a base; move it to the file of each cluster")
	}
	d.problems = d.problems.With(d.lines.Locate(p)).ByLine()
	return f, d
}

// decode reads the merged document.
func (m *merger) decode(root *yaml.Node) (Merged, input.Problems) {
	d := newDecoder()
	d.files = m.files
	out := Merged{Positions: d.lines, Warnings: m.warnings}
	d.value("", root, reflect.ValueOf(&out.Cluster).Elem())
	var names []string
	walkFields(reflect.ValueOf(out.Cluster), "", "", func(_ reflect.Value, indexed, named string) {
		if strings.HasSuffix(indexed, "]") && indexed[strings.LastIndexByte(indexed, '['):] != named[strings.LastIndexByte(named, '['):] {
			names = append(names, indexed, named)
		}
	})
	out.names = strings.NewReplacer(names...)
	return out, d.problems
}
