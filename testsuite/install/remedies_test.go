//go:build systems

package install

import (
	"encoding/base64"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/ichor-project/ichor/internal/base/remedy"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/process/local"
	"github.com/ichor-project/ichor/internal/secrets/store"
	"github.com/ichor-project/ichor/testsuite/advice"
	"github.com/ichor-project/ichor/testsuite/proc"
	"github.com/ichor-project/ichor/testsuite/stack"
)

// reading returns a person who repeats a command to see a problem, and pastes a remedy into a shell.
func (u *user) reading(r remedy.Remedy, args ...string) advice.Person {
	return advice.Person{
		Sees: func() string {
			_, out := u.try(u.program, args...)
			return out
		},
		Types: func([]string) string {
			code, out := u.try("/bin/sh", "-ec", `ichor() { "$0" "$@"; }; `+string(r), u.program)
			if code != 0 && !strings.HasPrefix(string(r), "ichor doctor") { // it fails when it finds a cause
				u.t.Fatalf("%s exits with %d:\n%s", r, code, out)
			}
			return out
		},
	}
}

// follow requires that a command no longer shows a problem after its remedy.
func (u *user) follow(problem string, r remedy.Remedy, args ...string) {
	u.t.Helper()
	advice.Follow(u.t, u.reading(r, args...), problem, r)
}

// look is for a remedy that takes the place of the command, or only shows something. It must print the answer.
func (u *user) look(problem string, r remedy.Remedy, answer string, args ...string) {
	u.t.Helper()
	advice.Look(u.t, u.reading(r, args...), problem, r, answer)
}

// TestAdviceOfTheLocalInstallation follows one installation, since each start of Temporal takes seconds.
func TestAdviceOfTheLocalInstallation(t *testing.T) {
	t.Parallel()
	system := stack.Test(t, stack.Options{Bin: bin, CloudOnly: true, Speed: speed, UIPort: -1, Settings: stack.Scaled(speed)})
	u := newUser(t, bin)
	shell := slices.DeleteFunc(system.Env(), regexp.MustCompile(`^(HOME=|PATH=|TEMPORAL_|ICHOR_STORE=)`).MatchString)
	export := func(variables ...string) { u.env = slices.Concat(shell, variables) }
	export()
	// With temporal in PATH, a command without the flags of the mirror downloads nothing.
	writeScript(t, filepath.Join(u.home, "bin", "temporal"), "exec '"+filepath.Join(bin, "tools", "temporal")+`' "$@"`)
	u.followUsedLink(u.ichor(0, "Ichor is running.", u.firstUp...))

	u.look("without a systemd user session", remedy.UpWithoutService(), "Temporal  unix://", "up", "--service")
	u.follow("it is already running", remedy.Down(), "up", "--foreground", "--worker", "./absent")
	u.ichor(6, "the console is not running; start it with: ichor up", "console")
	u.follow("the local installation is not running", remedy.Up(), "doctor")

	if err := system.Cloud(t.Context(), http.MethodPut, "_devcloud/limits", map[string]any{"one_document": true}, nil); err != nil {
		t.Fatal(err)
	}
	initOf := func(name string) []string {
		return []string{"init", name, "--yes", "--cloud", "cloudscale", "--admin-cidrs", "127.0.0.0/8"}
	}
	const oneDocument = "accepts one YAML document"
	u.look("cannot be created yet", remedy.CheckSpec("first.yaml"), oneDocument, initOf("first")...)
	u.follow(oneDocument, remedy.SetVariable("ICHOR_CLOUDSCALE_USER_DATA", "first-document"), "doctor", "-f", "first.yaml")

	const token = "CLOUDSCALE_API_TOKEN="
	if !strings.Contains(read(t, u.workerFile("environ")), token) {
		t.Error("ichor up has removed the token that ichor init has saved for a cluster to come")
	}

	export("ICHOR_ACTIVITIES=199")
	_, saving := u.try(u.program, "apply", "-f", "first.yaml") // it is not confirmed
	person := u.reading(remedy.ForgetVariables("ICHOR_ACTIVITIES"))
	person.Sees = func() string { return saving + read(t, u.workerFile("environ")) }
	advice.Follow(t, person, "ICHOR_ACTIVITIES=199", remedy.ForgetVariables("ICHOR_ACTIVITIES"))
	export()
	// The apply was no use of the token, which so stays until it is forgotten.
	forget := remedy.ForgetVariables("CLOUDSCALE_API_TOKEN")
	person = u.reading(forget)
	person.Sees = func() string { return read(t, u.workerFile("environ")) }
	if !strings.Contains(person.Sees(), token) {
		t.Error("a declined apply has let the token go")
	}
	if person.Types(nil); strings.Contains(person.Sees(), token) {
		t.Errorf("the worker has the token after: %s", forget)
	}

	location := "file://" + filepath.Join(u.home, ".local/share/ichor/store")
	u.followWithAWorker(location)
	u.followWithACluster(location, export)

	second := "file://" + filepath.Join(u.home, "second")
	both := remedy.CreateStore(second) + " && " + remedy.AdoptStore("--store="+second)
	advice.Look(t, u.reading(both, "up", "--store", second), "switch stores with: "+string(both), remedy.AdoptStore("--store="+second), "Store     "+second)

	person = u.reading(remedy.CreateCluster("shop.yaml")+" --yes --detach && ichor list", initOf("shop")...)
	advice.Look(t, person, "Create the cluster", remedy.CreateCluster("shop.yaml"), "shop")
}

