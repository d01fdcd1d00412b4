package reference_test

import (
	"encoding/json"
	"go/ast"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"
)

// root is the repository, seen from this folder.
const root = "../.."

// development is the folder of the pages for contributors.
const development = "docs/development/"

func read(t *testing.T, path string) string {
	t.Helper()
	b, err := os.ReadFile(filepath.Join(root, filepath.FromSlash(path)))
	if err != nil {
		t.Fatal(err)
	}
	return string(b)
}

// pages are the paths of all documentation pages.
func pages(t *testing.T) []string {
	t.Helper()
	out := []string{"README.md", "CONTRIBUTING.md", "SECURITY.md"}
	for _, dir := range []string{"docs", "examples"} {
		err := filepath.WalkDir(filepath.Join(root, dir), func(path string, d fs.DirEntry, err error) error {
			if err != nil || d.IsDir() || filepath.Ext(path) != ".md" {
				return err
			}
			rel, err := filepath.Rel(root, path)
			out = append(out, filepath.ToSlash(rel))
			return err
		})
		if err != nil {
			t.Fatal(err)
		}
	}
	return out
}

var (
	link   = regexp.MustCompile(`\]\(([^)\s]+)\)`)
	fence  = regexp.MustCompile("(?ms)^```.*?^```")
	header = regexp.MustCompile(`(?m)^#+ (.*)$`)
	// notInAnchors matches characters that are removed from a heading to make its anchor.
	notInAnchors = regexp.MustCompile(`[^\p{L}\p{N} _-]`)
)

// anchors returns the anchors of a page's headings.
func anchors(text string) []string {
	var out []string
	for _, m := range header.FindAllStringSubmatch(fence.ReplaceAllString(text, ""), -1) {
		name := notInAnchors.ReplaceAllString(strings.ToLower(m[1]), "")
		out = append(out, strings.ReplaceAll(name, " ", "-"))
	}
	return out
}

func TestLinksResolve(t *testing.T) {
	checked := 0
	for _, page := range pages(t) {
		for _, m := range link.FindAllStringSubmatch(fence.ReplaceAllString(read(t, page), ""), -1) {
			target := m[1]
			if strings.Contains(target, "://") || strings.HasPrefix(target, "mailto:") {
				continue
			}
			checked++
			file, anchor, _ := strings.Cut(target, "#")
			to := page
			if file != "" {
				to = filepath.ToSlash(filepath.Join(filepath.Dir(page), file))
			}
			if _, err := os.Stat(filepath.Join(root, to)); err != nil {
				t.Errorf("%s: %s leads nowhere", page, target)
				continue
			}
			if anchor != "" && !slices.Contains(anchors(read(t, to)), anchor) {
				t.Errorf("%s: %s: there is no such heading in %s", page, target, to)
			}
		}
	}
	if checked < 50 {
		t.Errorf("only %d links were found; does the pattern still fit?", checked)
	}
}

var goPath = regexp.MustCompile("`((?:[a-z0-9]+/)+[a-z0-9_]+\\.go)`")

// TestNamedFilesExist checks the Go files that pages name by their path.
func TestNamedFilesExist(t *testing.T) {
	named := 0
	for _, page := range pages(t) {
		for _, m := range goPath.FindAllStringSubmatch(read(t, page), -1) {
			named++
			if _, err := os.Stat(filepath.Join(root, m[1])); err != nil {
				t.Errorf("%s: there is no file %s", page, m[1])
			}
		}
	}
	if named < 10 {
		t.Errorf("only %d files were found; does the pattern still fit?", named)
	}
}

// TestIndexIsComplete checks that an index lists every page. Pages for contributors have their own.
func TestIndexIsComplete(t *testing.T) {
	for _, page := range pages(t) {
		folder := "docs/"
		if strings.HasPrefix(page, development) && page != development+"README.md" {
			folder = development
		}
		rel, inside := strings.CutPrefix(page, folder)
		if inside && rel != "README.md" && !strings.Contains(read(t, folder+"README.md"), "("+rel+")") {
			t.Errorf("%sREADME.md does not list %s", folder, rel)
		}
	}
}

