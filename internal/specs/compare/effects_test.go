package compare

import (
	"slices"
	"strings"
	"testing"
	"unicode"

	"github.com/siderolabs/talos/pkg/machinery/config/configloader"

	"github.com/ichor-project/ichor/internal/clients/talos/talosversion"
)

// A misspelled kind would match no document, so its changes would reboot nodes, or reach a Talos that refuses them.
func TestTablesNameKindsOfTalos(t *testing.T) {
	kinds := slices.Clone(talosversion.KindsSince114)
	for _, r := range pathRules {
		for path := range strings.FieldsSeq(r.paths) {
			if kind, _, _ := strings.Cut(path, "."); unicode.IsUpper(rune(kind[0])) {
				kinds = append(kinds, kind)
			}
		}
	}
	if len(kinds) == len(talosversion.KindsSince114) {
		t.Fatal("no rule names a kind, so this test does not work")
	}
	for _, kind := range kinds {
		if _, err := configloader.NewFromBytes([]byte("apiVersion: v1alpha1\nname: a\nkind: " + kind)); err == nil {
			continue
		}
		if _, err := configloader.NewFromBytes([]byte("apiVersion: v1alpha1\nkind: " + kind)); err != nil {
			t.Errorf("%s: %v", kind, err)
		}
	}
}
