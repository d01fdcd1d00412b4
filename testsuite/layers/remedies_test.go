package layers

import (
	"go/ast"
	"go/parser"
	"go/token"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
)

var (
	// typedCommand finds the commands that Ichor advises.
	typedCommand = regexp.MustCompile(`\b(ichor (addons|apply|approve|backups?|cancel|delete|doctor|down|export|fleet|groups?|init|kubeconfig|list|notify|pause|plan|` +
		`machines|provision|recover|replace|restore|resume|rollback|rotate|scale|skip-node|snapshot|source|spec|status|store (create|mirror)|talosconfig|` +
		`unprotect|up|import|upgrade|validate|watch|%s)|(kubectl|talosctl) (-|[a-z]+ [a-z%-]|dmesg|services|logs)|helm (-|dependency|package|uninstall|rollback)|` +
		`temporal (workflow|activity|schedule|operator)|aws (ec2|iam|service-quotas|sts|elbv2)|go install|loginctl|tcld|send the signal)`)
	// helpFields hold the texts of --help, which explain commands and advise none.
	helpFields = []string{"Use", "Short", "Long", "Example"}
	// remedyFields hold what to do about a problem.
	remedyFields = []string{"Do", "Remedy"}
)

// eachSource calls visit for the Go files in folders and below, with their paths from the top of the checkout.
func eachSource(t *testing.T, folders []string, visit func(path string, files *token.FileSet, f *ast.File)) {
	t.Helper()
	for _, folder := range folders {
		err := filepath.WalkDir(filepath.Join(root(t), folder), func(path string, d fs.DirEntry, err error) error {
			if err != nil || d.IsDir() || !strings.HasSuffix(path, ".go") {
				return err
			}
			files := token.NewFileSet()
			f, err := parser.ParseFile(files, path, nil, parser.SkipObjectResolution)
			if err == nil {
				visit(strings.TrimPrefix(path, root(t)+"/"), files, f)
			}
			return err
		})
		if err != nil {
			t.Fatal(err)
		}
	}
}

var productFolders = []string{"activities", "cmd", "grpcprovider", "internal", "starter", "worker", "workflows"}

// TestAdviceIsARemedy finds advice that does not come from internal/base/remedy. testdata/mentions.txt lists the texts that name a command without
// advising it, as "file: part of the text".
func TestAdviceIsARemedy(t *testing.T) {
	list, err := os.ReadFile("testdata/mentions.txt")
	if err != nil {
		t.Fatal(err)
	}
	mentions := strings.FieldsFunc(string(list), func(r rune) bool { return r == '\n' })
	unused := slices.Clone(mentions)
	eachSource(t, productFolders, func(path string, files *token.FileSet, f *ast.File) {
		if strings.HasSuffix(path, "_test.go") || strings.HasPrefix(path, "internal/base/remedy/") {
			return
		}
		for _, a := range looseAdvice(f) {
			listed := func(line string) bool {
				part, ok := strings.CutPrefix(line, path+": ")
				return ok && strings.Contains(a.what, part)
			}
			if unused = slices.DeleteFunc(unused, listed); !slices.ContainsFunc(mentions, listed) {
				t.Errorf("%s:%d: advice must come from a function of internal/base/remedy: %q", path, files.Position(a.at).Line, a.what)
			}
		}
	})
	for _, line := range unused {
		t.Errorf("testdata/mentions.txt does not need: %s", line)
	}
}

// looseAdvice finds commands in texts other than help, and remedies that are fixed text or fields of another type.
func looseAdvice(f *ast.File) (out []bypass) {
	fixed := func(field string, value ast.Expr) {
		if text, ok := value.(*ast.BasicLit); ok && slices.Contains(remedyFields, field) && text.Value != `""` && !typedCommand.MatchString(text.Value) {
			out = append(out, bypass{at: text.Pos(), what: text.Value})
		}
	}
	ast.Inspect(f, func(n ast.Node) bool {
		switch n := n.(type) {
		case *ast.KeyValueExpr:
			fixed(nameOf(n.Key), n.Value)
			return !slices.Contains(helpFields, nameOf(n.Key))
		case *ast.AssignStmt:
			for i := range min(len(n.Lhs), len(n.Rhs)) {
				fixed(nameOf(n.Lhs[i]), n.Rhs[i])
			}
		case *ast.Field:
			if len(n.Names) > 0 && slices.Contains(remedyFields, n.Names[0].Name) && nameOf(n.Type) == "string" {
				out = append(out, bypass{at: n.Pos(), what: n.Names[0].Name + " string"})
			}
		case *ast.BasicLit:
			if text, err := strconv.Unquote(n.Value); err == nil && typedCommand.MatchString(text) {
				out = append(out, bypass{at: n.Pos(), what: text})
			}
		}
		return true
	})
	return out
}

