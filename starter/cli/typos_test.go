package cli

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"math/rand/v2"
	"os"
	"path/filepath"
	"reflect"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	commonpb "go.temporal.io/api/common/v1"
	"go.temporal.io/sdk/converter"
	"pgregory.net/rapid"
	"sigs.k8s.io/yaml"

	provider "github.com/ichor-project/ichor/grpcprovider/server"
	"github.com/ichor-project/ichor/grpcprovider/standalone"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/cluster/decode"
	"github.com/ichor-project/ichor/internal/model/gitops"
	"github.com/ichor-project/ichor/internal/model/preset"
	"github.com/ichor-project/ichor/internal/people/access"
	"github.com/ichor-project/ichor/internal/specs/check"
	"github.com/ichor-project/ichor/workflows/api"
)

// typoReader decodes a file of one kind. It does not validate it, so that no other check hides a loss.
type typoReader func(text []byte) (any, error)

func fileReader[T any](text []byte) (any, error) {
	out := new(T)
	_, err := decode.Into(text, out)
	return out, err
}

func inputReader[T any](text []byte) (any, error) {
	payload := converter.NewRawValue(&commonpb.Payload{Data: text, Metadata: map[string][]byte{"encoding": []byte("json/plain")}})
	in, problem := api.DecodeInput[T](payload, false)
	if problem += reflect.ValueOf(in).FieldByName("Problem").String() + api.Dropped[T](payload); problem != "" {
		return nil, errors.New(problem)
	}
	return in, nil
}

// documentReader reads as Helm and Kubernetes do. A warning counts as a refusal.
func documentReader(text []byte) (any, error) {
	if lost, doubtful := decode.Typos(cluster.NamedSource{Chart: true}, text); len(lost)+len(doubtful) > 0 {
		return nil, append(lost, doubtful...)
	}
	if _, err := check.Objects(text); err != nil {
		return nil, err
	}
	var out map[string]any
	err := yaml.Unmarshal(text, &out)
	return out, err
}

type typoSample struct {
	text string
	read typoReader
}

// typoSamples returns all examples and presets, and a file of each kind that has no example. Each is also there on one line, and as JSON,
// in which form custom resources arrive.
func typoSamples(t *testing.T) map[string]typoSample {
	const strategy = `{"canary": true, "soak": "10m", "approve": "node", "groups": [{"group": "db", "deleteEmptyDir": false}]}`
	const spec = `"spec": {"controlPlane": {"replicas": 3, "tags": {"env": "test"}}, "backup": {"keep": {"hourly": 48, "daily": 14}}}`
	files := map[string]typoSample{
		"config": {"store: file:///var/ichor\ntask-queue: fleet\noutput: json\n", fileReader[Config]},
		"prices": {"flavors:\n  flex-4-2: 0.11\n  flex-8-4: 0.22\n", fileReader[provider.Prices]},
		"limits": {"{" + spec + "}", fileReader[decode.File]},
	}
	for _, folder := range []string{"../../examples", "../../internal/model/preset"} {
		if err := fs.WalkDir(os.DirFS(folder), ".", func(name string, _ fs.DirEntry, err error) error {
			if err != nil || filepath.Ext(name) != ".yaml" || strings.HasPrefix(name, "charts/") { // Helm reads those
				return err
			}
			data, err := os.ReadFile(filepath.Join(folder, name))
			documents := strings.Split(string(data), "\n---\n")
			last := documents[len(documents)-1]
			files[filepath.Base(folder)+"/"+name] = typoSample{last, readerFor(last)}
			return err
		}); err != nil {
			t.Fatal(err)
		}
	}
	out := map[string]typoSample{
		"ProvisionCluster": {"{" + spec + "}", inputReader[api.ProvisionInput]},
		"ApplyCluster":     {"{" + spec + `, "strategy": ` + strategy + "}", inputReader[api.ApplyInput]},
		"RollingUpgrade":   {`{"strategy": ` + strategy + "}", inputReader[api.UpgradeInput]},
	}
	for name, s := range files {
		var tree any
		if err := yaml.Unmarshal([]byte(s.text), &tree); err != nil {
			t.Fatal(name, err)
		}
		asJSON, _ := json.Marshal(tree)
		out[name], out[name+" as JSON"], out[name+" on one line"] = s, typoSample{string(asJSON), s.read}, typoSample{inBraces(tree), s.read}
	}
	return out
}

