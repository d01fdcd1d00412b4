package program

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/cluster/decode"
	"github.com/ichor-project/ichor/internal/model/cluster/live"
)

// Start is how Talos starts a program.
type Start struct {
	Program string
	// Version is that of the program, and Talos that of Talos; both are minors such as "1.36".
	Version, Talos string
	// Flags are those of the machine config, as it spells them.
	Flags map[string][]string
	// Preset are flags that Talos passes. Those of the machine config replace them, or extend them if they are lists.
	Preset map[string]string
	// Reserved are the flags that Talos refuses in a machine config.
	Reserved []string

	// Env are etcd's environment variables of the machine config, and PresetEnv those of Talos.
	Env, PresetEnv map[string]string
	// Data is the minor version of etcd's data; empty if it is not known.
	Data string
	// Config is the kubelet's config in the machine config.
	Config map[string]any
	// AnonymousInFile says that the API server's authentication config has the field anonymous.
	AnonymousInFile bool
}

// Refused returns the settings with which the program does not work, each once. For a version that is not known, those are
// only the ones that Talos refuses.
func (s Start) Refused() []live.RefusedSetting {
	j := judge{Start: s, given: AsRead(s.Flags), known: Flags(s.Program).in(s.Version)}
	if s.Program == Etcd {
		j.readEtcd()
	}
	j.reserved()
	if s.Program == Kubelet {
		j.fields("", s.Config)
	}
	if j.known == nil {
		return j.found
	}
	j.flags()
	j.gates()
	j.limits()
	switch s.Program {
	case Etcd:
		j.etcd()
	case APIServer:
		own := apiServerJudge{&j}
		own.admission()
		own.authentication()
		own.authorization()
	case ControllerManager:
		j.election()
		j.controllers()
	case Scheduler:
		j.election()
	case Kubelet:
		j.kubelet()
	}
	return j.found
}

// AsRead returns flags as a program of Kubernetes reads them. Talos writes --KEY=VALUE whatever the key is, in the order of
// the keys, and Kubernetes takes an underscore in a name for a hyphen.
func AsRead(args map[string][]string) map[string][]string {
	return split(args, strings.NewReplacer("_", "-"))
}

func split(args map[string][]string, spelling *strings.Replacer) map[string][]string {
	out := map[string][]string{}
	for _, key := range slices.Sorted(maps.Keys(args)) {
		name, _, _ := strings.Cut(key, "=")
		name = spelling.Replace(name)
		values := out[name]
		for _, v := range args[key] {
			_, v, _ = strings.Cut(key+"="+v, "=")
			values = append(values, v)
		}
		out[name] = values
	}
	return out
}

// Kinds of settings.
const (
	aFlag  = "flag"
	aGate  = "feature gate"
	aField = "field"
)

const remove = "remove it"

// judge collects what is refused in one start.
type judge struct {
	Start
	given map[string][]string // as the program reads them
	known map[string]string   // the flags of its version
	gate  map[string]bool     // the feature gates that the machine config sets
	found []live.RefusedSetting
}

// add keeps the first reason against a setting.
func (j *judge) add(when live.Failure, kind, name, why, instead string) {
	if !slices.ContainsFunc(j.found, func(r live.RefusedSetting) bool { return r.Kind == kind && r.Name == name }) {
		j.found = append(j.found, live.RefusedSetting{Component: j.Program, Kind: kind, Name: name, Why: why, Instead: instead, When: when})
	}
}

func (j *judge) exits(kind, name, why, instead string) {
	j.add(live.ExitsAtStart, kind, name, why, instead)
}

func (j *judge) gives(flag string) bool { return len(j.given[flag]) > 0 }

// value returns the one that counts; empty if the flag is not set.
func (j *judge) value(flag string) string {
	if values := j.given[flag]; len(values) > 0 {
		return values[len(values)-1]
	}
	return j.Preset[flag]
}

// list returns the elements of a flag to whose preset value those of the machine config are added.
func (j *judge) list(flag string) []string {
	var out []string
	for element := range strings.SplitSeq(j.Preset[flag]+","+strings.Join(j.given[flag], ","), ",") {
		if element = strings.TrimSpace(element); element != "" && !slices.Contains(out, element) {
			out = append(out, element)
		}
	}
	return out
}

