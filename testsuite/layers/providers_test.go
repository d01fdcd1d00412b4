package layers

import (
	"go/ast"
	"go/parser"
	"go/token"
	"maps"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/ichor-project/ichor/internal/model/catalog"
)

// knowProviders are the providers, the catalog, and what lies below these.
var knowProviders = []string{
	"internal/cloud/...", "internal/model/catalog", "examples/...", "internal/model/cluster", "internal/model/cluster/validate",
	"internal/base/remedy", "internal/secrets/...", "internal/clients/replica",
}

// namesProviders are the other files that may name a provider, with the reason.
var namesProviders = map[string]string{
	"grpcprovider/standalone/check.go":    "it reads the file format of cloudscale.ch's own autoscaler",
	"grpcprovider/standalone/file.go":     "it reads the file format of cloudscale.ch's own autoscaler",
	"internal/specs/check/pool.go":        "a message proposes the provider for a pool",
	"internal/specs/importer/describe.go": "it writes the spec of an imported cluster",
}

// TestProvidersAreNotNamed finds code that would have to change for a new cloud. It should ask the cloud's entry in the catalog.
func TestProvidersAreNotNamed(t *testing.T) {
	unused := maps.Clone(namesProviders)
	for path := range product(t) {
		if slices.ContainsFunc(knowProviders, func(pattern string) bool { return matches(pattern, path) }) {
			continue
		}
		names, _ := filepath.Glob(filepath.Join(root(t), path, "*.go")) // the pattern is valid
		for _, name := range slices.DeleteFunc(names, func(name string) bool { return strings.HasSuffix(name, "_test.go") }) {
			files, short := token.NewFileSet(), path+"/"+filepath.Base(name)
			f, err := parser.ParseFile(files, name, nil, parser.SkipObjectResolution)
			if err != nil {
				t.Fatal(err)
			}
			for _, at := range providersIn(f) {
				if delete(unused, short); namesProviders[short] == "" {
					t.Errorf("%s:%d names a provider; add a capability or a setting to its entry in the catalog, and ask for that",
						short, files.Position(at).Line)
				}
			}
		}
	}
	for name := range unused {
		t.Errorf("%s names no provider any more; remove its exception", name)
	}
}

func TestNamesOfProvidersAreFound(t *testing.T) {
	const source = `package p
var a = s.Provider == "aws"
var b = "set CLOUDSCALE_API_TOKEN"
var c = catalog.Machines()
var d = options.CloudscaleURL
var e = s.Provider != "machines"
func onAWS() {}
var fine = cobra.Command{Short: "withdraws machines", Use: "machines", Example: "ichor init --cloud aws"} // on AWS
`
	files := token.NewFileSet()
	f, err := parser.ParseFile(files, "p.go", source, 0)
	if err != nil {
		t.Fatal(err)
	}
	var lines []int
	for _, at := range providersIn(f) {
		lines = append(lines, files.Position(at).Line)
	}
	if !slices.Equal(lines, []int{2, 3, 4, 5, 6, 7}) {
		t.Errorf("found in lines %v", lines)
	}
}

// wordOfName matches the words of a text or of an identifier.
var wordOfName = regexp.MustCompile(`[A-Z]?[a-z]+|[A-Z]+`)

// providersIn finds the names of providers in texts and identifiers, except in the examples of commands. The name of a pool's provider is a
// common word, so it counts only as a function of the catalog, or in a comparison with a provider.
func providersIn(f *ast.File) (out []token.Pos) {
	is := func(name string, pool bool) bool {
		k, known := catalog.Named(strings.ToLower(name))
		return known && k.Pool == pool
	}
	ast.Inspect(f, func(n ast.Node) bool {
		text, found := "", false
		switch n := n.(type) {
		case *ast.KeyValueExpr:
			return nameOf(n.Key) != "Example"
		case *ast.SelectorExpr:
			found = nameOf(n.X) == "catalog" && is(n.Sel.Name, true)
		case *ast.BinaryExpr:
			value, isText := n.Y.(*ast.BasicLit)
			found = isText && nameOf(n.X) == "Provider" && is(strings.Trim(value.Value, `"`), true)
		case *ast.BasicLit:
			text = n.Value
		case *ast.Ident:
			text = n.Name
		}
		if found || slices.ContainsFunc(wordOfName.FindAllString(text, -1), func(word string) bool { return is(word, false) }) {
			out = append(out, n.Pos())
		}
		return true
	})
	return out
}