// followWithAWorker starts the worker that another task queue lacks.
func (u *user) followWithAWorker(location string) {
	u.t.Helper()
	person := u.reading("", "doctor", "--task-queue", "other")
	person.Types = func(words []string) string {
		worker, err := proc.Start(proc.Spec{
			Path: filepath.Join(bin, words[0]), Args: words[1:], Log: filepath.Join(u.home, "other.log"),
			Env: slices.Concat(u.env, []string{
				"HOME=" + u.home, "TEMPORAL_ADDRESS=" + u.folder.State(local.Temporal).Address, "ICHOR_METRICS_LISTEN=127.0.0.1:0",
			}),
		})
		if err != nil {
			u.t.Fatal(err)
		}
		u.t.Cleanup(func() { _ = worker.Kill() })
		return ""
	}
	person.Waits = func(what string, done func() bool) { stack.Until(u.t, what, done) }
	advice.Follow(u.t, person, "no worker runs on task queue other", remedy.StartWorker(location, "other"))
}

// followWithACluster changes the settings that an installation with a cluster protects.
func (u *user) followWithACluster(location string, export func(...string)) {
	t := u.t
	t.Helper()
	st, err := store.Open(t.Context(), store.Options{URL: location})
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = st.Close() }()
	record := cluster.Record{Ref: cluster.Ref{Name: "old", UID: "0123456789ab"}, Phase: cluster.PhaseCreating}
	record.Spec.Cloud.Credentials = "env:CLOUDSCALE_API_TOKEN"
	if _, err := st.PutRecord(t.Context(), record, 0); err != nil {
		t.Fatal(err)
	}
	u.ichor(0, "environment: CLOUDSCALE_API_TOKEN", "up")
	u.look("the task queue cannot change", remedy.KeepTaskQueue("ichor"), "already running", "up", "--task-queue", "other")

	export("CLOUDSCALE_API_TOKEN=renewed")
	u.follow("does not use this shell's", remedy.SaveVariables("CLOUDSCALE_API_TOKEN"), "up")

	key := func(letter string) string {
		return base64.StdEncoding.EncodeToString([]byte(strings.Repeat(letter, 32)))
	}
	export("ICHOR_STORE_KEY=base64key://" + key("a"))
	u.look("the saved store key is not replaced", remedy.KeepStoreKey(), "already running", "up")

	var references []string
	for _, name := range []string{"b", "c"} {
		if err := os.WriteFile(filepath.Join(u.home, name), []byte(key(name)), 0o600); err != nil {
			t.Fatal(err)
		}
		references = append(references, "file:"+filepath.Join(u.home, name))
	}
	export("ICHOR_CODEC_KEYS=" + references[0])
	u.ichor(0, "restarted", "up")
	export("ICHOR_CODEC_KEYS=" + references[1])
	u.look("your codec keys lack", remedy.KeepCodecKeys(references), "restarted", "up")
	export()
}
