//go:build systems

package install

import (
	"encoding/json"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/ichor-project/ichor/internal/base/remedy"
	"github.com/ichor-project/ichor/testsuite/advice"
)

// TestGoInstall runs go install with an empty home directory and a Git URL.
func TestGoInstall(t *testing.T) {
	t.Parallel()
	home, repository := t.TempDir(), t.TempDir()
	publish(t, repository)
	// The command with which a user replaces the URL of a module.
	run(t, home, []string{"HOME=" + home}, "git", "config", "--global", "url.file://"+repository+".insteadOf", "https://github.com/ichor-project/ichor")
	env := append(caches(t, home), "HOME="+home, "GOPRIVATE=github.com/ichor-project/*")
	run(t, home, env, "go", "install", "github.com/ichor-project/ichor/cmd/ichor@latest")
	installed := filepath.Join(home, "go", "bin")
	// The store cannot be opened, so ichor up ends as soon as it has found the worker.
	person := newUser(t, installed).reading("", "up", "--store", "unknown://store")
	person.Types = func(words []string) string { return run(t, home, env, words[0], words[1:]...) }
	advice.Follow(t, person, "find ichor-worker", remedy.InstallCommands())
	wantInstalled(t, installed)
	c := firstCluster(t, installed, cloud)
	c.moveToSharedTemporal()
	c.delete()
}

// publish creates a repository with the files of this checkout, and tags a release.
func publish(t *testing.T, repository string) {
	t.Helper()
	git := func(args ...string) {
		t.Helper()
		run(t, repository, nil, "git", append([]string{"-c", "user.name=test", "-c", "user.email=test@example.com"}, args...)...)
	}
	run(t, root, nil, "sh", "-c",
		`git ls-files -z --cached --others --exclude-standard | tar --null --files-from=- --ignore-failed-read --create | tar --extract --directory="$1"`, "sh",
		repository)
	git("init", "--quiet")
	git("add", "--all")
	git("commit", "--quiet", "--message=all")
	git("tag", "v"+version)
}

// caches is the environment with which Go uses the machine's caches and the flags of the Makefile. The module
// itself is stored in home, since the next test has another one of the same version.
func caches(t *testing.T, home string) []string {
	t.Helper()
	cmd := exec.CommandContext(t.Context(), "go", "env", "-json", "GOCACHE", "GOMODCACHE", "GOPROXY", "GOTOOLCHAIN")
	out, err := cmd.Output()
	if err != nil {
		t.Fatal(err)
	}
	settings := map[string]string{}
	if err := json.Unmarshal(out, &settings); err != nil {
		t.Fatal(err)
	}
	modules := filepath.Join(home, "modules")
	overlay(t, settings["GOMODCACHE"], modules, "github.com", "cache/download/github.com")
	settings["GOMODCACHE"] = modules
	// The cached modules were checked against go.sum, and make deps cannot download the answers of the checksum database.
	env := []string{"GOSUMDB=off", "GOWORK=", "GOFLAGS=-trimpath -modcacherw -ldflags=-w", "CGO_ENABLED=0", "GOBIN=", "GOPATH="}
	for name, value := range settings {
		env = append(env, name+"="+value)
	}
	return env
}

// overlay creates a folder with links to the entries of another one. The folders in own, and those above them, are
// new, so that files written there do not change the other one.
func overlay(t *testing.T, from, to string, own ...string) {
	t.Helper()
	entries, err := os.ReadDir(from)
	if err != nil {
		t.Fatal(err)
	}
	if err := os.MkdirAll(to, 0o750); err != nil {
		t.Fatal(err)
	}
	for _, e := range entries {
		var below []string
		mine := false
		for _, o := range own {
			if first, rest, _ := strings.Cut(o, "/"); first == e.Name() {
				mine = true
				if rest != "" {
					below = append(below, rest)
				}
			}
		}
		source, target := filepath.Join(from, e.Name()), filepath.Join(to, e.Name())
		switch {
		case mine:
			overlay(t, source, target, below...)
		case e.Name() == "vcs" || e.Name() == "ichor-project": // of other tests and of people
		default:
			if err := os.Symlink(source, target); err != nil {
				t.Fatal(err)
			}
		}
	}
}
