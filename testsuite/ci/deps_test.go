//go:build systems

package ci

import (
	"archive/zip"
	"bytes"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
)

// TestEveryToolIsDownloaded compares the tools that the targets of CI build with the lines of make deps.
func TestEveryToolIsDownloaded(t *testing.T) {
	t.Parallel()
	listed := map[string][]string{}
	for _, line := range regexp.MustCompile(`'([a-z -]+): modules ((?:tools|deploy|cmd)/[a-z-]+)`).FindAllStringSubmatch(dryRun(t, "deps"), -1) {
		for _, target := range strings.Fields(line[1]) {
			listed[target] = append(listed[target], line[2])
		}
	}
	listed["tools"] = slices.Concat(slices.Collect(maps.Values(listed))...) // it builds for the others
	all := targets(slices.Concat(slices.Concat(makes(t, "run"), makes(t, "full"))...))
	slices.Sort(all)
	for _, target := range slices.Compact(all) {
		for _, module := range built(t, target) {
			if !slices.Contains(listed[target], module) {
				t.Errorf("make %s builds from %s, but tools/deps.mk does not say so", target, module)
			}
		}
	}
}

// TestFirstCommandsNeedFewTools keeps tctl, the autoscaler, CoreDNS and Talos' sources out of make demo and make test.
func TestFirstCommandsNeedFewTools(t *testing.T) {
	t.Parallel()
	for target, want := range map[string][]string{"test": {"tools/temporal"}, "programs-of-demo": {"tools/kine", "tools/kubernetes", "tools/temporal"}} {
		if diff := cmp.Diff(want, built(t, target)); diff != "" {
			t.Errorf("modules of %s (-want +got):\n%s", target, diff)
		}
	}
}

// built lists the modules other than the root from which a target builds programs in a fresh clone.
func built(t *testing.T, target string) []string {
	t.Helper()
	if target == "tools" {
		target = "every-tool"
	}
	var modules []string
	for _, m := range regexp.MustCompile(` (?:build|run) -C (\S+)`).FindAllStringSubmatch(dryRun(t, target), -1) {
		modules = append(modules, m[1])
	}
	slices.Sort(modules)
	return slices.Compact(modules)
}

// TestMissingAreNamed downloads from a module proxy in a folder. The module that it lacks hides another one.
func TestMissingAreNamed(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	const requires = "go 1.26\nrequire (\n\texample.com/served v1.0.0\n"
	const lacking = "\texample.com/refused v1.0.0\n\texample.com/behind v0.0.0 // indirect\n)\nreplace example.com/behind => example.com/behind v1.2.0\n"
	for name, text := range map[string]string{
		"good/go.mod":  "module good\n" + requires + ")\n",
		"good/main.go": "package main\nimport _ \"example.com/served\"\n",
		"bad/go.mod":   "module bad\n" + requires + lacking,
		"bad/main.go":  "package main\nimport _ \"example.com/refused\"\n",
		"proxy/example.com/served/@v/v1.0.0.info": `{"Version": "v1.0.0"}`,
		"proxy/example.com/served/@v/v1.0.0.mod":  "module example.com/served\n",
		"proxy/example.com/served/@v/v1.0.0.zip":  archive(t, "example.com/served@v1.0.0/served.go", "package served\n"),
	} {
		write(t, filepath.Join(dir, name), text)
	}
	script, err := filepath.Abs(root + "/tools/download")
	if err != nil {
		t.Fatal(err)
	}
	download := func(lines ...string) (string, error) {
		cmd := exec.CommandContext(t.Context(), script)
		cmd.Dir, cmd.Stdin = dir, strings.NewReader(strings.Join(lines, "\n")+"\n")
		cmd.Env = append(os.Environ(), "GOPROXY=file://"+dir+"/proxy", "GOMODCACHE="+dir+"/cache", "GOSUMDB=off", "GOPRIVATE=", "GONOPROXY=",
			"GOFLAGS=-mod=mod -modcacherw")
		out, err := cmd.CombinedOutput()
		return string(out), err
	}

	if out, err := download("test: modules good .", "", "lint: package there true"); err != nil {
		t.Fatalf("%v\n%s", err, out)
	}
	if _, err := os.Stat(dir + "/cache/example.com/served@v1.0.0/served.go"); err != nil {
		t.Error(err)
	}

	out, err := download("lint charts: modules bad .", "charts image: files bad", "test: modules good .", "systems: package awscli false",
		"systems: release 0000000")
	const want = `Could not get:
  commit 0000000 (git fetch --unshallow), needed by: make systems
  module example.com/behind@v1.2.0, needed by: make lint charts image
  module example.com/refused@v1.0.0, needed by: make lint charts image
  package awscli, needed by: make systems
`
	if err == nil || !strings.HasSuffix(out, want) {
		t.Errorf("error %v and output:\n%s\nwant an error, and at the end:\n%s", err, out, want)
	}
}

func archive(t *testing.T, name, text string) string {
	t.Helper()
	var b bytes.Buffer
	files := zip.NewWriter(&b)
	file, err := files.Create(name)
	if err == nil {
		_, err = file.Write([]byte(text))
	}
	if err != nil || files.Close() != nil {
		t.Fatalf("write the archive: %v", err)
	}
	return b.String()
}
