package cluster

import (
	"testing"

	"github.com/google/go-cmp/cmp"
)

func TestBuiltinControllerIsAppliedFirst(t *testing.T) {
	a, b, builtin := Manifest{Name: "a"}, Manifest{Name: "b"}, Manifest{Name: ControllerManifest, BuiltinFor: "v1.36"}
	for _, tc := range []struct{ list, want []Manifest }{
		{[]Manifest{b, a}, []Manifest{b, a}},
		{[]Manifest{b, builtin, a}, []Manifest{builtin, b, a}},
	} {
		if diff := cmp.Diff(tc.want, InApplyOrder(tc.list)); diff != "" {
			t.Errorf("order (-want +got):\n%s", diff)
		}
	}
}
