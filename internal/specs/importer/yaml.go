package importer

import (
	"bytes"
	"encoding/json"
	"errors"
	"regexp"
	"slices"

	"go.yaml.in/yaml/v4"

	"github.com/ichor-project/ichor/internal/base/fault"
)

// yamlOf writes a spec or a pool with its fields in their order, and without empty ones.
func yamlOf(v any) ([]byte, error) {
	var tree yaml.Node
	text, err := json.Marshal(v)
	if err == nil {
		err = yaml.Unmarshal(text, &tree)
	}
	var out bytes.Buffer
	if err == nil {
		tidy(&tree)
		w := yaml.NewEncoder(&out)
		w.SetIndent(2)
		err = errors.Join(w.Encode(&tree), w.Close())
	}
	return out.Bytes(), fault.Wrap(fault.Internal, "write the spec", err)
}

// needsNoQuotes matches names, paths and IPv4 addresses. The encoder still quotes a word that would be read as another type.
var needsNoQuotes = regexp.MustCompile(`^([a-zA-Z][\w./-]*|\d+(\.\d+){3}(/\d+)?)$`)

func tidy(n *yaml.Node) {
	if n.Kind != yaml.ScalarNode || needsNoQuotes.MatchString(n.Value) {
		n.Style = 0
	}
	for i := len(n.Content) - 2; n.Kind == yaml.MappingNode && i >= 0; i -= 2 {
		if value := n.Content[i+1]; value.Kind == yaml.ScalarNode && value.Value == "" {
			n.Content = slices.Delete(n.Content, i, i+2)
		}
	}
	for _, child := range n.Content {
		tidy(child)
	}
}
