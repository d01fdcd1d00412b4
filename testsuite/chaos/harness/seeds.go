package harness

import (
	"errors"
	"os"
	"strconv"
	"strings"
	"testing"
)

// defaultSeeds is how many seeds run when ICHOR_CHAOS_SEEDS does not say.
const defaultSeeds = 4

// Seeds are those that ICHOR_CHAOS_SEED names, as 41 or 41-60, or else the first ICHOR_CHAOS_SEEDS.
func Seeds(t *testing.T) []uint64 {
	t.Helper()
	if some := os.Getenv("ICHOR_CHAOS_SEED"); some != "" {
		from, to, several := strings.Cut(some, "-")
		if !several {
			to = from
		}
		first, err := strconv.ParseUint(from, 10, 64)
		last, err2 := strconv.ParseUint(to, 10, 64)
		if err := errors.Join(err, err2); err != nil || last < first {
			t.Fatalf("ICHOR_CHAOS_SEED: want a number, or two as in 41-60, got %q", some)
		}
		var out []uint64
		for n := first; n <= last; n++ {
			out = append(out, n)
		}
		return out
	}
	count := uint64(defaultSeeds)
	if many := os.Getenv("ICHOR_CHAOS_SEEDS"); many != "" {
		var err error
		if count, err = strconv.ParseUint(many, 10, 64); err != nil || count == 0 {
			t.Fatalf("ICHOR_CHAOS_SEEDS: want a number of seeds, got %q", many)
		}
	}
	var out []uint64
	for i := range count {
		out = append(out, i+1)
	}
	return out
}
