//go:build systems

package programs

import (
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/ichor-project/ichor/internal/model/program"
)

const outdated = "internal/model/program/accepted.txt is out of date: run make accepted"

// binary is a real program, with its minor version.
type binary struct{ name, path, version string }

// binaries returns those in bin/tools. conda-forge's package of Kubernetes also has the kubelet and kube-proxy.
func binaries(t *testing.T) []binary {
	t.Helper()
	var paths []string
	for _, name := range []string{program.APIServer, program.ControllerManager, program.Scheduler, program.Etcd, "newest/etcd"} {
		path, err := filepath.EvalSymlinks("../../bin/tools/" + name)
		if err != nil {
			t.Fatalf("%v: run make systems SUITES=programs", err)
		}
		paths = append(paths, path)
	}
	for _, name := range []string{program.Kubelet, program.Proxy} {
		path := filepath.Join(filepath.Dir(paths[0]), name)
		if _, err := os.Stat(path); err == nil {
			paths = append(paths, path)
		}
	}
	var out []binary
	for _, path := range paths {
		b := binary{name: filepath.Base(path), path: path}
		b.version = regexp.MustCompile(`\d+\.\d+`).FindString(b.output(t, "--version"))
		out = append(out, b)
	}
	return out
}

// output runs the program with arguments that end it before it serves.
func (b binary) output(t *testing.T, args ...string) string {
	t.Helper()
	out, err := exec.CommandContext(t.Context(), b.path, args...).CombinedOutput()
	if len(out) == 0 {
		t.Fatalf("%s has printed nothing: %v", b.path, err)
	}
	return string(out)
}

// pairs returns the first two groups of all matches.
func pairs(pattern, text string) map[string]string {
	out := map[string]string{}
	for _, m := range regexp.MustCompile(pattern).FindAllStringSubmatch(text, -1) {
		out[m[1]] = m[2]
	}
	return out
}

var (
	unknownFlag = regexp.MustCompile(`(?:unknown flag: --|flag provided but not defined: -)([\w.-]+)`)
	wrongValue  = regexp.MustCompile(`invalid .* for (?:\\?"(?:-\w, )?--|flag -|-)([\w.-]+)`)
)

// probe returns those of some flags that the program has. It stops at the first one that it does not understand, so each run
// begins behind that.
func (b binary) probe(t *testing.T, flags map[string]string) map[string]string {
	t.Helper()
	has := maps.Clone(flags)
	for names := slices.Sorted(maps.Keys(flags)); len(names) > 0; {
		var args []string
		for _, name := range names {
			args = append(args, "--"+name+"="+map[bool]string{false: "1", true: "1s"}[flags[name] == "duration"])
		}
		out := b.output(t, append(args, "--help")...)
		m := unknownFlag.FindStringSubmatch(out)
		if m != nil {
			delete(has, m[1])
		} else if m = wrongValue.FindStringSubmatch(out); m == nil {
			if !strings.Contains(out, "Usage:") {
				t.Fatalf("%s has not printed its help: %s", b.path, out)
			}
			break
		} else {
			has[m[1]] = "text" // of a type of its own
		}
		names = names[slices.Index(names, m[1])+1:]
	}
	return has
}

// listedFlags returns those in the help, with their types.
func (b binary) listedFlags(t *testing.T) map[string]string {
	t.Helper()
	if b.name == program.Etcd { // whose help is written by hand
		return map[string]string{}
	}
	flags := pairs(`(?m)^ {2,6}(?:-\w, )?--([\w-]+)(?: ([A-Za-z.<]+))?`, b.output(t, "--help"))
	for name, kind := range flags {
		if kind == "" || name == "seccomp-default" { // whose help has a quoted word in the place of the type
			flags[name] = "bool"
		} else if !slices.Contains([]string{"duration", "float", "int", "uint"}, kind) {
			flags[name] = "text"
		}
	}
	if b.name == program.Proxy { // it also takes the global flags of its libraries, none of which is a setting of it
		for _, name := range []string{"boot-id-file", "help", "machine-id-file", "version"} {
			delete(flags, name)
		}
	}
	return flags
}

// A program has the flags of its version, also the hidden ones, and none that only other versions have.
func TestFlags(t *testing.T) {
	t.Parallel()
	for _, b := range binaries(t) {
		t.Run(b.name+" "+b.version, func(t *testing.T) {
			list, got, rest := program.Flags(b.name), b.listedFlags(t), map[string]string{}
			for _, version := range append(list.Versions(), b.version) {
				maps.Copy(rest, list.In(version))
			}
			maps.DeleteFunc(rest, func(name, _ string) bool { return got[name] != "" })
			maps.Copy(got, b.probe(t, rest))
			for name, kind := range list.In(b.version) {
				if kind == "text" && got[name] != "" { // no value is refused for its type
					got[name] = kind
				}
			}
			if diff := cmp.Diff(got, list.In(b.version)); diff != "" || len(got) < 40 {
				t.Errorf("%s (-program +file):\n%s", outdated, diff)
			}
		})
	}
}

func TestFeatureGates(t *testing.T) {
	t.Parallel()
	for _, b := range binaries(t) {
		t.Run(b.name+" "+b.version, func(t *testing.T) {
			want := program.Gates(b.name).In(b.version)
			// The help has those that are alpha or beta.
			listed := pairs(`(\w+)=true\|false \(\w+ - default=(\w+)\)`, b.output(t, "--help"))
			for name := range listed {
				if want[name] == "" {
					t.Errorf("%s: it lacks %s", outdated, name)
				}
			}
			// The other programs of Kubernetes have the gates of the scheduler.
			stop := map[string]string{program.Etcd: "--version", program.Scheduler: "--config=" + filepath.Join(t.TempDir(), "missing")}[b.name]
			if stop == "" {
				return
			}
			got := map[string]string{}
			var opposites []string
			for name, state := range want {
				got[name] = strings.TrimPrefix(state, "locked-")
				opposites = append(opposites, name+"="+strconv.FormatBool(got[name] == "false"))
			}
			maps.Copy(got, listed)
			out := b.output(t, "--feature-gates="+strings.Join(opposites, ","), stop)
			for name, to := range pairs(`feature gate (\w+) to \w+, feature is locked to (\w+)`, out) {
				got[name] = "locked-" + to
			}
			if diff := cmp.Diff(got, want); diff != "" || len(listed) == 0 || strings.Contains(out, "unrecognized feature gate") {
				t.Errorf("%s (-program +file):\n%s\n%.300s", outdated, diff, out)
			}
		})
	}
}

func TestPluginsAndControllers(t *testing.T) {
	t.Parallel()
	for _, b := range binaries(t) {
		var before string
		var want []string
		switch b.name {
		case program.APIServer:
			before, want = "Comma-delimited list of admission plugins:", slices.Sorted(maps.Keys(program.Plugins.In(b.version)))
		case program.ControllerManager:
			before, want = "All controllers:", slices.Compact(slices.Sorted(maps.Values(program.Controllers.In(b.version))))
		default:
			continue
		}
		list := pairs(`(`+before+`) ((?:[\w-]+, )*[\w-]+)`, b.output(t, "--help"))[before]
		if diff := cmp.Diff(strings.Split(list, ", "), want); diff != "" {
			t.Errorf("%s: %s (-program +file):\n%s", b.name, outdated, diff)
		}
	}
}
