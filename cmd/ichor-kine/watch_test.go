package main

import (
	"context"
	"runtime"
	"sync"
	"testing"

	"github.com/k3s-io/kine/pkg/server"
)

// A client resumes such a watch at the revision of its creation, so no event may have that or an earlier one.
func TestAWatchFromNowBeginsAfterItsRevision(t *testing.T) {
	const watches, polls = 2000, 50
	for range watches {
		f := &feed{recent: []server.EventBatch{{CurrentRev: 1}}, changed: make(chan struct{}), polled: make(chan struct{})}
		close(f.polled)
		ctx, cancel := context.WithCancel(t.Context())
		var writer sync.WaitGroup
		writer.Go(func() {
			for range polls {
				f.addEvent()
			}
		})
		for f.revision() == 1 { // the watch begins among the polls
			runtime.Gosched()
		}
		w := f.watch(ctx, 0)
		writer.Wait()
		f.addEvent()
		var first server.EventBatch
		for len(first.Events) == 0 {
			first = <-w.Eventc
		}
		cancel()
		if got := first.Events[0].KV.ModRevision; got != w.CurrentRevision+1 {
			t.Fatalf("a watch that was created at revision %d begins with the event of revision %d", w.CurrentRevision, got)
		}
	}
}

// addEvent stands for a poll that finds one write.
func (f *feed) addEvent() {
	next := f.revision() + 1
	f.publish(server.EventBatch{CurrentRev: next, Events: []*server.Event{{KV: &server.KeyValue{ModRevision: next}}}})
}
