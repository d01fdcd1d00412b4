package world

import (
	"cmp"
	"context"
	"net/netip"
	"sync"
	"testing"
	"time"

	"github.com/ichor-project/ichor/internal/secrets"
	"github.com/ichor-project/ichor/testsuite/devcloud/components"
	"github.com/ichor-project/ichor/testsuite/devcloud/factory"
	"github.com/ichor-project/ichor/testsuite/devcloud/talosnode/etcdsim"
)

// World is safe for concurrent use. No call waits while holding its lock, since simulated time would stand still.
type World struct {
	t       testing.TB
	stores  stores
	factory *factory.Factory
	configs *configs

	mu           sync.Mutex
	hooks        []*Hook
	faults       map[Fault]bool
	exits        []components.Exit
	elections    map[electionKey]*components.Election
	hangs        hangs
	cutOff       string
	callsFrom    string
	unrouted     string
	serial       int
	cloud        cloudState
	iam          iamState
	machines     []*machine // oldest first, with those that are gone
	planes       []*machine // those of them that Ichor has created as control planes
	boxes        []*box
	resources    []*resource
	made         []made
	images       []*image
	snapshots    []*kubeState
	etcds        etcdsim.Registry
	databases    map[string]*Database // by host
	bucket       *Bucket
	secrets      map[secrets.Ref]string
	repositories map[string]*Repository
	prometheus   simulatedPrometheus
	events       []Event
	losses       []Loss
	violations   []string
	// pinned are the claims of local volumes, by node.
	pinned  map[string][]string
	daemons storageDaemons
	// worker is the source of the connections of worker and commands, as firewalls see it.
	worker netip.Addr
	// released are the public addresses that the cloud has taken back.
	released []string
	// oldToken is the Secret of AddOldToken.
	oldToken string
	// givenUp are the nodes whose volumes may be lost.
	givenUp map[string]bool
	// firstCalls are by the id of a run, and drains has the latest of each node.
	firstCalls map[string]time.Time
	drains     map[string]drain
}

// New returns an empty world. It must be called in the bubble.
func New(t testing.TB) *World {
	t.Helper()
	w := newCloud(t)
	w.openStores()
	w.serveGit()
	return w
}

// newCloud returns a world without store and Git, of which a process can have several.
func newCloud(t testing.TB) *World {
	t.Helper()
	w := &World{t: t, configs: &configs{}, faults: map[Fault]bool{}, repositories: map[string]*Repository{}}
	w.configs.Resolver = w.Secrets()
	w.iam = iamState{policies: map[string][]string{}, issuers: map[string]string{}}
	w.firstCalls, w.drains = map[string]time.Time{}, map[string]drain{}
	w.bucket = &Bucket{w: w, generations: map[string]*generation{}, kept: map[string]bool{}}
	w.databases, w.secrets = map[string]*Database{}, map[secrets.Ref]string{}
	w.elections = map[electionKey]*components.Election{}
	w.cloud.speed, w.worker = 1, workerAddress
	var err error
	w.factory, err = factory.New(nil)
	w.must(err)
	return w
}

func (w *World) must(err error) {
	w.t.Helper()
	if err != nil {
		w.t.Fatal(err)
	}
}

// next returns a number that nothing else has.
func (w *World) next() int {
	w.serial++
	return w.serial
}

// change changes the world, and lets the cloud, nodes, etcd and Kubernetes react.
func (w *World) change(f func()) {
	w.mu.Lock()
	defer w.mu.Unlock()
	f()
	w.removeParts()
	w.bucket.replicate()
	for _, m := range w.machines {
		w.runAddress(m)
		w.runTrustd(m)
		w.runEtcd(m)
	}
	w.runKubelets()
}

// after changes the world later.
func (w *World) after(d time.Duration, f func()) { time.AfterFunc(d, func() { w.change(f) }) }

func sleep(ctx context.Context, d time.Duration) error {
	select {
	case <-time.After(d):
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}

// Secrets returns a resolver that has a value for every reference.
func (w *World) Secrets() secrets.Resolver { return anySecret{w} }

type anySecret struct{ w *World }

func (s anySecret) Resolve(_ context.Context, ref secrets.Ref) (secrets.Value, error) {
	s.w.mu.Lock()
	defer s.w.mu.Unlock()
	return secrets.NewValue([]byte(cmp.Or(s.w.secrets[ref], "value-of-"+string(ref)))), nil
}
