package project

import (
	"fmt"
	"net/netip"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"
)

// Many clients at once; run with -race.
func TestConcurrentUse(t *testing.T) { synctest.Test(t, testConcurrentUse) }

func testConcurrentUse(t *testing.T) {
	pr, _, image := newProject(t, nil)
	var wg sync.WaitGroup
	for n := range 8 {
		wg.Go(func() {
			for i := range 10 {
				s, err := pr.Servers.Create(ServerSpec{Name: fmt.Sprintf("n%d-%d", n, i), Flavor: "flex-4-1", Image: image, Tags: map[string]string{"n": "x"}})
				if err != nil {
					t.Error(err)
					return
				}
				if err := pr.Servers.Update(s.UUID, ServerPatch{Tags: map[string]string{"n": "y"}}); err != nil {
					t.Error(err)
				}
				for _, x := range pr.Servers.List() {
					if x.Tags["n"] == "" {
						t.Error("a server without its tag")
					}
				}
				for pr.Servers.Delete(s.UUID) != nil {
					time.Sleep(time.Millisecond)
				}
			}
		})
	}
	wg.Wait()
	eventually(t, "all gone", func() bool { return len(pr.Servers.List()) == 0 })
	if n := len(pr.Journal(time.Time{})); n < 240 {
		t.Errorf("%d entries in the journal, want at least 240", n)
	}
}

func TestResetForgetsEverything(t *testing.T) { synctest.Test(t, testResetForgetsEverything) }

func testResetForgetsEverything(t *testing.T) {
	pr, p, image := newProject(t, nil)
	s := mustServer(t, pr, ServerSpec{Name: "a", Image: image})
	eventually(t, "a console", func() bool {
		lines, err := pr.Servers.Console(s.UUID)
		return err == nil && len(lines) > 0
	})
	if lines, err := pr.Servers.Console(s.UUID); err != nil || !slices.Equal(lines, []string{"a booted"}) {
		t.Errorf("console %q, %v", lines, err)
	}
	if _, err := pr.Balancers.Create("lb", "", BalancerFlavor, nil, nil); err != nil {
		t.Fatal(err)
	}
	if _, err := pr.FloatingIPs.Create(FloatingSpec{IPVersion: 4}); err != nil {
		t.Fatal(err)
	}
	pr.Reset()
	if got := pr.State().Count; got != 0 {
		t.Errorf("%d resources after a reset", got)
	}
	if got := p.log("a"); got != "boot destroy" {
		t.Errorf("machine saw %q", got)
	}
}

func TestLoopbackPool(t *testing.T) {
	for _, bad := range []string{"127.0", "10.0", "127", "127.300", "x"} {
		if _, err := newAddressPool(bad); err == nil {
			t.Errorf("prefix %q was accepted", bad)
		}
	}
	p, err := newAddressPool("127.77")
	if err != nil {
		t.Fatal(err)
	}
	first, err := p.take()
	if err != nil {
		t.Fatal(err)
	}
	p.give(first)
	seen := map[netip.Addr]bool{}
	for n := range poolSize {
		a, err := p.take()
		if err != nil || seen[a] || a.As4()[3] == 0 || a.As4()[3] == 255 {
			t.Fatalf("address %d: %s, %v", n, a, err)
		}
		if n == 0 && a == first {
			t.Error("an address was used again at once")
		}
		seen[a] = true
	}
	if _, err := p.take(); err == nil {
		t.Error("an empty pool gave an address")
	}
}
