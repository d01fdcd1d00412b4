package stack

import (
	"context"
	"time"

	"github.com/ichor-project/ichor/testsuite/proc"
)

// StartServer runs ichor server at a loopback address with further flags, and returns when it answers. Its log is "server". Close ends it.
func (s *Stack) StartServer(ctx context.Context, address string, flags ...string) (*proc.Process, error) {
	server, err := proc.Start(proc.Spec{
		Name: "ichor server", Path: s.productProgram("ichor"), Args: append([]string{"server", "--listen", address}, flags...),
		Env: s.Env(), Log: s.log("server"),
	})
	if err != nil {
		return nil, err
	}
	s.mu.Lock()
	s.workers = append(s.workers, server)
	s.mu.Unlock()
	ctx, cancel := context.WithTimeout(ctx, Patience)
	defer cancel()
	return server, server.WaitReady(ctx, 50*time.Millisecond, httpOK("http://"+address+"/healthz"))
}
