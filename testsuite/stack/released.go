package stack

import (
	"os"
	"path/filepath"
	"testing"
)

// Released returns the file of a program of the last release, below bin. Its folder has the name of the commit.
func Released(t testing.TB, bin, program string) string {
	t.Helper()
	file, err := filepath.Abs(filepath.Join(bin, "released", os.Getenv("ICHOR_TEST_RELEASE"), program))
	if err == nil {
		_, err = os.Stat(file)
	}
	if err != nil {
		t.Fatalf("%v; the Makefile names the release and builds its programs: run this test with make systems SUITES=NAME", err)
	}
	return file
}
