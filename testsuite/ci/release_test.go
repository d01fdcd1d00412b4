//go:build systems

package ci

import (
	"io/fs"
	"os"
	"os/exec"
	"path"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	"sigs.k8s.io/yaml"

	"github.com/ichor-project/ichor/internal/base/build"
)

// TestVersionOfACheckout follows a copy of the source from an archive to a tagged commit.
func TestVersionOfACheckout(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	for _, file := range []string{"/tools/version", "/internal/base/build/releases.go"} {
		write(t, dir+file, read(t, root+file))
	}
	shell := func(script string) (string, error) {
		cmd := exec.CommandContext(t.Context(), "bash", "-ec", script)
		cmd.Dir, cmd.Env = dir, []string{"PATH=" + os.Getenv("PATH"), "HOME=" + dir, "GIT_CONFIG_NOSYSTEM=1"}
		out, err := cmd.CombinedOutput()
		return strings.TrimSpace(string(out)), err
	}
	const commit = "git add --all; git -c user.name=test -c user.email=test@example.com commit --quiet --message=all"
	for _, step := range []struct{ do, want string }{
		{":", "-dev"},
		{"git init --quiet; " + commit, "-dev.gCOMMIT"},
		{"git tag v0.0.1; touch untracked", "-dev.gCOMMIT"},
		{"git tag v" + build.Source, ""},
		{"echo >>internal/base/build/releases.go", "-dev.gCOMMIT.dirty"},
		{commit, "-dev.gCOMMIT"},
	} {
		got, err := shell(step.do + "; bash tools/version")
		head, _ := shell("git rev-parse --short=12 HEAD") // the first step has none
		if want := build.Source + strings.Replace(step.want, "COMMIT", head, 1); err != nil || got != want {
			t.Errorf("after %s, the version is %q, %v; want %q", step.do, got, err, want)
		}
	}

	if got, err := shell("bash tools/version v" + build.Source); err != nil || got != build.Source {
		t.Errorf("the tag of this source has the version %q, %v", got, err)
	}
	for _, tag := range []string{"v0.0.1", build.Source, "v" + build.Source + "-rc.1", "''"} {
		if got, err := shell("bash tools/version " + tag); err == nil || !strings.Contains(got, "Tag it v"+build.Source) {
			t.Errorf("the tag %s is not refused: %q, %v", tag, got, err)
		}
	}
}

// TestReleaseWorkflow requires that only the last job may write, after the others, and that it runs neither make nor a checkout.
func TestReleaseWorkflow(t *testing.T) {
	t.Parallel()
	type permissions map[string]string
	var workflow struct {
		Permissions permissions
		Jobs        map[string]struct {
			Needs       []string
			Permissions permissions
			Steps       []struct{ Uses, Run string }
		}
	}
	if err := yaml.Unmarshal([]byte(read(t, root+"/.github/workflows/release.yaml")), &workflow); err != nil {
		t.Fatal(err)
	}
	got, does := map[string]permissions{"all": workflow.Permissions}, map[string]string{}
	for name, job := range workflow.Jobs {
		got[name] = job.Permissions
		for _, step := range job.Steps {
			does[name] += step.Uses + step.Run + "\n"
		}
	}
	want := map[string]permissions{"all": {"contents": "read"}, "build": nil, "gate": nil, "publish": {"contents": "write", "packages": "write"}}
	if diff := cmp.Diff(want, got); diff != "" {
		t.Errorf("permissions (-want +got):\n%s", diff)
	}
	if diff := cmp.Diff([]string{"build", "gate"}, workflow.Jobs["publish"].Needs); diff != "" {
		t.Errorf("the jobs before publish (-want +got):\n%s", diff)
	}
	if strings.Contains(does["publish"], "make ") || strings.Contains(does["publish"], "actions/checkout") {
		t.Errorf("the job that may write builds:\n%s", does["publish"])
	}
	if !strings.Contains(does["build"], `tools/version "$GITHUB_REF_NAME"`) {
		t.Errorf("the build does not check the tag:\n%s", does["build"])
	}
}

// TestReleaseFilesHaveTheVersion looks at the commands that make the files which the workflow publishes.
func TestReleaseFilesHaveTheVersion(t *testing.T) {
	t.Parallel()
	commands := dryRun(t, "dist", "image", "chart-archive", "VERSION=9.8.7")
	for text, want := range map[string]int{
		"name=ichor_9.8.7_": 1, "--version 9.8.7 --revision": 4, "-X main.version=9.8.7": 1, "--version 9.8.7 --app-version 9.8.7": 1,
	} {
		if got := strings.Count(commands, text); got != want {
			t.Errorf("%q is %d times in the commands, want %d:\n%s", text, got, want, commands)
		}
	}
}

func TestDependabotHasEveryModuleOnce(t *testing.T) {
	t.Parallel()
	var config struct {
		Updates []struct{ Directories []string }
	}
	if err := yaml.Unmarshal([]byte(read(t, root+"/.github/dependabot.yml")), &config); err != nil {
		t.Fatal(err)
	}
	var listed, modules []string
	for _, u := range config.Updates {
		listed = append(listed, u.Directories...)
	}
	for _, pattern := range []string{"go.mod", "cmd/*/go.mod", "deploy/*/go.mod", "tools/*/go.mod", "tools/*/*/go.mod"} {
		files, err := fs.Glob(os.DirFS(root), pattern)
		if err != nil {
			t.Fatal(err)
		}
		for _, file := range files {
			modules = append(modules, path.Dir("/"+file))
		}
	}
	slices.Sort(listed)
	slices.Sort(modules)
	if diff := cmp.Diff(modules, listed); diff != "" {
		t.Errorf("modules (-repository +dependabot.yml):\n%s", diff)
	}
}
