package components

import (
	"fmt"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
)

var zero = time.Date(2030, 1, 1, 0, 0, 0, 0, time.UTC)

func second(n int) time.Time { return zero.Add(time.Duration(n) * time.Second) }

// leaders returns the changes of the leader between two seconds.
func leaders(e *Election, from, to int) (out []string) {
	last := "?"
	for s := from; s <= to; s++ {
		if now := e.Leader(second(s)); now != last {
			out, last = append(out, fmt.Sprint(s, ":", now)), now
		}
	}
	return out
}

func TestElection(t *testing.T) {
	for name, c := range map[string]struct {
		others Fate
		act    func(*Election)
		want   []string
	}{
		"a standby that would exit is harmless": {ExitsAsLeader, func(*Election) {}, []string{"61:a"}},
		"the lease of a stopped leader expires": {Runs, func(e *Election) { e.Stop(second(61), "a") }, []string{"61:", "75:b"}},
		"a restarted leader is a standby":       {Runs, func(e *Election) { e.Start(second(61), "a", Runs) }, []string{"61:", "75:b"}},
		"an overwritten leader is a standby":    {Runs, func(e *Election) { e.Overwrite(second(61), "x") }, []string{"61:", "76:b"}},
		"the lease returns to one that works": {
			ExitsAsLeader, func(e *Election) { e.Overwrite(second(61), "x") }, []string{"61:", "76:b", "81:", "95:c", "100:", "114:a"},
		},
	} {
		t.Run(name, func(t *testing.T) {
			var e Election
			e.Start(second(0), "a", Runs)
			e.Start(second(1), "b", c.others)
			e.Start(second(2), "c", c.others)
			c.act(&e)
			if diff := cmp.Diff(c.want, leaders(&e, 61, 300)); diff != "" {
				t.Error(diff)
			}
		})
	}
}

func TestLeaderThatExitsBacksOff(t *testing.T) {
	var e Election
	e.Start(second(0), "a", ExitsAsLeader)
	if diff := cmp.Diff([]string{"0:a", "5:", "20:a", "25:", "50:a", "55:", "90:a", "95:"}, leaders(&e, 0, 100)); diff != "" {
		t.Error(diff)
	}
	if down, exits := e.State(second(100), "a"); !down || exits != 4 {
		t.Errorf("down: %v, after %d exits", down, exits)
	}
	if lease := e.Lease(second(100)); !lease.Renewed.Equal(second(94)) || lease.Transitions != 3 {
		t.Errorf("the lease is %+v", lease)
	}
}
