package main

import (
	"context"
	"os"
	"slices"
	"strings"
)

// split returns the command lines that run the tests of a binary: one, or two if it is that of a folder. Each of those skips every other test.
// That is for a long package whose tests cannot run in parallel within a process.
func split(ctx context.Context, folder string, args []string) ([][]string, error) {
	if dir, err := os.Getwd(); err != nil || folder == "" || !strings.HasSuffix(dir, "/"+folder) {
		return [][]string{args}, err
	}
	names, err := lines(ctx, args[0], "-test.list=.")
	var halves [2][]string
	for i, name := range names {
		halves[i%2] = append(halves[i%2], name)
	}
	const flag = "-test.skip="
	var also string
	for _, arg := range args {
		if pattern, ok := strings.CutPrefix(arg, flag); ok && pattern != "" {
			also = "|" + pattern // only the last flag counts
		}
	}
	// The names come first, since a pattern for subtests hides the alternatives after it.
	without := func(names []string) []string {
		return append(slices.Clip(args), flag+"^("+strings.Join(names, "|")+")$"+also)
	}
	return [][]string{without(halves[1]), without(halves[0])}, err
}
