package cli

import (
	"strings"
	"testing"

	"github.com/ichor-project/ichor/internal/base/build"
	"github.com/ichor-project/ichor/internal/process/local"
	"github.com/ichor-project/ichor/testsuite/fixture/opstest"
)

func TestAnOlderLocalWorkerIsNamedByItsNumber(t *testing.T) {
	warning := func(saved string) string {
		var out strings.Builder
		(&localInstallation{saved: &local.Config{Version: saved}}).warnIfOutdated(&out, false)
		return out.String()
	}
	opstest.WantText(t, warning("0.8.0"), "was started by ichor 0.8.0, and this is "+build.Version())
	if got := warning(build.Version()); got != "" {
		t.Errorf("a worker of this version causes the warning %q", got)
	}
}
