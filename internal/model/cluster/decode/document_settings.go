package decode

import (
	"bytes"
	"errors"
	"fmt"
	"io"

	"go.yaml.in/yaml/v4"

	"github.com/ichor-project/ichor/internal/model/cluster"
)

// DocumentSettings has a digest of each value that a config patch or a file of chart values sets, by its path. A path begins with those of
// the mappings that contain it, so the empty one stands for everything. A list is one value.
type DocumentSettings map[string]string

// SettingsOfDocument returns the settings of all YAML documents in a text. One that is not YAML may set everything.
func SettingsOfDocument(body []byte) DocumentSettings {
	out := DocumentSettings{}
	for dec := yaml.NewDecoder(bytes.NewReader(body)); ; {
		var doc map[string]any
		switch err := dec.Decode(&doc); {
		case errors.Is(err, io.EOF):
			return out
		case err != nil:
			return DocumentSettings{"": cluster.Digest(body)}
		case doc["apiVersion"] != nil && doc["kind"] != nil: // Talos merges documents of the same kind and name
			path := fmt.Sprintf("%v %v/", doc["kind"], doc["name"])
			delete(doc, "apiVersion")
			delete(doc, "kind")
			delete(doc, "name")
			out.add(path, doc)
		default:
			out.add("", doc)
		}
	}
}

func (s DocumentSettings) add(path string, value any) {
	fields, isMapping := value.(map[string]any)
	if !isMapping || fields["$patch"] != nil {
		s[path] = cluster.Digest(fmt.Appendf(nil, "%#v", value))
		return
	}
	for key, v := range fields {
		s.add(fmt.Sprintf("%s%q/", path, key), v)
	}
}
