package main

import (
	"testing"
	"testing/synctest"
	"time"
)

func TestPace(t *testing.T) {
	const ms, object = time.Millisecond, "/registry/configmaps/default/one"
	for name, c := range map[string]struct {
		key           string
		timeToLive    int64
		written, read time.Duration
	}{
		"an object":                      {object, 0, 400 * ms, 400 * ms},
		"an object just after a reading": {object, 0, 10 * ms, 250 * ms},
		"a lease":                        {"/registry/leases/kube-node-lease/one", 0, 400 * ms, time.Second},
		"an event":                       {"/registry/events/default/one", 3600, 400 * ms, time.Second},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				p, last := newPace(), time.Now()
				time.AfterFunc(c.written, func() {
					p.wrote(c.key, c.timeToLive)
					p.wrote(c.key, c.timeToLive)
				})
				if p.await(t.Context(), last); time.Since(last) != c.read {
					t.Errorf("read after %s, want %s", time.Since(last), c.read)
				}
			})
		})
	}
}