// TestRemediesAreFollowed finds functions of internal/base/remedy that no test follows, or that the product does not use.
func TestRemediesAreFollowed(t *testing.T) {
	all, used, followed := map[string]bool{}, map[string]bool{}, map[string]bool{}
	eachSource(t, append([]string{"testsuite"}, productFolders...), func(path string, _ *token.FileSet, f *ast.File) {
		switch {
		case strings.HasSuffix(path, "_test.go"):
			maps.Copy(followed, followedIn(f))
		case strings.HasPrefix(path, "internal/base/remedy/"):
			for _, d := range f.Decls {
				if fn, ok := d.(*ast.FuncDecl); ok && fn.Recv == nil && fn.Name.IsExported() {
					all[fn.Name.Name] = true
				}
			}
		case !strings.HasPrefix(path, "testsuite/"):
			remediesIn(f, used)
		}
	})
	if len(all) == 0 {
		t.Fatal("there are no remedies")
	}
	for _, name := range slices.Sorted(maps.Keys(all)) {
		if !followed[name] {
			t.Errorf("no test follows remedy.%s; see testsuite/advice", name)
		}
		if !used[name] {
			t.Errorf("nothing advises remedy.%s", name)
		}
	}
}

// followedIn returns the remedies that are arguments of the functions of testsuite/advice, or of helpers with their names.
func followedIn(f *ast.File) map[string]bool {
	out := map[string]bool{}
	ast.Inspect(f, func(n ast.Node) bool {
		if call, ok := n.(*ast.CallExpr); ok && slices.Contains([]string{"follow", "look"}, strings.ToLower(nameOf(call.Fun))) {
			for _, arg := range call.Args {
				if made, ok := arg.(*ast.CallExpr); ok && remedyOf(made.Fun) != "" {
					out[remedyOf(made.Fun)] = true
				}
			}
		}
		return true
	})
	return out
}

func remediesIn(f *ast.File, out map[string]bool) {
	ast.Inspect(f, func(n ast.Node) bool {
		out[remedyOf(n)] = true
		return true
	})
}

// remedyOf returns the name in remedy.NAME, and is empty for other nodes.
func remedyOf(n ast.Node) string {
	if s, ok := n.(*ast.SelectorExpr); ok && nameOf(s.X) == "remedy" {
		return s.Sel.Name
	}
	return ""
}

func TestLooseAdviceIsFound(t *testing.T) {
	const source = `package p
func a() error { return fault.New(kind, op, "it is gone; run: ichor delete %s", name) }
var b = Notice{Do: "start it in the cloud"}
func c() { p.Remedy = "ask for a higher quota" }
type d struct{ Do string }
const e = "see: kubectl describe node "
var help = cobra.Command{Example: "ichor delete demo"}
var fine = Notice{Do: "first: " + remedy.Cancel(name)}
func test() { l.follow("blocked", remedy.Resume(name)); l.says(remedy.Cancel(name)); advice.Look(t, p, "why", remedy.Status(name), "cause") }
`
	files := token.NewFileSet()
	f, err := parser.ParseFile(files, "p.go", source, 0)
	if err != nil {
		t.Fatal(err)
	}
	var lines []int
	for _, a := range looseAdvice(f) {
		lines = append(lines, files.Position(a.at).Line)
	}
	if !slices.Equal(lines, []int{2, 3, 4, 5, 6}) {
		t.Errorf("found in lines %v", lines)
	}
	if got := slices.Sorted(maps.Keys(followedIn(f))); !slices.Equal(got, []string{"Resume", "Status"}) {
		t.Errorf("followed: %v", got)
	}
}