// readerFor knows the kind of a file by the beginning of a line.
func readerFor(text string) typoReader {
	for _, kind := range []typoSample{
		{"kind: Waves", fileReader[gitops.Waves]},
		{"kind: MachinePool", fileReader[cluster.Pool]},
		{"apiVersion: ichor.dev", fileReader[decode.File]}, // also bases
		{"grants:", fileReader[access.File]},
		{"nodeGroups:", fileReader[standalone.File]},
		{"summary:", fileReader[preset.Preset]},
		{"canary:", fileReader[cluster.UpgradeStrategy]},
		{"maxUnavailable:", fileReader[cluster.UpgradeStrategy]},
	} {
		if strings.Contains("\n"+text, "\n"+kind.text) {
			return kind.read
		}
	}
	return documentReader
}

var unquotedWord = regexp.MustCompile(`^[-\w./]*[a-z][-\w./]*$`)

// inBraces writes a value in the one-line style of the guides.
func inBraces(value any) string {
	var parts []string
	switch v := value.(type) {
	case map[string]any:
		for _, key := range slices.Sorted(maps.Keys(v)) {
			parts = append(parts, key+": "+inBraces(v[key]))
		}
		return "{" + strings.Join(parts, ", ") + "}"
	case []any:
		for _, item := range v {
			parts = append(parts, inBraces(item))
		}
		return "[" + strings.Join(parts, ", ") + "]"
	case string:
		if unquotedWord.MatchString(v) {
			return v
		}
	}
	text, _ := json.Marshal(value)
	return string(text)
}

// typo returns a text with one typo of the hand, and the line that has it. Half of the typos are at punctuation or spaces.
func typo(r *rand.Rand, text string) (slipped, line string) {
	all := []rune(text + "\n")
	i := r.IntN(len(all) - 1)
	for atSign := r.IntN(2) == 0; atSign && i < len(all)-2 && !strings.ContainsRune(" :,-{}[]\"\n", all[i]); {
		i++
	}
	start := i
	for start > 0 && all[start-1] != '\n' {
		start--
	}
	switch spaces := 1 + r.IntN(4); r.IntN(8) {
	case 0, 1, 2:
		all = slices.Delete(all, i, i+1)
	case 3:
		all = slices.Insert(all, i, all[i])
	case 4, 5:
		all[i], all[i+1] = all[i+1], all[i]
	case 6:
		all = slices.Insert(all, start, []rune(strings.Repeat(" ", spaces))...)
	default:
		for ; spaces > 0 && all[start] == ' '; spaces-- {
			all = slices.Delete(all, start, start+1)
		}
	}
	line, _, _ = strings.Cut(string(all[start:]), "\n")
	return string(all), line
}

// joins returns a text with each line in turn joined to the comment above it, and whether a reader can notice that. It cannot if no
// indentation is left and any key may stand there, as in "# Its numberreplicas: 3".
func joins(s typoSample) map[string]bool {
	out, lines := map[string]bool{}, strings.Split(s.text+"\n", "\n")
	anyKey := reflect.ValueOf(s.read).Pointer() == reflect.ValueOf(documentReader).Pointer()
	for i := 1; i < len(lines); i++ {
		if next := strings.TrimSpace(lines[i]); strings.Contains(lines[i-1], "#") && next != "" && next[0] != '#' {
			out[strings.Join(lines[:i], "\n")+strings.Join(lines[i:], "\n")] = !anyKey || lines[i][0] == ' '
		}
	}
	return out
}

// leaf is a value with the key above it.
type leaf struct {
	key, value string
	// text is the value of a text as it is spelt.
	text string
}

// leavesOf lists the values of a tree or a struct. A mapping that is empty, or may be, counts as {}.
func leavesOf(key string, v reflect.Value) (out []leaf) {
	switch v.Kind() {
	case reflect.Invalid:
	case reflect.Pointer, reflect.Interface:
		return leavesOf(key, v.Elem())
	case reflect.Slice:
		for i := range v.Len() {
			out = append(out, leavesOf(key, v.Index(i))...)
		}
	case reflect.Map:
		if v.Len() == 0 {
			return []leaf{{key: key, value: "{}"}}
		}
		for _, k := range slices.SortedFunc(v.Seq(), func(a, b reflect.Value) int { return strings.Compare(a.String(), b.String()) }) {
			out = append(out, leavesOf(k.String(), v.MapIndex(k))...)
		}
	case reflect.Struct:
		out = []leaf{{key: key, value: "{}"}}
		if taint, ok := v.Interface().(cluster.Taint); ok {
			out = leavesOf(key, reflect.ValueOf(taint.Key+"="+taint.Value+":"+taint.Effect))
		}
		for f, inner := range v.Fields() {
			if name, _, _ := strings.Cut(f.Tag.Get("json"), ","); f.IsExported() && name != "-" {
				out = append(out, leavesOf(name, inner)...)
			}
		}
	case reflect.Int64:
		return []leaf{{key: key, value: oneSpelling(time.Duration(v.Int()).String())}}
	case reflect.String:
		return []leaf{{key, oneSpelling(v.String()), v.String()}}
	default:
		return []leaf{{key: key, value: oneSpelling(fmt.Sprint(v.Interface()))}}
	}
	return out
}

