package server

import (
	"context"
	"crypto/tls"
	"log/slog"
	"net"
	"net/http"
	"time"

	"github.com/ichor-project/ichor/internal/base/fault"
)

// shutdownGrace is how long changes may take to end. With the writing of their outcomes, that fits the 30 seconds that a pod gets.
const shutdownGrace = 16 * time.Second

// Serve answers on a listener until ctx ends, with TLS unless that is nil, and then lets the changes in progress end. Errors: Unavailable.
func (s *Server) Serve(ctx context.Context, ln net.Listener, withTLS *tls.Config) error {
	defer s.endChanging()
	srv := &http.Server{
		Handler: s, TLSConfig: withTLS, ErrorLog: slog.NewLogLogger(s.log.Handler(), slog.LevelWarn), MaxHeaderBytes: 32 << 10,
		ReadHeaderTimeout: 10 * time.Second, ReadTimeout: 30 * time.Second, WriteTimeout: sendTimeout, IdleTimeout: 2 * time.Minute,
	}
	failed := make(chan error, 1)
	go func() {
		if withTLS != nil {
			failed <- srv.ServeTLS(ln, "", "")
		} else {
			failed <- srv.Serve(ln)
		}
	}()
	select {
	case err := <-failed:
		return fault.Wrap(fault.Unavailable, "serve on "+ln.Addr().String(), err)
	case <-ctx.Done():
	}
	s.endReading()
	defer time.AfterFunc(shutdownGrace, s.endChanging).Stop()
	end, cancel := context.WithTimeout(context.WithoutCancel(ctx), shutdownGrace+shutdownGrace/4)
	defer cancel()
	if srv.Shutdown(end) != nil {
		return fault.Wrap(fault.Unavailable, "stop the server", srv.Close())
	}
	return nil
}