// excludes refuses a flag of the machine config beside another one.
func (j *judge) excludes(when live.Failure, flag, other, instead string) {
	switch {
	case !j.gives(flag):
	case j.gives(other):
		j.add(when, aFlag, flag, "which is refused beside the flag "+other, instead)
	case j.Preset[other] != "":
		j.add(when, aFlag, flag, fmt.Sprintf("which is refused beside the flag %s that Talos %s sets", other, j.Talos), instead)
	}
}

// reserved finds the flags that Talos keeps for itself. Another spelling gets past Talos, and competes with its value.
func (j *judge) reserved() {
	for _, flag := range j.Reserved {
		if _, given := j.given[flag]; !given {
			continue
		}
		when, instead := live.Misbehaves, remove
		if _, exact := j.Flags[flag]; exact {
			when = live.NotStarted
		} else if j.Env[variableOf(flag)] != "" {
			when = live.ExitsAtStart
		}
		if strings.HasPrefix(flag, "etcd-") {
			instead += "; see " + cluster.DatastoreGuide
		} else if flag == "tls-min-version" {
			instead += ": Talos requires TLS 1.3 itself"
		}
		j.add(when, aFlag, flag, "which Talos reserves", instead)
	}
}

// exists reports whether the program's version has a name, and refuses it otherwise.
func (j *judge) exists(l List, kind, name string) bool {
	if _, ok := l.in(j.Version)[name]; ok {
		return true
	}
	project := "Kubernetes"
	if j.Program == Etcd {
		project = Etcd
	}
	switch removed, added := l.nearest(name, j.Version); {
	case removed != "":
		j.exits(kind, name, fmt.Sprintf("which %s %s has removed", project, removed), j.successor(name))
	case added != "":
		j.exits(kind, name, fmt.Sprintf("which is new in %s %s", project, added), "remove it, or add it after the upgrade to that version")
	default:
		j.exits(kind, name, "which does not exist", meant(name, l.in(j.Version)))
	}
	return false
}

func meant(name string, known map[string]string) string {
	if closest := decode.Closest(name, known); closest != "" {
		return "did you mean " + closest + "?"
	}
	return remove
}

// successor says what to do about a name that has been removed.
func (j *judge) successor(name string) string {
	if j.Program == Etcd {
		return j.etcdSuccessor(name)
	}
	if j.Program == Kubelet && name == "register-schedulable" {
		return "use the field taints of the node group instead"
	}
	return remove
}

// typeNames say how to write a value of a flag.
var typeNames = map[string]string{
	"bool": "true or false", "duration": "a time span such as 90s", "float": "a number", "int": "a whole number",
	"uint": "a whole number that is not negative",
}

func (j *judge) flags() {
	for _, flag := range slices.Sorted(maps.Keys(j.given)) {
		if !j.gives(flag) || !j.exists(Flags(j.Program), aFlag, flag) {
			continue
		}
		for _, text := range j.given[flag] {
			if _, ok := number(j.known[flag], text); !ok && !strings.Contains(text, "$(") { // Kubernetes puts a variable of the pod there
				j.exits(aFlag, flag, "whose value has another type", "write "+typeNames[j.known[flag]])
			}
		}
	}
}

// number parses the value of a flag as Go's packages do. A time span is in seconds, true is 1, and each text is 0.
func number(kind, text string) (float64, bool) {
	switch kind {
	case "bool":
		b, err := strconv.ParseBool(text)
		if b {
			return 1, true
		}
		return 0, err == nil
	case "duration":
		d, err := time.ParseDuration(text)
		return d.Seconds(), err == nil
	case "float":
		f, err := strconv.ParseFloat(text, 64)
		return f, err == nil
	case "int":
		n, err := strconv.ParseInt(text, 0, 64)
		return float64(n), err == nil
	case "uint":
		n, err := strconv.ParseUint(text, 0, 64)
		return float64(n), err == nil
	}
	return 0, true
}

// amount returns the value of a flag as number does, or the program's default.
func (j *judge) amount(flag string, otherwise float64) float64 {
	if n, ok := number(j.known[flag], j.value(flag)); ok && j.value(flag) != "" {
		return n
	}
	return otherwise
}

// firstGiven returns the first of some flags that the machine config sets.
func (j *judge) firstGiven(flags ...string) string {
	return flags[max(0, slices.IndexFunc(flags, j.gives))]
}

// minorOf returns 36 for "1.36", and 0 for what is no version.
func minorOf(version string) int {
	v, _ := cluster.ParseVersion(version)
	return int(v.Minor)
}

func compareMinors(a, b string) int { return cmp.Compare(minorOf(a), minorOf(b)) }
