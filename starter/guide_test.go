package starter

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/ichor-project/ichor/internal/service/ops/report"
)

var (
	patchBlock = regexp.MustCompile("(?ms)^```yaml\n# (patches/[a-z]+\\.yaml)(?:, contract (v1\\.[0-9]+))?\n(.*?)^```")
	// releases are a version of Talos and one of Kubernetes for each contract.
	releases = map[string][2]string{"v1.13": {"v1.13.5", "v1.36.3"}, "v1.14": {"v1.14.1", "v1.37.0"}}
)

// TestPatchesOfTheGuide validates specs with the config patches of the guide.
func TestPatchesOfTheGuide(t *testing.T) {
	guide, err := os.ReadFile("../docs/guides/machine-config.md")
	if err != nil {
		t.Fatal(err)
	}
	found := patchBlock.FindAllStringSubmatch(string(guide), -1)
	if len(found) < 5 {
		t.Fatalf("only %d patches were found; does the pattern still fit?", len(found))
	}
	for contract, versions := range releases {
		for _, block := range found {
			if block[2] != "" && block[2] != contract {
				continue
			}
			t.Run(contract+" "+block[1], func(t *testing.T) {
				file := specWithManifest(t, manifestText)
				dir := filepath.Dir(file)
				if err := os.Mkdir(filepath.Join(dir, "patches"), 0o700); err != nil {
					t.Fatal(err)
				}
				if err := os.WriteFile(filepath.Join(dir, block[1]), []byte(block[3]), 0o600); err != nil {
					t.Fatal(err)
				}
				edit(t, file, "version: v1.13.5", "version: "+versions[0]+"\n    patches:\n      - file: "+block[1], "v1.36.3", versions[1])
				if block[1] == "patches/disk.yaml" { // no machine there has a second disk
					edit(t, file, "cloudscale", "openstack")
				}
				ichor(t, report.ExitOK, "validate", "-f", file)
			})
		}
	}
}

// edit replaces texts of a file, which must have all of them.
func edit(t *testing.T, file string, pairs ...string) {
	t.Helper()
	doc, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	for i := 0; i+1 < len(pairs); i += 2 {
		if !strings.Contains(string(doc), pairs[i]) {
			t.Fatalf("%s has no %q", file, pairs[i])
		}
		doc = []byte(strings.Replace(string(doc), pairs[i], pairs[i+1], 1))
	}
	if err := os.WriteFile(file, doc, 0o600); err != nil {
		t.Fatal(err)
	}
}
