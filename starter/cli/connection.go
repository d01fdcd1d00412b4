package cli

import (
	"cmp"
	"context"
	"fmt"
	"log/slog"
	"os"
	"os/user"
	"time"

	"go.temporal.io/sdk/client"
	"go.temporal.io/sdk/contrib/envconfig"
	"go.temporal.io/sdk/converter"
	"go.temporal.io/sdk/log"
	"google.golang.org/grpc"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/process/codec"
	"github.com/ichor-project/ichor/internal/process/connect"
	"github.com/ichor-project/ichor/internal/secrets/resolve"
)

// Connection connects to Temporal, and decodes what runs have stored there.
type Connection struct {
	cfg         *Config
	ui          *Terminal
	dialOptions []grpc.DialOption
	// Payloads decodes the payloads of workflows. It is set by dial.
	Payloads converter.DataConverter
	// Namespace is that of Temporal, from whichever setting. It is set by dial.
	Namespace string
}

// DialTimeout bounds the first contact with Temporal.
const DialTimeout = 10 * time.Second

// Dial connects to Temporal with the settings of the temporal CLI, and with
// payload encryption if keys are configured. The caller closes the client.
func (conn *Connection) Dial(ctx context.Context) (client.Client, error) {
	if err := conn.cfg.Route.needsDirect(); err != nil {
		return nil, err
	}
	opts, err := envconfig.LoadClientOptions(envconfig.LoadClientOptionsRequest{ConfigFileProfile: conn.cfg.Profile})
	if err != nil {
		return nil, UsageError{Err: fmt.Errorf("the settings of Temporal: %w", err)}
	}
	if conn.cfg.Address != "" {
		opts.HostPort = conn.cfg.Address
	}
	if conn.cfg.Namespace != "" {
		opts.Namespace = conn.cfg.Namespace
	}
	if l := conn.cfg.Local; l != nil {
		if opts.HostPort, err = l.address(); err != nil {
			return nil, err
		}
		l.warnIfOutdated(conn.ui.Err, conn.ui.SpecFile != "")
	}
	if opts.HostPort == "" {
		opts.HostPort = client.DefaultHostPort
	}
	opts.Identity = identity()
	// Lists make thousands of small calls, for which gzip costs both sides more than it saves.
	opts.ConnectionOptions.GrpcCompression = &client.GrpcCompressionNone{}
	opts.ConnectionOptions.DialOptions = append(opts.ConnectionOptions.DialOptions, conn.dialOptions...)
	opts.Logger = log.NewStructuredLogger(slog.New(slog.DiscardHandler))
	keys, err := codec.LoadKeys(ctx, resolve.New(resolve.Options{}), conn.cfg.CodecRefs())
	if err != nil {
		return nil, err
	}
	if err := codec.ClientOptions(&opts, keys); err != nil {
		return nil, err
	}
	conn.Payloads, conn.Namespace = opts.DataConverter, cmp.Or(opts.Namespace, client.DefaultNamespace)
	ctx, cancel := context.WithTimeout(ctx, DialTimeout)
	defer cancel()
	c, err := client.DialContext(ctx, opts)
	if err != nil {
		return nil, fault.New(fault.Unavailable, "reach Temporal at "+opts.HostPort, "%v. %s", connect.Message(err), conn.cfg.startHint())
	}
	return c, nil
}

// identity is the name of this client in the Temporal UI.
func identity() string {
	host, err := os.Hostname()
	if err != nil {
		host = "unknown"
	}
	return fmt.Sprintf("ichor@%s/%d", host, os.Getpid())
}

// CurrentUser is the author of requests, for messages such as "paused by …".
func CurrentUser() string {
	u, err := user.Current()
	if err != nil {
		return ""
	}
	host, err := os.Hostname()
	if err != nil {
		return u.Username
	}
	return u.Username + "@" + host
}
