package helm

import (
	"context"
	"sync"
	"time"
)

// slots limit the children of a process. One that works needs processors and much memory. One that waits for a hook still has its chart, which
// takes about 40 MiB for that of Traefik, but must not keep others from working: its hook may need them.
type slots struct{ working, waiting chan struct{} }

var children = slots{working: make(chan struct{}, 4), waiting: make(chan struct{}, 6)}

// hookGrace is how long a child waits for hooks in its working slot if all waiting slots are taken. It creates the hook meanwhile.
const hookGrace = 30 * time.Second

// enter waits for a working slot. The caller calls hooked when its child reaches a hook, and leave when the child has ended. stop is called
// to end a child that gets no waiting slot.
func (s slots) enter(ctx context.Context, stop func()) (hooked, leave func(), err error) {
	select {
	case s.working <- struct{}{}:
	case <-ctx.Done():
		return nil, nil, ctx.Err()
	}
	held, ended := s.working, make(chan struct{})
	var moving sync.WaitGroup
	hooked = sync.OnceFunc(func() {
		moving.Go(func() {
			select {
			case s.waiting <- struct{}{}:
				<-s.working
				held = s.waiting
			case <-time.After(hookGrace):
				stop()
			case <-ended:
			}
		})
	})
	return hooked, func() {
		close(ended)
		moving.Wait()
		<-held
	}, nil
}
