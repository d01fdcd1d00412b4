package show

import (
	"strings"
	"testing"
	"time"

	"github.com/ichor-project/ichor/internal/model/gitops"
)

func TestFollowedDrift(t *testing.T) {
	read := time.Date(2026, 1, 2, 3, 4, 5, 0, time.Local)
	for name, tc := range map[string]struct {
		drift gitops.FollowedDrift
		want  string
	}{
		"never read": {gitops.FollowedDrift{Next: read}, ""},
		"none":       {gitops.FollowedDrift{Read: read}, ""},
		"some": {
			gitops.FollowedDrift{Read: read, Found: []string{"node n: another machine config"}, Unknown: []string{"the cloud: no answer"}},
			"\ndemo, drift on 2026-01-02 03:04:05:\n  node n: another machine config\n  unknown: the cloud: no answer\n",
		},
		"blocked": {gitops.FollowedDrift{Correcting: "r", Failure: "refused"}, "  correction is blocked: refused\n"},
		"failed":  {gitops.FollowedDrift{Found: []string{"x"}, Tried: "1", Failure: "refused"}, "  not corrected: refused\n"},
		"in vain": {gitops.FollowedDrift{Found: []string{"x"}, Tried: "1"}, "will not be retried\n"},
	} {
		var out strings.Builder
		if PrintFollowedDrift(&out, "demo", tc.drift); !strings.HasSuffix(out.String(), tc.want) || tc.want == "" && out.Len() > 0 {
			t.Errorf("%s: %q", name, out.String())
		}
	}
}
