package faults

import (
	"go/ast"
	"go/parser"
	"go/token"
	"maps"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

// noFaults are the methods that change the world, or seem to, and are no faults.
var noFaults = map[string]string{
	"builds the world": `World.AddAgent World.AddBalancer World.AddBox World.AddForeign World.AddStorageDaemons World.CopyImage
		World.FillVolumes World.NextAddress World.PinVolume World.RemoveOwnerMark World.RunPod World.SetSecret World.SetSpeed World.SetVolume
		World.PutObject World.Set Database.AnswerAt Database.SetObject Database.Age`,
	"ends a fault": `World.DeleteClaims World.HardReboot World.Heal World.MendBox World.MendKubelet World.SwitchOn World.TalosctlEtcd World.WipeVolume`,
	"is a consent": `World.AllowErase World.AllowLoss World.GiveUp`,
	"only reads":   `World.KineLog Bucket.Generations Database.HasObject Database.IsKept Database.Owner`,
	"is the daily work of the autoscaler, of etcd or of people": `World.CheckEtcd World.DeleteVolume World.EmptyNode`,
	"is drift, which TestFields causes for each field":          `World.Remember`,
	"copies the store, for the stories of the package recovery": `World.ArchiveStore World.CopyStore`,
}

// TestEachFaultHasARow reads the faults from the source of the world, and requires that the source of the rows uses each.
func TestEachFaultHasARow(t *testing.T) {
	faults, used := faultsOf(parse(t, "../world/*.go", false)), usedBy(parse(t, "rows_*.go", true))
	for _, known := range []string{"world.CloudAway", "World.Kill", "World.AddStray", "Database.SetAway"} {
		if !slices.Contains(faults, known) {
			t.Fatalf("%s is not among %v", known, faults)
		}
	}
	excused := strings.Fields(strings.Join(slices.Collect(maps.Values(noFaults)), " "))
	for _, name := range faults {
		if !used[name] && !slices.Contains(excused, name) {
			t.Errorf("%s has no row: add one, or say in noFaults why it is no fault", name)
		}
	}
	for _, name := range excused {
		if !slices.Contains(faults, name) {
			t.Errorf("noFaults has %s, which does not change the world", name)
		}
	}
}

func TestRowsGiveTheirReasons(t *testing.T) {
	for _, r := range rows() {
		if r.why == "" && (r.shows == "" || r.quiet|r.either|r.never != 0) {
			t.Errorf("%s: say why it has no condition, or why an occasion is open or left out", r.name)
		}
		if r.stops&r.fails|r.stops&r.either|r.fails&r.either != 0 {
			t.Errorf("%s has two verdicts for one occasion", r.name)
		}
	}
}

func parse(t *testing.T, pattern string, tests bool) (out []*ast.File) {
	t.Helper()
	names, err := filepath.Glob(pattern)
	if err != nil {
		t.Fatal(err)
	}
	for _, name := range names {
		if strings.HasSuffix(name, "_test.go") == tests {
			file, err := parser.ParseFile(token.NewFileSet(), name, nil, parser.SkipObjectResolution)
			if err != nil {
				t.Fatal(err)
			}
			out = append(out, file)
		}
	}
	return out
}

// faultsOf returns the constants of the type Fault as world.NAME, and as TYPE.NAME the exported methods of exported types that act.
func faultsOf(files []*ast.File) (out []string) {
	methods := map[string]*ast.FuncDecl{}
	for _, file := range files {
		ast.Inspect(file, func(n ast.Node) bool {
			switch n := n.(type) {
			case *ast.ValueSpec:
				for _, name := range n.Names {
					if lastName(n.Type) == "Fault" {
						out = append(out, "world."+name.Name)
					}
				}
			case *ast.FuncDecl:
				if n.Recv != nil && ast.IsExported(lastName(n.Recv.List[0].Type)) {
					methods[lastName(n.Recv.List[0].Type)+"."+n.Name.Name] = n
				}
				return false
			}
			return true
		})
	}
	for name, m := range methods {
		if m.Name.IsExported() && acts(m, methods, map[string]bool{}) {
			out = append(out, name)
		}
	}
	slices.Sort(out)
	return out
}

// acts reports whether a method returns nothing, returns a function that ends its effect, or leads to World.change.
func acts(m *ast.FuncDecl, methods map[string]*ast.FuncDecl, seen map[string]bool) (found bool) {
	if m.Name.IsExported() {
		if m.Type.Results == nil {
			return true
		}
		if _, ends := m.Type.Results.List[0].Type.(*ast.FuncType); ends {
			return true
		}
	}
	for name := range usedBy([]*ast.FuncDecl{m}) {
		of, method, _ := strings.Cut(name, ".")
		if len(of) > 1 || seen[method] { // receivers have one letter
			continue
		}
		seen[method] = true
		for _, receiver := range []string{"World", lastName(m.Recv.List[0].Type)} {
			next := methods[receiver+"."+method]
			found = found || method == "change" || next != nil && acts(next, methods, seen)
		}
	}
	return found
}

// usedBy returns the last two names of each selector.
func usedBy[N ast.Node](nodes []N) map[string]bool {
	used := map[string]bool{}
	for _, node := range nodes {
		ast.Inspect(node, func(n ast.Node) bool {
			if s, ok := n.(*ast.SelectorExpr); ok {
				used[lastName(s.X)+"."+s.Sel.Name] = true
			}
			return true
		})
	}
	return used
}

func lastName(e ast.Expr) string {
	switch e := e.(type) {
	case *ast.Ident:
		return e.Name
	case *ast.StarExpr:
		return lastName(e.X)
	case *ast.SelectorExpr:
		return e.Sel.Name
	case *ast.CallExpr:
		return lastName(e.Fun)
	}
	return ""
}
