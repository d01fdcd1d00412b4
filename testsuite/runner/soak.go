package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"runtime"
	"slices"
	"strings"
)

// soak runs tests many times, with new seeds and while all cores are busy.
type soak struct {
	rounds int
	// seed is that of every round; zero for a new one each time.
	seed uint64
	// since is the commit after which the change begins; empty for all packages that are named.
	since string
}

// run ends after the first round that fails, and says how to repeat it.
func (s soak) run(ctx context.Context, t tests) error {
	if s.since != "" {
		var err error
		if t.Packages, err = concerned(ctx, s.since, t.Packages); err != nil {
			return err
		}
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	for range runtime.NumCPU() {
		go func() {
			for ctx.Err() == nil {
				continue
			}
		}()
	}
	env := slices.Clip(t.Env)
	for round := 1; round <= s.rounds; round++ {
		seed := cmp.Or(s.seed, rand.Uint64())
		fmt.Printf("%s: round %d of %d, seed %d\n", t.Name, round, s.rounds, seed)
		t.Env = append(env, fmt.Sprintf("RAPID_SEED=%d", seed))
		if res := t.run(ctx); res.err() != nil {
			return errors.Join(res.err(), errors.New(howToRepeat(t, res, seed)))
		}
	}
	fmt.Printf("%s: %d rounds of %d packages passed\n", t.Name, s.rounds, len(t.Packages))
	return nil
}

func howToRepeat(t tests, res result, seed uint64) string {
	text := "To repeat:"
	line := fmt.Sprintf("\n  make soak SEED=%d PAUSE=%s PACKAGES=", seed, t.pause)
	for _, f := range res.failures {
		// Not $, which make would expand.
		text += line + fmt.Sprintf(`./%s RUN='^%s\b'`, f.Package, f.Test)
	}
	if len(res.faults) > 0 {
		text += line + fmt.Sprintf("'%s'", strings.Join(t.Packages, " "))
	}
	return text
}
