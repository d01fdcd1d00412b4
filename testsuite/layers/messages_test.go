package layers

import (
	"go/ast"
	"go/parser"
	"go/token"
	"io/fs"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

// texts are the fields and functions that return a text for people, and readsMessage the functions
// that examine one.
var (
	texts        = []string{"Message", "Note", "Detail", "Blocked", "PendingApproval", "Problem", "ReplaceFailed", "Error", "MessageOf", "messageOf", "message"}
	readsMessage = []string{
		"Contains", "ContainsAny", "HasPrefix", "HasSuffix", "Index", "LastIndex", "Cut", "CutPrefix", "CutSuffix", "EqualFold", "Split", "SplitN", "Fields",
		"Match", "MatchString", "FindString", "FindStringSubmatch", "containsAny",
	}
)

// TestNothingDecidesByMessage finds functions that decide by the text of a message, which may change at
// any time. Functions whose comment has a paragraph "Vendor text:" may read messages of a vendor
// without a code.
func TestNothingDecidesByMessage(t *testing.T) {
	top := root(t)
	for _, dir := range []string{"activities", "cmd", "grpcprovider", "internal", "starter", "worker", "workflows"} {
		err := filepath.WalkDir(filepath.Join(top, dir), func(path string, d fs.DirEntry, err error) error {
			if err != nil || d.IsDir() || !strings.HasSuffix(path, ".go") || strings.HasSuffix(path, "_test.go") || strings.Contains(path, "cloudtest") {
				return err
			}
			files := token.NewFileSet()
			f, err := parser.ParseFile(files, path, nil, parser.ParseComments)
			if err != nil {
				return err
			}
			for _, at := range decisions(f) {
				t.Errorf("%s decides by the text of a message; give it a field or a kind", strings.TrimPrefix(files.Position(at).String(), top+"/"))
			}
			return nil
		})
		if err != nil {
			t.Fatal(err)
		}
	}
}

func TestDecisionsByMessageAreFound(t *testing.T) {
	const source = `package p
func a(err error) bool { return strings.Contains(err.Error(), "x") }
func b(f Failure) bool { text := f.Message; return strings.HasPrefix(strings.ToLower(text), "x") }
func c(m Member) bool { return m.Note == "busy" }
func d(m Member) int { switch m.Detail { case "x": return 1 }; return 0 }
func fine(p Progress, last string) string { if p.Blocked != "" && p.Blocked != last { last = p.Blocked }; return last }
// vendor reads.
//
// Vendor text: there is no code.
func vendor(err error) bool { return strings.Contains(err.Error(), "x") }
`
	files := token.NewFileSet()
	f, err := parser.ParseFile(files, "p.go", source, parser.ParseComments)
	if err != nil {
		t.Fatal(err)
	}
	var lines []int
	for _, at := range decisions(f) {
		lines = append(lines, files.Position(at).Line)
	}
	if !slices.Equal(lines, []int{2, 3, 4, 5}) {
		t.Errorf("found in lines %v", lines)
	}
}

// decisions finds the places where a file examines a message.
func decisions(f *ast.File) (out []token.Pos) {
	for _, d := range f.Decls {
		fn, ok := d.(*ast.FuncDecl)
		if !ok || fn.Body == nil || strings.Contains(fn.Doc.Text(), "\nVendor text: ") {
			continue
		}
		known := textsIn(fn.Body)
		ast.Inspect(fn.Body, func(n ast.Node) bool {
			if known.examinedBy(n) {
				out = append(out, n.Pos())
			}
			return true
		})
	}
	return out
}

// names are those of texts in a function.
type names []string

// textsIn returns the names of texts and of the variables that are set to one.
func textsIn(body *ast.BlockStmt) names {
	known := names(slices.Clone(texts))
	ast.Inspect(body, func(n ast.Node) bool {
		if set, ok := n.(*ast.AssignStmt); ok && len(set.Lhs) == len(set.Rhs) {
			for i, to := range set.Lhs {
				if name := nameOf(to); name != "" && known.is(set.Rhs[i]) {
					known = append(known, name)
				}
			}
		}
		return true
	})
	return known
}

// is reports whether an expression is a text, or a call that returns one.
func (known names) is(e ast.Expr) bool {
	if call, ok := e.(*ast.CallExpr); ok {
		e = call.Fun
	}
	return slices.Contains(known, nameOf(e))
}

// in reports whether an expression contains a text.
func (known names) in(e ast.Expr) (found bool) {
	ast.Inspect(e, func(n ast.Node) bool {
		id, ok := n.(*ast.Ident)
		found = found || ok && slices.Contains(known, id.Name)
		return !found
	})
	return found
}

// examinedBy reports whether a node examines a text. The comparison of two texts, which finds a change, does not, nor
// does that with an empty one.
func (known names) examinedBy(n ast.Node) bool {
	switch n := n.(type) {
	case *ast.CallExpr:
		return slices.Contains(readsMessage, nameOf(n.Fun)) && slices.ContainsFunc(n.Args, known.in)
	case *ast.BinaryExpr:
		return (n.Op == token.EQL || n.Op == token.NEQ) && known.is(n.X) != known.is(n.Y) && !isNone(n.X) && !isNone(n.Y)
	case *ast.SwitchStmt:
		return n.Tag != nil && known.is(n.Tag)
	}
	return false
}

func nameOf(e ast.Expr) string {
	switch e := e.(type) {
	case *ast.Ident:
		return e.Name
	case *ast.SelectorExpr:
		return e.Sel.Name
	}
	return ""
}

func isNone(e ast.Expr) bool {
	lit, ok := e.(*ast.BasicLit)
	return ok && lit.Value == `""` || nameOf(e) == "nil"
}
