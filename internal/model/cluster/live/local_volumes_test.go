package live

import (
	"testing"

	"github.com/google/go-cmp/cmp"
)

func TestAConsentCoversWhatItNames(t *testing.T) {
	held := []string{"db/data-0", "longhorn:pvc-1", "longhorn:pvc-2", "u-data"}
	for name, tc := range map[string]struct {
		lose  LossConsent
		lacks []string
	}{
		"nothing":          {nil, held},
		"other volumes":    {LossConsent{"db/data", "db", "data", "rook", UnknownVolumes}, held},
		"a storage system": {LossConsent{"longhorn"}, []string{"db/data-0", "u-data"}},
		"one replica":      {LossConsent{"longhorn:pvc-1", "db/data-0"}, []string{"longhorn:pvc-2", "u-data"}},
		"another node":     {LossesOn("b", held), held},
		"this node":        {LossesOn("a", held), []string{}},
		"any node":         {LossNames(held), []string{}},
	} {
		if diff := cmp.Diff(tc.lacks, tc.lose.Lacks("a", held)); diff != "" {
			t.Errorf("%s (-want +got):\n%s", name, diff)
		}
	}
	if got := LossesOn("a", append(held, "any claims that are newer than the backup")); got != nil {
		t.Errorf("data without a name is given up by %q", got)
	}
}
