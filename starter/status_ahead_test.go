package starter

import (
	"strings"
	"testing"
	"time"

	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/service/ops/clusterview"
)

func TestStatusShowsWhatIsAhead(t *testing.T) {
	var out strings.Builder
	s := clusterview.ClusterStatus{
		Kubernetes: "v1.35.1", VersionsAhead: cluster.Components{APIServer: "v1.36.2"}, AheadSince: time.Date(2026, 6, 1, 12, 0, 0, 0, time.Local),
	}
	const want = "get API server v1.36.2, controller manager v1.35.1, scheduler v1.35.1, since 2026-06-01 12:00:00"
	if err := printRecord(&out, s); err != nil || !strings.Contains(out.String(), want) {
		t.Errorf("%v: %s", err, out.String())
	}
}
