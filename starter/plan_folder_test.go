package starter

import (
	"fmt"
	"os"
	"path/filepath"
	"testing"

	"github.com/ichor-project/ichor/internal/service/ops/report"
	"github.com/ichor-project/ichor/starter/speccmd"
	"github.com/ichor-project/ichor/testsuite/fixture/opstest"
)

func TestFolderWithTooManyClusters(t *testing.T) {
	folder := t.TempDir()
	for i := range speccmd.MaxFolderClusters + 1 {
		if err := os.WriteFile(filepath.Join(folder, fmt.Sprint(i, ".yaml")), []byte("apiVersion: ichor.dev/v1alpha1\n"), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	_, errOut := ichor(t, report.ExitUsage, "validate", "-f", folder)
	opstest.WantText(t, errOut, "has more than 1000 clusters")
}