var (
	block   = regexp.MustCompile("(?ms)^ *```([a-z]*)\\n(.*?)^ *```")
	command = regexp.MustCompile(`(?m)(?:^|[ /(` + "`" + `])ichor ([a-z][a-z-]+)`)
	target  = regexp.MustCompile(`(?m)(?:^|` + "`" + `)make ([a-z][a-z/-]+)`)
)

// TestExamplesAreWellFormed parses JSON examples, and checks that commands and make
// targets exist.
func TestExamplesAreWellFormed(t *testing.T) {
	commands := []string{"spec", "completion"} // cobra adds the second
	for _, use := range fields(append(parse(t, "starter"), parse(t, "starter/*")...), "Use") {
		name, _, _ := strings.Cut(use, " ")
		commands = append(commands, name)
	}
	for _, use := range arguments(parse(t, "starter/*"), 1, "accessCommand") {
		name, _, _ := strings.Cut(use, " ")
		commands = append(commands, name)
	}
	makefile := read(t, "Makefile")
	for _, included := range strings.Fields(regexp.MustCompile(`(?m)^include (.*)`).FindStringSubmatch(makefile)[1]) {
		makefile += read(t, included)
	}
	examples, used := 0, 0
	for _, page := range pages(t) {
		body := read(t, page)
		for _, m := range block.FindAllStringSubmatch(body, -1) {
			if m[1] != "json" {
				continue
			}
			examples++
			for dec := json.NewDecoder(strings.NewReader(m[2])); dec.More(); {
				var v any
				if err := dec.Decode(&v); err != nil {
					t.Errorf("%s: %v in:\n%s", page, err, m[2])
					break
				}
			}
		}
		code := strings.Join(codeOf(body), "\n")
		for _, m := range command.FindAllStringSubmatch(code, -1) {
			used++
			if !slices.Contains(commands, m[1]) {
				t.Errorf("%s: there is no command ichor %s", page, m[1])
			}
		}
		for _, m := range target.FindAllStringSubmatch(code, -1) {
			used++
			if !strings.Contains(makefile, "\n"+m[1]+":") && !strings.HasPrefix(m[1], "bin/tools/") {
				t.Errorf("%s: there is no target make %s", page, m[1])
			}
		}
	}
	if examples < 5 || used < 40 {
		t.Errorf("%d JSON examples and %d commands were found; do the patterns still fit?", examples, used)
	}
}

var inlineCode = regexp.MustCompile("`[^`\n]+`")

// codeOf returns the shell blocks and the inline code of a page.
func codeOf(body string) []string {
	var out []string
	for _, m := range block.FindAllStringSubmatch(body, -1) {
		if m[1] == "sh" {
			out = append(out, m[2])
		}
	}
	return append(out, inlineCode.FindAllString(block.ReplaceAllString(body, ""), -1)...)
}

// TestDefaultsOfTheWorker compares the durations in worker.md with the code.
func TestDefaultsOfTheWorker(t *testing.T) {
	files := append(parse(t, "worker"), parse(t, "activities/wire")...)
	defaults := map[string]time.Duration{}
	for _, f := range files {
		ast.Inspect(f, func(node ast.Node) bool {
			fn, ok := node.(*ast.FuncDecl)
			if !ok || fn.Name.Name != "defaultConfig" && fn.Name.Name != "DefaultTiming" {
				return true
			}
			ast.Inspect(fn, func(node ast.Node) bool {
				if kv, ok := node.(*ast.KeyValueExpr); ok {
					if d := duration(kv.Value); d > 0 {
						defaults[kv.Key.(*ast.Ident).Name] = d
					}
				}
				return true
			})
			return false
		})
	}
	page, checked := read(t, "docs/reference/worker.md"), 0
	for _, f := range parse(t, "worker") {
		ast.Inspect(f, func(node ast.Node) bool {
			call, ok := node.(*ast.CallExpr)
			if !ok {
				return true
			}
			if fun, ok := call.Fun.(*ast.SelectorExpr); !ok || fun.Sel.Name != "Duration" && fun.Sel.Name != "DurationOrOff" || text(call.Args[0]) == "" {
				return true
			}
			field := call.Args[1].(*ast.UnaryExpr).X.(*ast.SelectorExpr).Sel.Name
			row := regexp.MustCompile("(?m)^\\| `--" + text(call.Args[0]) + "` \\| `([^`]+)` ").FindStringSubmatch(page)
			if row == nil {
				t.Errorf("worker.md has no default for --%s", text(call.Args[0]))
				return true
			}
			checked++
			if got, err := time.ParseDuration(row[1]); err != nil || got != defaults[field] {
				t.Errorf("worker.md says that --%s is %s by default, the code says %s", text(call.Args[0]), row[1], defaults[field])
			}
			return true
		})
	}
	if checked < 12 {
		t.Errorf("only %d durations were compared", checked)
	}
}

