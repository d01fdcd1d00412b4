package compare

import (
	"bytes"
	"errors"
	"io"
	"regexp"
	"slices"
	"strings"

	"go.yaml.in/yaml/v4"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/cluster/input"
	"github.com/ichor-project/ichor/internal/model/cluster/live"
)

// keptPolicy is the annotation with which charts say that an object stays when they are removed.
const keptPolicy = "helm.sh/resource-policy"

// object is an object of a manifest with its fields.
type object struct {
	live.ObjectChange
	fields fields
	// kept says that the object stays when no manifest has it any more.
	kept bool
}

// Objects returns the objects that manifests after a change create, change, and lack, in the order of the manifests. Of the
// values of fields only images, replicas and resources are named, since others may be secrets. It is not known here what the cluster has.
func Objects(before, after [][]byte) ([]live.ObjectChange, error) {
	was, err := objectsIn(before)
	if err != nil {
		return nil, err
	}
	will, err := objectsIn(after)
	if err != nil {
		return nil, err
	}
	find := func(list []object, o object) int {
		return slices.IndexFunc(list, func(other object) bool { return other.id() == o.id() })
	}
	var out []live.ObjectChange
	for _, o := range will {
		i := find(was, o)
		if o.Change = live.ChangeCreated; i >= 0 {
			o.Change, o.Fields = live.ChangeChanged, changedPaths(was[i].fields, o.fields)
		}
		if i < 0 || len(o.Fields) > 0 {
			out = append(out, o.ObjectChange)
		}
	}
	for _, o := range was {
		if find(will, o) < 0 {
			if o.Change = live.ChangeDeleted; o.kept || cluster.IsKeptKind(o.Kind) {
				o.Change = live.ChangeLeft
			}
			out = append(out, o.ObjectChange)
		}
	}
	return out, nil
}

// id is the same for an object in whatever version of its API.
func (o object) id() string {
	group, _, found := strings.Cut(o.APIVersion, "/")
	if !found {
		group = ""
	}
	return group + "/" + o.String()
}

func objectsIn(manifests [][]byte) ([]object, error) {
	var out []object
	for _, body := range manifests {
		contents, err := documentsIn(body)
		if err != nil {
			return nil, err
		}
		for _, content := range contents {
			o := object{fields: fields{}}
			o.fields.add("", content)
			for path, to := range map[string]*string{
				"apiVersion": &o.APIVersion, "kind": &o.Kind, "metadata.namespace": &o.Namespace, "metadata.name": &o.Name,
			} {
				*to = o.fields[path].text
			}
			policy := o.fields[input.JoinField("metadata.annotations", keptPolicy)]
			hook := o.fields[input.JoinField("metadata.annotations", cluster.HookAnnotation)]
			o.kept = policy.text == "keep" || hook.text != "" && !cluster.RunsOnce(o.Kind)
			out = append(out, o)
		}
	}
	return out, nil
}

// documentsIn returns the objects of a manifest, also those in lists.
func documentsIn(body []byte) ([]map[string]any, error) {
	var out []map[string]any
	for d := yaml.NewDecoder(bytes.NewReader(body)); ; {
		var content map[string]any
		if err := d.Decode(&content); errors.Is(err, io.EOF) {
			return out, nil
		} else if err != nil {
			return nil, fault.New(fault.Invalid, "compare manifests", "one of them is not YAML")
		}
		out = append(out, itemsOf(content)...)
	}
}

func itemsOf(content map[string]any) []map[string]any {
	kind, _ := content["kind"].(string)
	items, isList := content["items"].([]any)
	switch {
	case len(content) == 0:
		return nil
	case !isList || !strings.HasSuffix(kind, "List"):
		return []map[string]any{content}
	}
	var out []map[string]any
	for _, item := range items {
		inner, _ := item.(map[string]any)
		out = append(out, itemsOf(inner)...)
	}
	return out
}

// plainSetting matches the paths of numbers and quantities that Kubernetes defines, and plainValue their values.
var (
	plainSetting = regexp.MustCompile(`^spec\.(replicas|m(in|ax)Replicas|minAvailable|maxUnavailable)$|\.resources\.(requests|limits)\.\w+$`)
	plainValue   = regexp.MustCompile(`^[0-9.]{1,12}([a-zA-Z]i?|%)?$`)
)

// containerImage matches the paths of the images of containers.
var containerImage = regexp.MustCompile(`[cC]ontainers\[[^\]]*\]\.image$`)

// changedPaths names the fields that differ.
func changedPaths(was, will fields) []string {
	var out []string
	for _, path := range keys(was, will) {
		if !differ(was, will, path) {
			continue
		}
		before, after := was.at(path), will.at(path)
		if before == nil || after == nil {
			out = append(out, path)
			continue
		}
		if containerImage.MatchString(path) || plainSetting.MatchString(path) && plainValue.MatchString(before.text) && plainValue.MatchString(after.text) {
			path += ": " + before.text + " -> " + after.text
		}
		out = append(out, path)
	}
	return out
}
