package main

import (
	"bytes"
	"encoding/json"
	"errors"
	"go/ast"
	"go/build"
	"go/constant"
	"go/parser"
	"go/token"
	"go/types"
	"log"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
)

// download fetches modules, each as PATH@VERSION, and returns their folders by path.
func download(modules ...string) map[string]string {
	cmd := exec.Command("go", append([]string{"mod", "download", "-json"}, modules...)...)
	cmd.Dir, cmd.Stderr = os.TempDir(), os.Stderr // outside a module, so that no go.sum changes
	out, err := cmd.Output()
	if err != nil {
		log.Fatalf("%v: %v\n%s", cmd, err, out)
	}
	folders := map[string]string{}
	for d := json.NewDecoder(bytes.NewReader(out)); d.More(); {
		var m struct{ Path, Dir string }
		if err := d.Decode(&m); err != nil {
			log.Fatal(err)
		}
		folders[m.Path] = m.Dir
	}
	return folders
}

// source is the code of some modules. Only the packages that are asked for, and their imports that deal with flags, get
// types. That is enough to follow calls, and takes a second instead of minutes.
type source struct {
	folders  map[string]string
	files    *token.FileSet
	info     *types.Info
	packages map[string]*pkg // nil for one that does not exist
	passed   map[string]bool // imports that do not deal with flags
	bodies   map[*types.Func]*ast.FuncDecl
}

type pkg struct {
	*types.Package
	files []*ast.File
}

func open(modules ...string) *source {
	return &source{
		folders: download(modules...), files: token.NewFileSet(), packages: map[string]*pkg{}, passed: map[string]bool{},
		bodies: map[*types.Func]*ast.FuncDecl{},
		info:   &types.Info{Types: map[ast.Expr]types.TypeAndValue{}, Defs: map[*ast.Ident]types.Object{}, Uses: map[*ast.Ident]types.Object{}},
	}
}

// read returns the files of a package for Linux, by their paths in order.
func (s *source) read(path string) (names []string, texts [][]byte) {
	linux := build.Default
	linux.GOOS, linux.GOARCH, linux.CgoEnabled = "linux", "amd64", true
	for module, folder := range s.folders {
		rest, ok := strings.CutPrefix(path+"/", module+"/")
		if !ok {
			continue
		}
		all, _ := filepath.Glob(filepath.Join(folder, rest, "*.go")) // the pattern is valid
		for _, name := range all {
			if match, _ := linux.MatchFile(filepath.Split(name)); !match || strings.HasSuffix(name, "_test.go") {
				continue
			}
			text, err := os.ReadFile(name)
			if err != nil {
				log.Fatal(err)
			}
			names, texts = append(names, name), append(texts, text)
		}
	}
	return names, texts
}

// load returns a package, or nil if the modules do not have it.
func (s *source) load(path string) *pkg {
	if p, done := s.packages[path]; done {
		return p
	}
	names, texts := s.read(path)
	if len(names) == 0 {
		return nil
	}
	p := &pkg{}
	for i, name := range names {
		file, err := parser.ParseFile(s.files, name, texts[i], parser.SkipObjectResolution)
		if err != nil {
			log.Fatal(err)
		}
		p.files = append(p.files, file)
	}
	// The imports that are left out cause errors.
	p.Package, _ = (&types.Config{Importer: s, Error: func(error) {}}).Check(path, s.files, p.files, s.info)
	s.packages[path] = p
	inspect(p, func(d *ast.FuncDecl) {
		if f, ok := s.info.Defs[d.Name].(*types.Func); ok && d.Body != nil {
			s.bodies[f] = d
		}
	})
	return p
}

var dealsWithFlags = regexp.MustCompile(`(?m)^(import)?\s+(\w+ )?"(flag|github.com/spf13/pflag|k8s.io/component-base/(cli/flag|featuregate))"$`)

// Import implements types.Importer.
func (s *source) Import(path string) (*types.Package, error) {
	if p := s.packages[path]; p != nil {
		return p.Package, nil
	}
	if !s.passed[path] {
		_, texts := s.read(path)
		for _, text := range texts {
			if head, _, _ := bytes.Cut(text, []byte("\nfunc ")); dealsWithFlags.Match(head) {
				return s.load(path).Package, nil
			}
		}
		s.passed[path] = true
	}
	return nil, errors.New("left out")
}

// constant returns the value of a constant expression, also if it is declared in a package that was left out.
func (s *source) constant(e ast.Expr) (string, bool) {
	value := s.info.Types[e].Value
	switch e := e.(type) {
	case *ast.BasicLit:
		value = constant.MakeFromLiteral(e.Value, e.Kind, 0)
	case *ast.Ident:
		if c, ok := s.info.Uses[e].(*types.Const); ok {
			value = c.Val()
		}
	case *ast.CallExpr:
		if lastName(e.Fun).Name == "Feature" { // a conversion
			return s.constant(e.Args[0])
		}
	case *ast.SelectorExpr:
		x, _ := e.X.(*ast.Ident)
		if name, ok := s.info.Uses[x].(*types.PkgName); ok && s.load(name.Imported().Path()) != nil {
			if c, ok := s.load(name.Imported().Path()).Scope().Lookup(e.Sel.Name).(*types.Const); ok {
				value = c.Val()
			}
		}
	}
	if value == nil || value.Kind() != constant.String {
		return "", false
	}
	return constant.StringVal(value), true
}

// text is constant for what has to be one.
func (s *source) text(e ast.Expr) string {
	text, ok := s.constant(e)
	if !ok {
		log.Fatalf("%s: %s is not a constant", s.files.Position(e.Pos()), types.ExprString(e))
	}
	return text
}

// inspect calls a function for each node of a type in a package, which may be nil.
func inspect[N ast.Node](p *pkg, visit func(N)) {
	if p == nil {
		return
	}
	for _, file := range p.files {
		for node := range ast.Preorder(file) {
			if n, ok := node.(N); ok {
				visit(n)
			}
		}
	}
}

// elements returns those of the literal that is the value of a variable; none if there is no such variable.
func elements(p *pkg, variable string) (out []ast.Expr) {
	inspect(p, func(v *ast.ValueSpec) {
		if v.Names[0].Name == variable && len(v.Values) == 1 {
			out = v.Values[0].(*ast.CompositeLit).Elts
		}
	})
	return out
}

// fields returns those of a struct literal.
func fields(e ast.Expr) map[string]ast.Expr {
	out := map[string]ast.Expr{}
	for _, element := range e.(*ast.CompositeLit).Elts {
		pair := element.(*ast.KeyValueExpr)
		out[types.ExprString(pair.Key)] = pair.Value
	}
	return out
}

// lastName returns Name for Name and for x.Name.
func lastName(e ast.Expr) *ast.Ident {
	switch e := e.(type) {
	case *ast.Ident:
		return e
	case *ast.SelectorExpr:
		return e.Sel
	}
	return &ast.Ident{}
}
