package starter

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"os"
	"os/user"
	"strings"
	"time"

	"go.temporal.io/api/serviceerror"
	"go.temporal.io/sdk/client"
	"go.temporal.io/sdk/contrib/envconfig"
	"go.temporal.io/sdk/converter"
	"go.temporal.io/sdk/log"
	"golang.org/x/term"

	"github.com/ichor-project/ichor/internal/codec"
	"github.com/ichor-project/ichor/internal/fault"
	"github.com/ichor-project/ichor/internal/secrets/resolve"
)

// app is one run of the command line.
type app struct {
	cfg      config
	in       io.Reader
	out, err io.Writer
	getenv   func(string) string
	systems  Systems
	// payloads decodes the payloads of workflows. It is set by dial.
	payloads converter.DataConverter
	// namespace is that of Temporal, from whichever setting. It is set by dial.
	namespace string
	// specFile is the file that a command reads; for messages.
	specFile string
	// isStrategy is true if the file is the strategy of an upgrade and no spec.
	isStrategy bool
	// workerTypes are the workflow types that workers have named; nil until a command has asked them.
	workerTypes *[]string
}

// dialTimeout bounds the first contact with Temporal.
const dialTimeout = 10 * time.Second

// dial connects to Temporal with the settings of the temporal CLI, and with
// payload encryption if keys are configured. The caller closes the client.
func (a *app) dial(ctx context.Context) (client.Client, error) {
	opts, err := envconfig.LoadClientOptions(envconfig.LoadClientOptionsRequest{ConfigFileProfile: a.cfg.Profile})
	if err != nil {
		return nil, usageError{fmt.Errorf("the settings of Temporal: %w", err)}
	}
	if a.cfg.Address != "" {
		opts.HostPort = a.cfg.Address
	}
	if a.cfg.Namespace != "" {
		opts.Namespace = a.cfg.Namespace
	}
	if l := a.cfg.local; l != nil {
		if opts.HostPort, err = l.address(); err != nil {
			return nil, err
		}
		l.warnIfOutdated(a)
	}
	if opts.HostPort == "" {
		opts.HostPort = client.DefaultHostPort
	}
	opts.Identity = identity()
	opts.ConnectionOptions.DialOptions = append(opts.ConnectionOptions.DialOptions, a.systems.Temporal...)
	opts.Logger = log.NewStructuredLogger(slog.New(slog.DiscardHandler))
	keys, err := codec.LoadKeys(ctx, resolve.New(resolve.Options{}), a.cfg.codecKeys())
	if err != nil {
		return nil, err
	}
	if err := codec.ClientOptions(&opts, keys); err != nil {
		return nil, err
	}
	a.payloads, a.namespace = opts.DataConverter, cmp.Or(opts.Namespace, client.DefaultNamespace)
	ctx, cancel := context.WithTimeout(ctx, dialTimeout)
	defer cancel()
	c, err := client.DialContext(ctx, opts)
	if err != nil {
		return nil, fault.New(fault.Unavailable, "reach Temporal at "+opts.HostPort, "%v. %s", temporalMessage(err), a.cfg.startHint())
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

// currentUser is the author of requests, for messages such as "paused by …".
func currentUser() string {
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

// temporalMessage is an error of Temporal without the layers of gRPC.
//
// Vendor text: it only shortens what is shown.
func temporalMessage(err error) error {
	text := err.Error()
	var svc serviceerror.ServiceError
	if errors.As(err, &svc) {
		text = svc.Status().Message()
	}
	if _, desc, ok := strings.Cut(text, "desc = "); ok {
		text = strings.TrimPrefix(strings.Trim(desc, "\""), "transport: Error while dialing: ")
	}
	return errors.New(text)
}

// terminal reports whether w is a screen on which lines can be redrawn.
func terminal(w io.Writer) (*os.File, bool) {
	if c, ok := w.(cleanWriter); ok {
		w = c.Writer
	}
	f, ok := w.(*os.File)
	return f, ok && term.IsTerminal(int(f.Fd())) && os.Getenv("TERM") != "dumb"
}

func (a *app) specName() string {
	switch a.specFile {
	case "":
		return "the spec"
	case "-":
		return "standard input"
	}
	return a.specFile
}
