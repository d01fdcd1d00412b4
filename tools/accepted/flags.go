package main

import (
	"fmt"
	"go/ast"
	"go/types"
	"log"
	"regexp"
	"strings"
)

// defines matches the methods of flag.FlagSet and pflag.FlagSet that define a flag. Its groups are the type and "Var".
var defines = regexp.MustCompile(`^((?:Bool|Duration|Float|IP|Int|String|Uint)(?:\d+|Net)?(?:Slice|Array|ToString)?)?(Var)?P?$`)

// typeOf returns the type of a flag's value as the table has it.
func typeOf(method string) string {
	switch name := strings.ToLower(strings.TrimRight(method, "0123456789")); name {
	case "bool", "duration", "float", "int", "uint":
		return name
	}
	return "text"
}

// flagWalk follows the calls of a function that builds a command, and collects the flags that they define. It leaves out
// function literals, which run the command.
type flagWalk struct {
	*source
	program string
	seen    map[string]bool
	found   []fact
}

// arguments are the constant texts that a function was called with.
type arguments map[types.Object]string

func (s *source) flags(program, path, function string) []fact {
	f, ok := s.load(path).Scope().Lookup(function).(*types.Func)
	if !ok {
		log.Fatalf("%s has no function %s", path, function)
	}
	w := flagWalk{source: s, program: program, seen: map[string]bool{}}
	w.function(f, nil, nil)
	return w.found
}

func (w *flagWalk) function(f *types.Func, given []ast.Expr, outer arguments) {
	args, key := arguments{}, f.FullName()
	for i, e := range given {
		if text, ok := w.evaluate(e, outer); ok && i < f.Signature().Params().Len() {
			args[f.Signature().Params().At(i)] = text
			key += " " + text
		}
	}
	if w.seen[key] {
		return
	}
	w.seen[key] = true
	lookedUp, adds := "", false // a flag of a library is taken over by its name
	ast.Inspect(w.bodies[f].Body, func(n ast.Node) bool {
		if call, ok := n.(*ast.CallExpr); ok {
			w.call(call, args)
			switch name := lastName(call.Fun).Name; {
			case name == "Lookup" && len(call.Args) == 1:
				lookedUp, _ = w.evaluate(call.Args[0], args)
			case name == "AddFlag":
				adds = true
			}
		}
		_, literal := n.(*ast.FuncLit)
		return !literal
	})
	if adds && lookedUp != "" {
		w.add(lookedUp, "text")
	}
}

func (w *flagWalk) add(name, kind string) {
	w.found = append(w.found, fact{w.program, "flag", strings.ReplaceAll(name, "_", "-"), kind})
}

func (w *flagWalk) call(call *ast.CallExpr, args arguments) {
	name := lastName(call.Fun)
	if m := defines.FindStringSubmatch(name.Name); m != nil && m[1]+m[2] != "" && len(call.Args) >= 3 {
		e := call.Args[0]
		if m[2] != "" {
			e = call.Args[1]
		}
		switch flag, ok := w.evaluate(e, args); {
		case ok:
			w.add(flag, typeOf(m[1]))
		case !strings.Contains(types.ExprString(call.Args[0]), "IgnoredFlag"): // readEtcd has those
			log.Fatalf("%s: the name of this flag is not known", w.files.Position(call.Pos()))
		}
		return
	}
	f, ok := w.info.Uses[name].(*types.Func)
	switch {
	case !ok:
	case w.bodies[f] != nil:
		w.function(f, call.Args, args)
	case strings.HasPrefix(f.Name(), "AddFlag"): // of an interface, which its own package implements
		inspect(w.packages[f.Pkg().Path()], func(d *ast.FuncDecl) {
			if d.Recv != nil && d.Name.Name == f.Name() {
				w.function(w.info.Defs[d.Name].(*types.Func), call.Args, args)
			}
		})
	}
}

// evaluate returns the value of a constant, of an argument, or of fmt.Sprintf with those.
func (w *flagWalk) evaluate(e ast.Expr, args arguments) (string, bool) {
	if id, ok := e.(*ast.Ident); ok && args[w.info.Uses[id]] != "" {
		return args[w.info.Uses[id]], true
	}
	call, ok := e.(*ast.CallExpr)
	if !ok || types.ExprString(call.Fun) != "fmt.Sprintf" {
		return w.constant(e)
	}
	var values []any
	for _, a := range call.Args {
		text, ok := w.evaluate(a, args)
		if !ok {
			return "", false
		}
		values = append(values, text)
	}
	return fmt.Sprintf(values[0].(string), values[1:]...), true
}
