package starter

import (
	"strings"
	"testing"

	"github.com/ichor-project/ichor/internal/service/ops/report"
)

func TestExampleWithFixedAddresses(t *testing.T) {
	if out, errOut := ichor(t, report.ExitOK, "validate", "-f", "../examples/machines/home.yaml"); strings.Contains(out+errOut, "Warning") {
		t.Error(out, errOut)
	}
}
