//go:build systems

package kine

import (
	"cmp"
	"context"
	"fmt"
	"math/rand/v2"
	"net/url"
	"os"
	"runtime"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/ichor-project/ichor/internal/secrets"
	"github.com/ichor-project/ichor/testsuite/postgres"
)

const (
	faultsOfASeed = 5
	// requestTimeout is after what time a client goes on without knowing the result.
	requestTimeout = 2 * time.Second
	// idlePods never change. They make a list longer than a packet.
	idlePods = 30
)

// TestRobustness lets clients write, list and watch through two programs, on a server with a synchronous standby, while faults follow each
// other. It then judges all that the clients were told. A seed fixes the faults and the clients' choices, but not how they interleave.
func TestRobustness(t *testing.T) {
	t.Parallel()
	eachSeed(t, func(t *testing.T, seed int) { newTrial(t, seed).run() })
}

// turns limits how many seeds run at once.
var turns = make(chan struct{}, 2*runtime.GOMAXPROCS(0))

// eachSeed runs those that ICHOR_KINE_SEEDS names, as 7 or 1-100. The default ones draw every fault.
func eachSeed(t *testing.T, run func(t *testing.T, seed int)) {
	from, to, _ := strings.Cut(cmp.Or(os.Getenv("ICHOR_KINE_SEEDS"), "1-4"), "-")
	first, err := strconv.Atoi(from)
	must(t, err)
	last, err := strconv.Atoi(cmp.Or(to, from))
	if must(t, err); last < first {
		t.Fatalf("there is no seed from %d to %d", first, last)
	}
	for seed := first; seed <= last; seed++ {
		t.Run(strconv.Itoa(seed), func(t *testing.T) {
			t.Parallel()
			turns <- struct{}{}
			t.Cleanup(func() { <-turns })
			run(t, seed)
		})
	}
}

// trial is the run of one seed.
type trial struct {
	// database is on the present primary. standby is nil after its promotion.
	database
	standby *postgres.Server
	members [2]member
	seed    int
	random  *rand.Rand
}

// member is a control plane with a network of its own.
type member struct {
	*plane
	link *link
	db   secrets.Database
}

// member starts a control plane whose URL has the hosts of some servers.
func (d database) member(servers ...*postgres.Server) member {
	d.t.Helper()
	m := member{link: &link{t: d.t}}
	var hosts []string
	for _, s := range servers {
		hosts = append(hosts, m.link.to(s))
	}
	m.db = d.atHosts(hosts...)
	m.plane = startPlane(d.t, m.db)
	return m
}

func (d database) atHosts(hosts ...string) secrets.Database {
	d.t.Helper()
	u, err := url.Parse(d.url())
	must(d.t, err)
	u.Host = strings.Join(hosts, ",")
	return d.at(u.String())
}

// addPods creates some of 3 kB each.
func (d database) addPods(n int) {
	d.t.Helper()
	d.exec(`INSERT INTO kine (name, created, deleted, create_revision, prev_revision, lease, value)
		SELECT $1 || i || '-idle', 1, 0, 0, 0, 0, rpad('idle', 3000)::bytea FROM generate_series(1, $2::int) AS i`, pods, n)
}

func newTrial(t *testing.T, seed int) *trial {
	t.Helper()
	r := &trial{database: claimed(t, postgres.Test(t, postgres.Options{})), seed: seed, random: rand.New(rand.NewPCG(uint64(seed), 0))}
	r.exec(keepCommitted)
	r.addPods(idlePods)
	standby, err := r.server.Standby(t.Context(), t.TempDir())
	must(t, err)
	t.Cleanup(func() { must(t, standby.Stop()) })
	r.standby, r.members = standby, [2]member{r.member(r.server, standby), r.member(standby, r.server)}
	for _, m := range r.members {
		m.timeout = requestTimeout
	}
	return r
}

func (r *trial) run() {
	ctx, stop := context.WithCancel(r.t.Context())
	c := startClients(ctx, r.t, r.random, r.members[0].plane, r.members[1].plane)
	defer c.running.Wait()
	defer stop()
	for _, i := range drawFaults(r.random, r.seed, len(faults)) {
		c.awaitWork()
		f, victim := faults[i], r.random.IntN(2)
		r.t.Logf("%s: %s, control plane %d", c.now().Round(time.Millisecond), f.name, victim)
		f.cause(r, r.members[victim], r.members[1-victim])
		r.awaitHealth(r.members[:]...)
	}
	c.awaitWork()
	stop()
	c.running.Wait()
	c.record.judge(r.t, r.committed())
	for _, m := range r.members {
		m.wantRestarts(0)
	}
}

// drawFaults returns the indexes of a seed's faults. Three are taken in turn, so that a few seeds have all.
func drawFaults(random *rand.Rand, seed, among int) []int {
	drawn := make([]int, faultsOfASeed)
	for i := range drawn {
		if drawn[i] = (3*seed + i) % among; i >= 3 {
			drawn[i] = random.IntN(among)
		}
	}
	random.Shuffle(len(drawn), func(i, j int) { drawn[i], drawn[j] = drawn[j], drawn[i] })
	return drawn
}

// awaitHealth waits until each of some control planes has a write that its watches see.
func (r *trial) awaitHealth(members ...member) {
	r.t.Helper()
	for _, m := range members {
		until(r.t, func() error {
			if !m.program.Running() || !m.process.Running() {
				r.t.Fatal("ichor-kine has ended, or has restarted its API server")
			}
			if err := m.seesOwnWrite(); err != nil {
				return fmt.Errorf("a control plane does not recover: %w", err)
			}
			return nil
		})
	}
}
