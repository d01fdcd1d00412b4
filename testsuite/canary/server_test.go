package canary_test

import (
	"log/slog"
	"testing"
	"time"

	"go.temporal.io/sdk/client"
	"go.temporal.io/sdk/log"
	"google.golang.org/grpc"

	"github.com/ichor-project/ichor/internal/process/codec"
	"github.com/ichor-project/ichor/testsuite/devserver"
)

// startTemporal runs a real server and returns a function that creates clients.
func startTemporal(t *testing.T) (dial func(keys []codec.Key, more ...grpc.DialOption) client.Client) {
	t.Helper()
	address := devserver.Test(t, "../../bin/tools/temporal", "--search-attribute", "IchorTestKeyword=Keyword").Address
	return func(keys []codec.Key, more ...grpc.DialOption) client.Client {
		o := client.Options{HostPort: address, Logger: log.NewStructuredLogger(slog.New(slog.DiscardHandler))}
		o.ConnectionOptions = client.ConnectionOptions{GetSystemInfoTimeout: time.Minute, DialOptions: more}
		if err := codec.ClientOptions(&o, keys); err != nil {
			t.Fatal(err)
		}
		c, err := client.DialContext(t.Context(), o)
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(c.Close)
		return c
	}
}
