package temporal_test

import (
	"context"
	"log/slog"
	"path"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"go.temporal.io/sdk/client"
	"go.temporal.io/sdk/log"
	"google.golang.org/grpc"
	"google.golang.org/grpc/status"
)

// dial returns a client of a real server, whose calls end with life. Each call but a poll has a minute: the SDK's own limits, of
// a second for a heartbeat, are too short for a machine that stalls.
func dial(life context.Context, t *testing.T, address string) client.Client {
	intercept := func(ctx context.Context, method string, in, out any, cc *grpc.ClientConn, invoke grpc.UnaryInvoker, opts ...grpc.CallOption) error {
		if life.Err() != nil {
			return status.FromContextError(context.Canceled).Err()
		}
		limit := 2 * time.Minute
		if name := path.Base(method); !strings.HasPrefix(name, "Poll") || !strings.HasSuffix(name, "TaskQueue") {
			ctx, limit = context.WithoutCancel(ctx), time.Minute
		}
		ctx, cancel := context.WithTimeout(ctx, limit)
		defer cancel()
		defer context.AfterFunc(life, cancel)()
		return invoke(ctx, method, in, out, cc, opts...)
	}
	c, err := client.DialContext(life, client.Options{
		HostPort: address, Logger: log.NewStructuredLogger(slog.New(slog.DiscardHandler)),
		ConnectionOptions: client.ConnectionOptions{DialOptions: []grpc.DialOption{grpc.WithChainUnaryInterceptor(intercept)}},
	})
	require.NoError(t, err)
	t.Cleanup(c.Close)
	return c
}

// realWorker is to a real server what temporal.Worker is to the simulator.
type realWorker struct{ stop, endLife func() }

func launch(t *testing.T, address string, b build) process {
	life, end := context.WithCancel(context.Background())
	inner := b(dial(life, t, address), life)
	w := realWorker{stop: sync.OnceFunc(inner.Stop), endLife: end}
	t.Cleanup(w.Kill)
	require.NoError(t, inner.Start())
	return w
}

func (w realWorker) Kill() {
	w.endLife()
	w.stop()
}

func (w realWorker) Stop() {
	w.stop()
	w.endLife()
}