// TestReferenceNamesEverything checks that the reference explains all settings, names, kinds of errors and
// metrics of the code. A test in starter generates cli.md.
func TestReferenceNamesEverything(t *testing.T) {
	worker := parse(t, "worker")
	flags := func(names []string) []string {
		var out []string
		for _, n := range names {
			out = append(out, "`--"+n+"`")
		}
		return out
	}
	quoted := func(names []string) []string {
		var out []string
		for _, n := range names {
			out = append(out, "`"+n+"`")
		}
		return out
	}
	settings := []string{"Text", "List", "Bool", "Duration", "DurationOf", "DurationOrOff", "Number", "Count"}
	for _, tc := range []struct {
		page  string
		what  string
		least int
		want  []string
	}{
		{"worker.md", "setting", 31, flags(arguments(worker, 0, settings...))},
		{"provider.md", "setting", 20, flags(arguments(parse(t, "grpcprovider"), 0, settings...))},
		{"provider.md", "metric", 10, providerMetrics(t)},
		{"workflows.md", "name", 12, quoted(constants(parse(t, "workflows/api"), "Type", "Signal", "Query"))},
		{"workflows.md", "search attribute", 4, quoted(arguments(parse(t, "workflows/api"), 0, "NewSearchAttributeKeyKeyword"))},
		{"errors.md", "kind", 12, quoted(kinds(parse(t, "internal/base/fault")))},
		{"metrics.md", "metric", 4, metrics(parse(t, "internal/process/telemetry"))},
	} {
		if len(tc.want) < tc.least {
			t.Errorf("%s: only %d of each %s were found in the code; does the search still fit?", tc.page, len(tc.want), tc.what)
		}
		page := read(t, "docs/reference/"+tc.page)
		for _, w := range tc.want {
			if !strings.Contains(page, w) {
				t.Errorf("docs/reference/%s does not explain the %s %s", tc.page, tc.what, w)
			}
		}
	}
}

// TestSpecFieldsAreExplained compares the sections of spec.md with the JSON Schema.
func TestSpecFieldsAreExplained(t *testing.T) {
	type object struct{ Properties map[string]any }
	var schema struct {
		Defs map[string]object `json:"$defs"`
	}
	if err := json.Unmarshal([]byte(read(t, "docs/reference/cluster.schema.json")), &schema); err != nil {
		t.Fatal(err)
	}
	page := read(t, "docs/reference/spec.md")
	for section, def := range map[string]string{
		"cloud": "Cloud", "talos": "Talos", "kubernetes": "Kubernetes", "network": "Network", "endpoint": "Endpoint", "kine": "Kine",
		"controlPlane": "ControlPlane", "nodeGroups": "NodeGroup", "secrets": "KubeSecret", "addons": "Addon",
	} {
		_, text, _ := strings.Cut(page, "\n## spec."+section+"\n")
		text, _, _ = strings.Cut(text, "\n## ")
		if len(schema.Defs[def].Properties) == 0 {
			t.Errorf("the schema has no %s", def)
		}
		for field := range schema.Defs[def].Properties {
			if !strings.Contains(text, "`"+field+"`") {
				t.Errorf("docs/reference/spec.md does not explain spec.%s: %s", section, field)
			}
		}
	}
}
