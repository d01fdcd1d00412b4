package starter

import (
	"bytes"
	"context"
	"strings"
	"testing"
	"time"

	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/service/ops/clusterview"
	"github.com/ichor-project/ichor/internal/service/ops/report"
	"github.com/ichor-project/ichor/starter/cli"
	"github.com/ichor-project/ichor/testsuite/fixture/clitest"
	"github.com/ichor-project/ichor/workflows/api"
)

func TestTextOfOthersDoesNotSteerTheTerminal(t *testing.T) {
	s := clusterview.ClusterStatus{
		Cluster: cluster.Ref{Name: "prod", UID: "u"}, Failure: clitest.Evil, Unknown: []string{clitest.Evil},
		Progress: &api.Progress{Blocked: clitest.Evil, Notes: []string{clitest.Evil}, Remaining: []string{clitest.Evil}},
	}
	var out bytes.Buffer
	s.Conclude(time.Now())
	if err := printStatus(cli.CleanWriter{Writer: &out, IsJSON: func() bool { return false }}, s, time.Now()); err != nil {
		t.Fatal(err)
	}
	if found := clitest.Steered(out.String()); len(found) > 0 {
		t.Errorf("ichor status prints %q:\n%q", found, out.String())
	}
	if !strings.Contains(out.String(), "Cluster deleted") {
		t.Errorf("the text itself is missing:\n%s", out.String())
	}
}

// Errors and help are cleaned like all other output.
func TestErrorsDoNotSteerTheTerminal(t *testing.T) {
	for _, args := range [][]string{{"status", clitest.Evil}, {clitest.Evil}, {"validate", "-f", clitest.Evil}, {"status", "--" + clitest.Evil}} {
		for _, output := range []string{"text", "json"} {
			var out, errOut bytes.Buffer
			if code := run(context.Background(), append(args, "-o", output), strings.NewReader(""), &out, &errOut); code == report.ExitOK {
				t.Errorf("ichor %q succeeds", args)
			}
			if found := clitest.Steered(out.String() + errOut.String()); len(found) > 0 {
				t.Errorf("ichor %q -o %s prints %q", args, output, found)
			}
		}
	}
}
