package source

import (
	"testing"

	"github.com/ichor-project/ichor/internal/model/gitops"
)

func TestRunsOfASourceWithALongerName(t *testing.T) {
	for parent, own := range map[string]bool{
		"source/prod": true, "source/prod-2026-01-02T03:04:05Z": true,
		"": false, "source/prod-eu": false, "source/prod-eu-2026-01-02T03:04:05Z": false, "source/prod-2-2026-01-02T03:04:05Z": false,
	} {
		if got := (ClusterRun{Running: true, Parent: parent}).isRunningFor(gitops.GitSource{Name: "prod"}); got != own {
			t.Errorf("%q: %t", parent, got)
		}
	}
}
