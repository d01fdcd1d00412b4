package specfile

import (
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/model/cluster/input"
)

// Each example is valid, with the patches of its presets, and gets no warning. Charts are out of reach.
func TestExamplesAreValid(t *testing.T) {
	const folder = "../../../examples"
	top, _ := filepath.Glob(folder + "/*.yaml") // the patterns are valid
	below, _ := filepath.Glob(folder + "/*/*.yaml")
	specs := 0
	for _, file := range append(top, below...) {
		body, err := os.ReadFile(file)
		if err != nil {
			t.Fatal(err)
		}
		if !regexp.MustCompile(`(?m)^kind: Cluster$`).Match(body) {
			continue
		}
		specs++
		name := strings.TrimPrefix(file, folder+"/")
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			charts := &fakeCharts{err: fault.New(fault.Unavailable, "read the chart", "no answer")}
			r := Reader{Files: Beside(os.DirFS(folder), filepath.Dir(name)), Charts: Charts{Fetch: charts.Fetch, Render: charts.Render}, SkipUnreachable: true}
			problems, warnings := verdict(t, r, string(body))
			wantReasons(t, append(problems, slices.DeleteFunc(warnings, func(p input.Problem) bool { return strings.HasSuffix(p.Reason, "no answer") })...))
		})
	}
	if specs < 20 {
		t.Errorf("only %d examples were read", specs)
	}
}
