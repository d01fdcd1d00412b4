package starter

import (
	"path/filepath"
	"strings"
	"testing"

	"github.com/ichor-project/ichor/internal/service/ops/report"
	"github.com/ichor-project/ichor/testsuite/fixture/opstest"
)

func TestMistypedFleetCommands(t *testing.T) {
	t.Setenv("ICHOR_STORE", "file://"+filepath.Join(t.TempDir(), "none"))
	const add = "source add fleet --repository https://git.example.com/fleet --waves "
	for call, want := range map[string]string{
		"fleet show":                          "which source? ichor fleet show SOURCE",
		"fleet approve fleet":                 "which wave? ichor fleet approve SOURCE WAVE",
		"fleet skip fleet":                    "which cluster?",
		"fleet expedite fleet":                "name the clusters to expedite, or give --all",
		"fleet expedite fleet shop --all":     "one of the two",
		"fleet approve fleet prod --digest=":  "--digest must be the digest of a wave",
		"fleet approve fleet prod --digest 1": "its first twelve digits",
		"fleet pause fleet --timeout 0":       "--timeout must be positive",
		"fleet resme fleet":                   "did you mean resume?",
		add + "../waves.yaml":                 "--waves must be the path of a YAML or JSON file from the root of the repository",
		add + "waves/":                        "--waves must be the path",
	} {
		_, errOut := ichor(t, report.ExitUsage, strings.Fields(call)...)
		opstest.WantText(t, errOut, want)
	}
}
