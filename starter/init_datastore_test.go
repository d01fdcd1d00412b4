package starter

import (
	"strings"
	"testing"

	"github.com/ichor-project/ichor/internal/service/ops/report"
)

func TestTheExampleWithRDSIsValid(t *testing.T) {
	if out, _ := ichor(t, report.ExitOK, "validate", "-f", "../examples/aws/rds.yaml"); strings.Contains(out, "Warning") {
		t.Error(out)
	}
}
