package local

import (
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"github.com/ichor-project/ichor/internal/model/catalog"
)

// Env maps the names of environment variables to their values.
type Env map[string]string

var (
	// captured matches the variables that the worker reads itself, beside those of clouds. Others are saved only if they are needed or
	// asked for, since a shell holds unrelated secrets.
	captured = regexp.MustCompile(`^(ICHOR_|OTEL_|SSL_CERT_|(?i:(HTTPS?|NO)_PROXY)$)`)
	// notCaptured matches those among them that are no settings of the worker: a sign-in to a server, and credentials.
	notCaptured = regexp.MustCompile(`^ICHOR_(SERVER(_CA)?|.*(TOKEN|SECRET|PASSWORD)(_FILE)?)$`)
	// reserved matches the variables that only concern commands, or that Config has a field for.
	reserved = regexp.MustCompile(`^(TEMPORAL_.*|ICHOR_(CONFIG|OUTPUT|LOCAL_DIR|STORE|STORE_KEY|TASK_QUEUE|CODEC_KEYS))$`)
	// reference matches a secret reference in a setting, or in a spec as JSON.
	reference = regexp.MustCompile(`(?:^|[", =])(?:cloud:(?:own:)?)?env:([A-Za-z_][A-Za-z0-9_]*)`)

	// inherited describe the session. They are passed on and not saved, so a difference between two shells restarts nothing.
	inherited = []string{"HOME", "PATH", "USER", "TMPDIR", "XDG_CONFIG_HOME", "XDG_CACHE_HOME", "XDG_DATA_HOME", "GOGC", "GOMEMLIMIT"}
)

// cloudOf returns the environment of the cloud to which a variable belongs; ok is false if there is none.
func cloudOf(name string) (_ catalog.Environment, ok bool) {
	for _, k := range catalog.Clouds() {
		if e := k.Environment; e.Prefix != "" && strings.HasPrefix(name, e.Prefix) {
			return e, true
		}
	}
	return catalog.Environment{}, false
}

// identityOf returns the variables that are replaced together with one, including itself; nil if it stands alone.
func identityOf(name string) []string {
	if e, _ := cloudOf(name); slices.Contains(e.Identity, name) {
		return e.Identity
	}
	return nil
}

// Shell returns the variables of this process that are not empty and that may be saved for the worker.
func Shell() Env {
	shell := Env{}
	for _, pair := range os.Environ() {
		if name, value, _ := strings.Cut(pair, "="); value != "" && !reserved.MatchString(name) {
			shell[name] = absolute(name, value)
		}
	}
	return shell
}

// absolute returns the value of a variable, as an absolute path if it names a file of a cloud.
func absolute(name, value string) string {
	if e, _ := cloudOf(name); slices.Contains(e.Paths, name) && !strings.HasPrefix(value, "~/") {
		if path, err := filepath.Abs(value); err == nil {
			return path
		}
	}
	return value
}

// Referenced returns the names in the env: references of a text.
func Referenced(text string) []string {
	var names []string
	for _, m := range reference.FindAllStringSubmatch(text, -1) {
		names = append(names, m[1])
	}
	return names
}

// settings returns the names of the variables that are settings of the worker, and of those that they refer to.
func (e Env) settings() (names []string) {
	for name, value := range e {
		of, _ := cloudOf(name)
		ofCloud := slices.ContainsFunc(of.Settings, func(s catalog.Setting) bool { return s.Variable == name })
		if ofCloud || captured.MatchString(name) && !notCaptured.MatchString(name) {
			names = append(append(names, name), Referenced(value)...)
		}
	}
	return names
}

// Merge returns e, updated from a shell: the worker's settings, the variables already in e, and the named ones. An identity on a cloud is taken
// as a whole. A variable that the shell lacks keeps its value, so credentials survive a reboot.
func (e Env) Merge(shell Env, names ...string) Env {
	return e.Replace(shell, slices.AppendSeq(slices.Concat(names, shell.settings()), maps.Keys(e))...)
}

// Replace is Merge for the named variables alone.
func (e Env) Replace(shell Env, names ...string) Env {
	out, names := Env{}, slices.Clone(names)
	maps.Copy(out, e)
	for _, name := range names {
		if of, _ := cloudOf(name); identityOf(name) != nil && slices.ContainsFunc(of.IdentityKeys, func(key string) bool { return shell[key] != "" }) {
			maps.DeleteFunc(out, func(part, _ string) bool { return slices.Contains(of.Identity, part) })
			names = append(names, of.Identity...)
		}
	}
	for _, name := range names {
		if value, ok := shell[name]; ok {
			out[name] = value
		}
	}
	return out
}

// Complete returns e with those of the named variables that only the shell has. It changes no value.
func (e Env) Complete(shell Env, names ...string) Env {
	out := Env{}
	for _, name := range names {
		if value, ok := shell[name]; ok {
			out[name] = value
		}
	}
	maps.Copy(out, e)
	return out
}

// Protect returns the shell without the variables that would change a value of e or an identity that is saved or used, except for those to
// replace. With clusters, another value could select another cloud account, in which their machines seem to be gone.
func (e Env) Protect(shell Env, used Needs, replace []string) Env {
	saved := func(name string) bool { return e[name] != "" }
	for _, name := range replace {
		replace = slices.Concat(replace, identityOf(name))
	}
	out := maps.Clone(shell)
	maps.DeleteFunc(out, func(name, _ string) bool {
		identity := identityOf(name)
		chosen := identity != nil && (used.Partial || used.Has(name) || slices.ContainsFunc(identity, saved))
		return (saved(name) || chosen) && !slices.Contains(replace, name)
	})
	return out
}

// Outdated returns the sorted names of the variables that Merge would take from a shell.
func (e Env) Outdated(shell Env, names ...string) []string {
	return slices.DeleteFunc(e.Diff(e.Merge(shell, names...)), func(name string) bool { return shell[name] == "" })
}

// Diff returns the sorted names of the variables that differ in other.
func (e Env) Diff(other Env) []string {
	names := slices.AppendSeq(slices.Collect(maps.Keys(e)), maps.Keys(other))
	slices.Sort(names)
	return slices.DeleteFunc(slices.Compact(names), func(name string) bool { return e[name] == other[name] })
}

// environ returns e and the inherited variables in the form of os.Environ.
func (e Env) environ() []string {
	all := e.Complete(Shell(), inherited...)
	out := make([]string, 0, len(all))
	for _, name := range slices.Sorted(maps.Keys(all)) {
		out = append(out, name+"="+all[name])
	}
	return out
}
