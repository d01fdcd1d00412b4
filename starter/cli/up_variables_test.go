package cli

import (
	"strings"
	"testing"

	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/process/local"
	"github.com/ichor-project/ichor/testsuite/fixture/clitest"
)

func TestAVariableThatOnlyTheShellHasIsNamed(t *testing.T) {
	t.Setenv("KINE_URL", clitest.TypedURL)
	t.Setenv("KINE_CA", "a certificate")
	spec := cluster.Spec{Kine: cluster.Kine{URL: "env:KINE_URL", CA: "env:KINE_CA"}, Notify: []cluster.Receiver{{URL: "env:NOBODY_HAS_THIS"}}}
	l := localInstallation{saved: &local.Config{Env: local.Env{"KINE_CA": "a certificate"}}}
	var before, after strings.Builder
	l.WarnOfUnsaved(&before, spec)
	l.saved.Env["KINE_URL"] = clitest.TypedURL
	l.WarnOfUnsaved(&after, spec)
	if !strings.HasSuffix(before.String(), "ichor up --env KINE_URL\n") || strings.Contains(before.String(), "canary") || after.Len() > 0 {
		t.Errorf("before it is saved: %s\nafterwards: %s", &before, &after)
	}
}
