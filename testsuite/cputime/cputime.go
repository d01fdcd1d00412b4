// Package cputime divides the processor time of a test binary among the programs that it starts, and those that they start.
//
// The kernel adds the time of a child to that of the parent that waits for it. So each parent notes the time of its children in a file that
// all share, and the reader subtracts it from the parent's.
package cputime

import (
	"cmp"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
)

const (
	// Variable names the file in the environment. Without it nothing is noted.
	Variable = "ICHOR_TEST_TIMES"
	// noteFormat has the parent, the child and its seconds.
	noteFormat = "%q %q %f\n"
	// others stands for the test binaries, with children that nobody has noted.
	others = "tests"
)

// Note records a child of this process that has ended; state is nil if it has not started.
func Note(program string, state *os.ProcessState) {
	file := os.Getenv(Variable)
	if file == "" || state == nil {
		return
	}
	f, err := os.OpenFile(file, os.O_WRONLY|os.O_APPEND, 0)
	if err != nil {
		return // the time then counts as the parent's
	}
	fmt.Fprintf(f, noteFormat, name(os.Args[0]), name(program), Seconds(state))
	_ = f.Close() // as above
}

func name(program string) string {
	if strings.HasSuffix(program, ".test") {
		return others
	}
	return filepath.Base(program)
}

// Seconds is the processor time of a process, with that of all processes that it has waited for.
func Seconds(state *os.ProcessState) float64 {
	return (state.UserTime() + state.SystemTime()).Seconds()
}

// Shares returns the seconds of each program without its children, the largest first. total is the Seconds of the test binaries, and notes
// is the content of the file. It returns nothing if they have started no program.
func Shares(total float64, notes string) []string {
	seconds, starts := map[string]float64{others: total}, map[string]int{}
	for line := range strings.Lines(notes) {
		var parent, child string
		var used float64
		if _, err := fmt.Sscanf(line, noteFormat, &parent, &child, &used); err == nil {
			seconds[parent] -= used
			seconds[child] += used
			starts[child]++
		}
	}
	if len(starts) == 0 {
		return nil
	}
	var shares []string
	for _, p := range slices.SortedFunc(maps.Keys(seconds), func(a, b string) int { return cmp.Or(cmp.Compare(seconds[b], seconds[a]), cmp.Compare(a, b)) }) {
		share := fmt.Sprintf("%s %.0f s", p, seconds[p])
		if p != others {
			share += fmt.Sprintf(" (%d×)", starts[p])
		}
		shares = append(shares, share)
	}
	return shares
}
