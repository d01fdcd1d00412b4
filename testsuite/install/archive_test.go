//go:build systems

// Package install tests the ways to install Ichor. The commands are the installed ones, and everything else is that of
// the checkout.
package install

import (
	"bytes"
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strings"
	"testing"
)

// version is that of the archive.
const version = "0.0.1-test"

// TestArchive requires that an archive has all files, and that two builds produce the same one.
func TestArchive(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	archive := func() string {
		t.Helper()
		run(t, root, nil, "make", "dist", "VERSION="+version, "PLATFORMS=linux/"+runtime.GOARCH, "DIST="+dir+"/dist", "BIN="+dir+"/bin")
		return read(t, dir+"/dist/SHA256SUMS")
	}
	sums := archive()
	if again := archive(); again != sums {
		t.Errorf("two builds of one commit differ:\n%s%s", sums, again)
	}
	name := fmt.Sprintf("ichor_%s_linux_%s", version, runtime.GOARCH)
	sum := sha256.Sum256([]byte(read(t, dir+"/dist/"+name+".tar.gz")))
	if want := hex.EncodeToString(sum[:]) + "  " + name + ".tar.gz\n"; sums != want {
		t.Errorf("SHA256SUMS holds %q, want %q", sums, want)
	}

	home := t.TempDir()
	run(t, home, nil, "tar", "-xzf", dir+"/dist/"+name+".tar.gz")
	for _, file := range []string{"LICENSE", "README.md", "completion/ichor.bash", "completion/ichor.zsh", "completion/ichor.fish"} {
		if read(t, filepath.Join(home, name, file)) == "" {
			t.Errorf("%s is empty", file)
		}
	}
	wantInstalled(t, filepath.Join(home, name))
	firstCluster(t, filepath.Join(home, name), otherCloud()).delete()
}

// run runs a program in a folder. Its environment is that of the test and env.
func run(t *testing.T, dir string, env []string, program string, args ...string) string {
	t.Helper()
	var out bytes.Buffer
	cmd := exec.CommandContext(t.Context(), program, args...)
	cmd.Dir, cmd.Env, cmd.Stdout, cmd.Stderr = dir, append(os.Environ(), env...), &out, &out
	if err := cmd.Run(); err != nil {
		t.Fatalf("%s %s: %v\n%s", program, strings.Join(args, " "), err, &out)
	}
	return out.String()
}

func read(t *testing.T, file string) string {
	t.Helper()
	b, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	return string(b)
}