func oneSpelling(value string) string {
	if n, err := strconv.ParseFloat(value, 64); err == nil {
		return strconv.FormatFloat(n, 'f', -1, 64)
	}
	if d, err := time.ParseDuration(value); err == nil {
		return fmt.Sprint(d.Seconds(), "s")
	}
	return value
}

// lostValues is the oracle. meant are the values that another parser has found in the file without the typo. Each must be in the result:
// as it was meant, or as it was typed in the line of the typo.
func lostValues(meant, result []leaf, line string) (lost []leaf) {
	for _, want := range meant {
		if i := slices.IndexFunc(result, func(l leaf) bool { return l.key == want.key && l.value == want.value }); i >= 0 {
			result = slices.Delete(result, i, i+1)
		} else {
			lost = append(lost, want)
		}
	}
	return slices.DeleteFunc(lost, func(want leaf) bool {
		var typed []string
		for _, m := range regexp.MustCompile(regexp.QuoteMeta(want.key)+`(?:": *|: +)"?([^\s,"}#]*)`).FindAllStringSubmatch(line, -1) {
			typed = append(typed, oneSpelling(m[1]))
		}
		if len(want.value) <= 1 && slices.Contains(typed, "") { // its only character was not typed
			return true
		}
		var inner map[string]any // the lines of a text have become entries beside it
		if strings.Contains(want.text, "\n") && yaml.Unmarshal([]byte(want.text), &inner) == nil &&
			len(lostValues(leavesOf("", reflect.ValueOf(inner)), slices.Clone(result), "")) == 0 {
			return true
		}
		return slices.ContainsFunc(result, func(got leaf) bool { return got.standsFor(want, typed) })
	})
}

// standsFor reports whether a value that nothing else explains is what a typo has made of another.
func (l leaf) standsFor(want leaf, typed []string) bool {
	switch {
	case l.value == want.value: // its key has the typo, or is another one now
		return l.value != "{}" || lacking(l.key, want.key) <= 1
	case l.key == want.key && slices.Contains(typed, l.value):
		return true
	}
	// A text has the typo, or has taken in its neighbour.
	spelt := cmp.Or(want.text, want.value)
	return l.text != "" && (l.key == want.key && lacking(l.text, spelt) <= 1 || strings.Contains(l.text, spelt))
}

// lacking counts the characters of want that got does not have, except for spaces.
func lacking(got, want string) (n int) {
	has := map[rune]int{}
	for _, r := range strings.ReplaceAll(got, "\t", "t") { // \"t has become \t
		has[r]++
	}
	for _, r := range strings.Join(strings.Fields(want), "") {
		if has[r]--; has[r] < 0 {
			n++
		}
	}
	return n
}

func TestATypoIsRefusedOrLosesNoValue(t *testing.T) {
	samples, refused, accepted := typoSamples(t), 0, 0
	for _, name := range slices.Sorted(maps.Keys(samples)) {
		t.Run(name, func(t *testing.T) {
			s := samples[name]
			var tree any
			whole, err := s.read([]byte(s.text))
			if err = errors.Join(err, yaml.Unmarshal([]byte(s.text), &tree)); err != nil {
				t.Fatal(err)
			}
			meant := leavesOf("", reflect.ValueOf(tree))
			if lost := lostValues(meant, leavesOf("", reflect.ValueOf(whole)), ""); len(lost) > 0 || len(meant) == 0 {
				t.Fatalf("without a slip, it loses %v of %d values", lost, len(meant))
			}
			joined, passed := joins(s), map[string]bool{}
			try := func(t rapid.TB, text, line string) {
				if noticeable, is := joined[text]; is && !noticeable || passed[text] {
					return
				}
				got, err := s.read([]byte(text))
				if err != nil {
					refused++
				} else if lost := lostValues(meant, leavesOf("", reflect.ValueOf(got)), line); len(lost) > 0 {
					t.Fatalf("it is accepted, and loses %.60q: %q", lost, line)
				} else {
					accepted++
				}
				passed[text] = true
			}
			for text := range joined {
				try(t, text, "")
			}
			rapid.Check(t, func(t *rapid.T) {
				// rapid prefers small numbers, and would leave out the ends of files.
				text, line := typo(rand.New(rand.NewPCG(rapid.Uint64().Draw(t, "seed"), rapid.Uint64().Draw(t, "stream"))), s.text)
				try(t, text, line)
			})
		})
	}
	t.Logf("%d files; %d slips were refused, and %d accepted", len(samples), refused, accepted)
}
