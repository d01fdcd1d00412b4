package temporal

import (
	"context"
	"log/slog"
	"slices"
	"sync"

	"go.temporal.io/sdk/client"
	"go.temporal.io/sdk/log"
	"go.temporal.io/sdk/worker"
	"google.golang.org/grpc"
)

// DialOption connects a client to the server, whatever its address is.
func (s *Server) DialOption() grpc.DialOption { return s.connect().dialOption() }

func (c *connection) dialOption() grpc.DialOption { return grpc.WithChainUnaryInterceptor(c.serve) }

// Dial returns a client, which is closed at the end of the test. Without a logger it logs nothing.
func (s *Server) Dial(opts client.Options) client.Client { return s.connect().dial(opts) }

func (c *connection) dial(opts client.Options) client.Client {
	opts.ConnectionOptions.DialOptions = append(slices.Clone(opts.ConnectionOptions.DialOptions), c.dialOption())
	if opts.Logger == nil {
		opts.Logger = log.NewStructuredLogger(slog.New(slog.DiscardHandler))
	}
	out, err := client.Dial(opts)
	if err != nil {
		c.t.Fatalf("connect to the simulator for Temporal: %v", err)
	}
	c.t.Cleanup(out.Close)
	return out
}

// Worker stands for the process of a worker.
type Worker struct {
	connection *connection
	stop       func()
	endLife    context.CancelFunc
}

// StartWorker starts the worker that build returns, with a client of its own. The context life ends when the worker is killed, and
// belongs in the option BackgroundActivityContext. The worker is killed at the end of the test.
func (s *Server) StartWorker(opts client.Options, build func(c client.Client, life context.Context) worker.Worker) *Worker {
	worker.SetBinaryChecksum("simulated") // otherwise the SDK reads the whole program
	life, end := context.WithCancel(context.Background())
	c := s.connect()
	inner := build(c.dial(opts), life)
	w := &Worker{connection: c, stop: sync.OnceFunc(inner.Stop), endLife: end}
	s.t.Cleanup(w.Kill)
	if err := inner.Start(); err != nil {
		s.t.Fatalf("start a worker: %v", err)
	}
	return w
}

// Kill ends the worker as SIGKILL does: none of its calls reaches the server any more, so its tasks time out. A goroutine cannot be
// killed, so the contexts of its activities are cancelled.
func (w *Worker) Kill() {
	w.connection.change(func() {
		w.connection.cut = true
		w.connection.leave()
	})
	w.endLife()
	w.stop()
}

// Stop ends the worker as SIGTERM does: its activities have some time to finish.
func (w *Worker) Stop() {
	w.connection.change(w.connection.leave)
	w.stop()
	w.Kill()
}
