// Command words prints every text that Ichor's commands, logs and workflows can show, one a line with its place in the code:
// all string literals of the product, whatever function they are passed to, so that none can be missed.
//
//	go run ./testsuite/words [-all] [FOLDER...]
//
// Literals without a space (names, keys, units) are left out unless -all is given.
package main

import (
	"flag"
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"io/fs"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"unicode"
)

// product are the folders whose code ends up in the commands.
var product = []string{"cmd", "starter", "workflows", "activities", "worker", "grpcprovider", "internal"}

func main() {
	all := flag.Bool("all", false, "print literals without a space too")
	flag.Parse()
	folders := flag.Args()
	if len(folders) == 0 {
		folders = product
	}
	for _, folder := range folders {
		texts, err := read(folder)
		if err != nil {
			fmt.Fprintln(os.Stderr, "words:", err)
			os.Exit(1)
		}
		for _, t := range texts {
			if *all || strings.Contains(strings.TrimSpace(t.text), " ") {
				fmt.Printf("%s:%d: %s\n", t.file, t.line, printable(t.text))
			}
		}
	}
}

// printable is a text on one line, without control characters.
func printable(s string) string {
	return strings.Map(func(r rune) rune {
		if unicode.IsControl(r) {
			return ' '
		}
		return r
	}, strings.ReplaceAll(strings.TrimSpace(s), "\n", `\n`))
}

// text is a string of the code and where it begins.
type text struct {
	file string
	line int
	text string
}

// read returns the texts of all Go files below a folder but tests, in the order of the code.
func read(folder string) ([]text, error) {
	var out []text
	err := filepath.WalkDir(folder, func(path string, d fs.DirEntry, err error) error {
		if err != nil || d.IsDir() || !strings.HasSuffix(path, ".go") || strings.HasSuffix(path, "_test.go") {
			return err
		}
		files := token.NewFileSet()
		f, err := parser.ParseFile(files, path, nil, parser.SkipObjectResolution|parser.ParseComments)
		if err != nil || ast.IsGenerated(f) {
			return err
		}
		ast.Inspect(f, func(n ast.Node) bool {
			switch n := n.(type) {
			case *ast.ImportSpec:
				return false
			case *ast.Field:
				return n.Tag == nil // a tag is no text
			case *ast.BinaryExpr, *ast.BasicLit:
				if s := literal(n.(ast.Expr)); s != "" {
					out = append(out, text{file: path, line: files.Position(n.Pos()).Line, text: s})
					return false
				}
			}
			return true
		})
		return nil
	})
	return out, err
}

// literal returns the text of a string or of several joined with +, and nothing for other expressions.
func literal(e ast.Expr) string {
	switch e := e.(type) {
	case *ast.BasicLit:
		if e.Kind != token.STRING {
			return ""
		}
		s, err := strconv.Unquote(e.Value)
		if err != nil {
			return ""
		}
		return s
	case *ast.BinaryExpr:
		if e.Op != token.ADD {
			return ""
		}
		left, right := literal(e.X), literal(e.Y)
		if left == "" || right == "" {
			return ""
		}
		return left + right
	}
	return ""
}
