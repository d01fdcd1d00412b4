package workflows

import (
	"slices"
	"strings"
	"testing"

	"github.com/ichor-project/ichor/internal/plan"
	"github.com/ichor-project/ichor/workflows/api"
)

// The result names all that was not replaced, with what it leaves open.
func TestRotateNamesWhatStaysOpen(t *testing.T) {
	out, err := newRotating().run(t, api.RotateInput{})
	if err != nil {
		t.Fatal(err)
	}
	for name, want := range map[string]bool{"talos-ca": false, "kubernetes-ca": true, "encryption-key": true, "etcd-ca": true, "machine-token": true} {
		at := slices.IndexFunc(out.Exposures, func(e plan.Exposure) bool { return e.Name == name })
		if at >= 0 != want || want && !strings.Contains(out.Message, name+" ("+out.Exposures[at].Allows) {
			t.Errorf("%s is open: %t; %v: %s", name, want, out.Exposures, out.Message)
		}
	}
}

func TestRotateAsksForABackupOfTheStore(t *testing.T) {
	if out, err := newRotating().run(t, api.RotateInput{}); err != nil || !strings.Contains(out.Message, "back up the store now") {
		t.Errorf("%s, %v", out.Message, err)
	}
}
