package lives

import (
	"cmp"
	"flag"
	"fmt"
	"os"
	"strconv"
	"testing"
	"testing/synctest"

	"pgregory.net/rapid"

	"github.com/ichor-project/ichor/internal/model/cluster"
)

// fixedSeeds run without LIVES. They have a pause with a newer commit, a renamed group, starts through Temporal and a silent survivor.
// Seed 5 has waves, with a halt and an approval. Seeds 8 and 9 have the two kinds of kine, and seed 11 has new addresses.
// Seed 42 risks the data of worker nodes, and seed 6 loses Temporal or has a second installation. Seed 2 has two faults at once.
var fixedSeeds = []uint64{2, 3, 4, 5, 6, 7, 8, 9, 11, 42}

// poolSeeds run on a pool with them. They have a replacement that outlasts a revert, and a dirty machine that returns.
// Seed 47 has no spare, and a machine that gets a new mainboard and later dies. Seeds 1, 31 and 61 have racks.
var poolSeeds = []uint64{1, 31, 47, 61, 183}

// wavesEvery makes the lives whose seeds it divides those with waves, unless they are on a pool. A draw would change all other lives.
const wavesEvery = 5

// leastSteps is the length of the shortest life.
const leastSteps = 14

// totals say what all lives have drawn.
type totals struct {
	waves waveCounts
	pools map[string]int
	// problems were looked for on the first page of the console.
	problems int
}

func TestLives(t *testing.T) {
	onPool := os.Getenv("CLOUD") == "machines"
	sum := totals{pools: map[string]int{}}
	defer func() { // a log would need -v, which prints each life
		fmt.Printf("%s\nOn pools without a spare: %v\nProblems found on the first page: %d\n", sum.waves, sum.pools, sum.problems)
	}()
	// Not in parallel: all workers of a process share one cache of workflows.
	for _, seed := range seeds(t) {
		t.Run(fmt.Sprint("seed=", seed), func(t *testing.T) { drawLife(t, seed, onPool, &sum) })
	}
	if !onPool && os.Getenv("LIVES") == "" {
		for _, seed := range poolSeeds {
			t.Run(fmt.Sprint("on a pool, seed=", seed), func(t *testing.T) { drawLife(t, seed, true, &sum) })
		}
	}
}

func drawLife(t *testing.T, seed uint64, onPool bool, sum *totals) {
	for name, value := range map[string]any{"rapid.seed": seed, "rapid.checks": 1, "rapid.steps": 2} {
		if err := flag.Set(name, fmt.Sprint(value)); err != nil {
			t.Fatal(err)
		}
	}
	// Failures go to t, so rapid does not shrink: a life takes seconds, and its second run may differ.
	rapid.Check(t, func(random *rapid.T) {
		synctest.Test(t, func(t *testing.T) { runLife(t, random, seed, onPool, sum) })
	})
}

func runLife(t *testing.T, random *rapid.T, seed uint64, onPool bool, sum *totals) {
	l := NewLife(t, random)
	l.storesData = seed%10 == 2
	l.alarms, l.moves = hasAlarms(seed), hasMoves(seed) && !onPool
	l.losses, l.twoFaults, l.hasZones = hasLosses(seed), hasTwoFaults(seed), hasZones(seed, onPool)
	if l.OnPool = onPool; seed%wavesEvery == 0 && !onPool {
		l.waves = newDrawnWaves(l)
		defer func() { sum.waves.add(l.waves.counts) }()
	}
	if onPool && isSmall(seed) && datastoreOf(seed) != cluster.DatastoreSQLite { // a small pool has three control planes
		l.small = &smallPool{counts: sum.pools}
	}
	defer func() {
		if t.Failed() || testing.Verbose() {
			t.Logf("%s\nTo repeat it: %sLIVES=1 FIRST=%d go test ./testsuite/lives", l.Story(), map[bool]string{true: "CLOUD=machines "}[onPool], seed)
		}
	}()
	l.begin(datastoreOf(seed))
	for l.taken < leastSteps {
		random.Repeat(map[string]func(*rapid.T){
			"step": func(*rapid.T) { l.step() },
			"":     func(*rapid.T) { l.Check() },
		})
	}
	sum.problems += l.onFirstPage
	l.PutRight()
	l.Delete()
}

func seeds(t *testing.T) []uint64 {
	number := func(name string) uint64 {
		n, err := strconv.ParseUint(os.Getenv(name), 10, 64)
		if err != nil && os.Getenv(name) != "" {
			t.Fatalf("%s: %v", name, err)
		}
		return n
	}
	if number("LIVES") == 0 {
		return fixedSeeds
	}
	var out []uint64
	for i := range number("LIVES") {
		out = append(out, cmp.Or(number("FIRST"), number("RAPID_SEED"), 1)+i)
	}
	return out
}
