package worker

import (
	"context"
	"fmt"
	"log/slog"
	"os/exec"
	"path"
	"testing"

	"go.temporal.io/sdk/client"
	"go.temporal.io/sdk/log"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/ichor-project/ichor/internal/base/remedy"
	"github.com/ichor-project/ichor/testsuite/advice"
	"github.com/ichor-project/ichor/testsuite/devserver"
)

// An operator adds the search attributes that the worker has no permission to add.
func TestAdviceForSearchAttributes(t *testing.T) {
	t.Parallel()
	const program = "../bin/tools/temporal"
	dev, silent := devserver.Test(t, program), slog.New(slog.DiscardHandler)
	refuse := func(ctx context.Context, method string, in, out any, cc *grpc.ClientConn, call grpc.UnaryInvoker, opts ...grpc.CallOption) error {
		if path.Base(method) == "AddSearchAttributes" {
			return status.Error(codes.PermissionDenied, "Request unauthorized.")
		}
		return call(ctx, method, in, out, cc, opts...)
	}
	c, err := client.NewLazyClient(client.Options{
		HostPort: dev.Address, Logger: log.NewStructuredLogger(silent),
		ConnectionOptions: client.ConnectionOptions{DialOptions: []grpc.DialOption{grpc.WithChainUnaryInterceptor(refuse)}},
	})
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	names := []string{"IchorCluster", "IchorPhase", "IchorCloud", "IchorKind"}
	advice.Follow(t, advice.Person{
		Sees: func() string { return fmt.Sprint(prepareNamespace(t.Context(), c, client.DefaultNamespace, silent)) },
		Types: func(words []string) string {
			cmd := exec.CommandContext(t.Context(), program, words[1:]...)
			cmd.Env = []string{"HOME=" + t.TempDir(), "TEMPORAL_ADDRESS=" + dev.Address}
			out, err := cmd.CombinedOutput()
			if err != nil {
				t.Fatalf("%v\n%s", err, out)
			}
			return string(out)
		},
	}, "lacks permission", remedy.AddSearchAttributes(remedy.Temporal{Namespace: client.DefaultNamespace}, names))
}
