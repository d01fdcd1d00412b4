package plancmd

import (
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strconv"

	"github.com/ichor-project/ichor/internal/model/cluster"
)

// Differences names the fields in which two specs differ, sorted.
func Differences(a, b cluster.Spec) []string {
	fa, fb := flatten(a), flatten(b)
	keys := map[string]bool{}
	for k := range fa {
		keys[k] = true
	}
	for k := range fb {
		keys[k] = true
	}
	var out []string
	for _, k := range slices.Sorted(maps.Keys(keys)) {
		switch before, after := fa[k], fb[k]; {
		case before == after:
		case before == "":
			out = append(out, k+" is new: "+after)
		case after == "":
			out = append(out, k+" is removed, was "+before)
		default:
			out = append(out, k+" is "+after+", was "+before)
		}
	}
	return out
}

// flatten turns a normalised spec into field paths and values.
func flatten(s cluster.Spec) map[string]string {
	out := map[string]string{}
	b, err := json.Marshal(cluster.Cluster{Spec: s}.Normalise().Spec)
	if err != nil {
		return out // strings and numbers always encode
	}
	var tree any
	if json.Unmarshal(b, &tree) != nil {
		return out
	}
	var walk func(path string, v any)
	walk = func(path string, v any) {
		switch n := v.(type) {
		case map[string]any:
			for k, inner := range n {
				walk(path+"."+k, inner)
			}
		case []any:
			for i, inner := range n {
				walk(path+"["+strconv.Itoa(i)+"]", inner)
			}
		default:
			out[path] = fmt.Sprint(n)
		}
	}
	walk("spec", tree)
	return out
}
