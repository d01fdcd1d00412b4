package cluster_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/ichor-project/ichor/internal/model/cluster/decode"
)

// Comparisons are no placeholders in angle brackets, and a gate's expression has the characters of its own language.
func TestComparisonIsNoPlaceholder(t *testing.T) {
	for text, refused := range map[string]bool{
		"a < 1 && b > 2": false, "a<1&&b>2": false, "a <= 1 || b >= 2": false, "a<b ? c>d : true": false, "(a<1) == (b>2)": false,
		"a.matches('^x$|^y') // or z": false, "a == '$name'": false,
		"<your expression, in CEL>": true, "a < 1 && b == '<your name>'": true, "a > ${MIN}": true,
	} {
		_, _, err := decode.Cluster(fmt.Appendf(nil, "%s  updates:\n    gates:\n      - {name: g, resource: v1/pods, expression: %q}\n", typed, text))
		if (err != nil) != refused || refused && !strings.Contains(err.Error(), "is a placeholder") {
			t.Errorf("%s: %v", text, err)
		}
	}
}
