package main

import (
	"context"
	"fmt"
	"path"
	"slices"
	"strings"
)

// concerned selects the candidates that have a file which differs from a commit, or that import such a package
// directly. If no package has changed, these are all candidates.
func concerned(ctx context.Context, since string, candidates []string) ([]string, error) {
	imports, err := importsByPackage(ctx)
	if err != nil {
		return nil, err
	}
	changed, err := changedPackages(ctx, since, imports)
	if err != nil {
		return nil, err
	}
	if len(changed) == 0 {
		fmt.Printf("No package has changed since %s, so all run.\n", since)
		return candidates, nil
	}
	isChanged := func(pkg string) bool { return slices.Contains(changed, pkg) }
	selected := slices.DeleteFunc(slices.Clone(candidates), func(pkg string) bool {
		return !isChanged(pkg) && !slices.ContainsFunc(imports[pkg], isChanged)
	})
	others := strings.Join(slices.DeleteFunc(changed, func(pkg string) bool { return slices.Contains(candidates, pkg) }), " ")
	if len(selected) == 0 {
		return nil, fmt.Errorf("no package of make test has changed since %s; for the others, run: make soak PACKAGES='%s'", since, others)
	}
	fmt.Printf("Changed since %s, or importing what has changed: %s\n", since, strings.Join(selected, " "))
	if others != "" {
		fmt.Printf("These have changed too, and run only if PACKAGES names them: %s\n", others)
	}
	return selected, nil
}

// importsByPackage has the packages of the module and what they or their tests import from it, all as ./folder.
func importsByPackage(ctx context.Context) (map[string][]string, error) {
	const format = `{{.ImportPath}} {{join .Imports " "}} {{join .TestImports " "}} {{join .XTestImports " "}}`
	list, err := lines(ctx, "go", "list", "-e", "-tags=systems", "-f", format, "./...")
	imports := map[string][]string{}
	for _, line := range list {
		names := strings.Fields(strings.ReplaceAll(line, module, "./"))
		imports[names[0]] = names[1:]
	}
	return imports, err
}

// changedPackages counts uncommitted and new files too. A file belongs to the nearest package above it.
func changedPackages(ctx context.Context, since string, packages map[string][]string) ([]string, error) {
	files, err := lines(ctx, "git", "diff", "--name-only", "--no-renames", "--merge-base", since, "--")
	if err != nil {
		return nil, err
	}
	added, err := lines(ctx, "git", "ls-files", "--others", "--exclude-standard")
	var changed []string
	for _, file := range append(files, added...) {
		for dir := path.Dir(file); dir != "." && path.Ext(file) != ".md"; dir = path.Dir(dir) {
			if _, ok := packages["./"+dir]; ok {
				changed = append(changed, "./"+dir)
				break
			}
		}
	}
	slices.Sort(changed)
	return slices.Compact(changed), err
}
