package localcmd

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/netip"
	"net/url"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
	"go.temporal.io/sdk/client"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/base/phrase"
	"github.com/ichor-project/ichor/internal/model/cluster/input"
	"github.com/ichor-project/ichor/internal/people/access"
	"github.com/ichor-project/ichor/internal/people/signin"
	"github.com/ichor-project/ichor/internal/process/codec"
	"github.com/ichor-project/ichor/internal/process/connect"
	"github.com/ichor-project/ichor/internal/process/owner"
	"github.com/ichor-project/ichor/internal/secrets"
	"github.com/ichor-project/ichor/internal/secrets/resolve"
	"github.com/ichor-project/ichor/internal/service/server"
	"github.com/ichor-project/ichor/starter/cli"
)

const defaultListen = "127.0.0.1:8080"

// serverFlags are the settings of ichor server.
type serverFlags struct {
	server.Config
	listen, secret, access, cert, key, scopes string
	local, check                              bool
}

// NewServer returns the command server.
func NewServer(a *cli.App) *cobra.Command {
	c := &cobra.Command{
		Use:   "server",
		Short: "Serve the console and the API to people who sign in",
		Long: `server serves the console and the API. People sign in with OpenID Connect and get the roles
in the access file, so they need neither Temporal's credentials nor the store's key.

With --local it needs no issuer: it listens on loopback and prints a link that signs you in once.`,
		Args: cobra.NoArgs,
	}
	var o serverFlags
	f := c.Flags()
	f.StringVar(&o.listen, "listen", defaultListen, "address to listen on")
	f.StringVar(&o.URL, "url", "", "URL at which people reach the server")
	f.StringVar(&o.Issuer, "issuer", "", "URL of the OpenID Connect issuer")
	f.StringVar(&o.IssuerCA, "issuer-ca", "", "PEM file of the CAs that verify the issuer, instead of the system's")
	f.StringVar(&o.ClientID, "client-id", "", "the server's client id at the issuer")
	f.StringVar(&o.secret, "client-secret", "", "reference to the client secret; omit it for a public client")
	f.StringVar(&o.GroupsClaim, "groups-claim", "groups", "claim that has the groups, in the ID token or UserInfo; dots lead into nested claims")
	f.StringVar(&o.EmailClaim, "email-claim", "", "claim that has the e-mail address (default: email)")
	f.BoolVar(&o.TrustEmail, "trust-email", false, "take addresses as verified; only for an issuer at which people cannot choose theirs")
	f.StringVar(&o.scopes, "scopes", "", "scopes to ask for besides openid, such as email,profile (default: these two, and groups if the issuer lists it)")
	f.StringVar(&o.access, "access", "", "the access file, which is read again when it changes")
	f.StringVar(&o.cert, "tls-cert", "", "PEM certificate file")
	f.StringVar(&o.key, "tls-key", "", "PEM private key file")
	f.BoolVar(&o.BehindProxy, "behind-proxy", false, "a proxy terminates TLS and sets X-Forwarded-For")
	f.StringVar(&o.TemporalUI, "temporal-ui", "", "URL of the Temporal UI, for links to runs")
	f.BoolVar(&o.local, "local", false, "serve only your account, on loopback and without an issuer")
	var settings []*pflag.Flag
	f.VisitAll(func(flag *pflag.Flag) {
		flag.Usage += " [" + cli.Setting{Name: flag.Name}.Variable() + "]"
		settings = append(settings, flag)
	})
	f.BoolVar(&o.check, "check", false, "check the access file and exit")
	c.RunE = func(cmd *cobra.Command, _ []string) error {
		for _, flag := range settings {
			name := cli.Setting{Name: flag.Name}.Variable()
			if v := input.Trim(a.Getenv(name)); v != "" && !flag.Changed && flag.Value.Set(v) != nil {
				return cli.UsageError{Err: fmt.Errorf("%s: %q is neither true nor false", name, v)}
			}
		}
		if o.check {
			return checkAccessFile(a.Terminal, o.access)
		}
		if problems := o.problems(); len(problems) > 0 {
			return cli.UsageError{Err: errors.New(strings.Join(problems, "; "))}
		}
		return serve(cmd.Context(), a, o)
	}
	return c
}

func checkAccessFile(ui *cli.Terminal, path string) error {
	if path == "" {
		return cli.UsageError{Err: errors.New("--check needs --access FILE")}
	}
	file, err := access.Read(path)
	switch {
	case err != nil:
		return cli.InFile(path, err)
	case ui.IsJSON():
		return ui.PrintResult(map[string]any{"file": path, "grants": len(file.Grants)})
	}
	fmt.Fprintf(ui.Out, "%s is valid: %s\n", path, phrase.Count(len(file.Grants), "grant"))
	return nil
}

// problems returns all that is wrong with the flags, as far as that needs no file.
func (o serverFlags) problems() (out []string) {
	add := func(wrong bool, format string, args ...any) {
		if wrong {
			out = append(out, fmt.Sprintf(format, args...))
		}
	}
	host, port, err := net.SplitHostPort(o.listen)
	if _, wrong := strconv.ParseUint(port, 10, 16); err != nil || wrong != nil {
		return []string{fmt.Sprintf("--listen: %q is not an address like 127.0.0.1:8080 or :8080", o.listen)}
	}
	ip, _ := netip.ParseAddr(host) // an invalid one is not on loopback
	exposed := host != "localhost" && !ip.IsLoopback()
	ui, err := url.Parse(o.TemporalUI)
	add(o.TemporalUI != "" && (err != nil || ui.Host == "" || ui.Scheme != "http" && ui.Scheme != "https"),
		"--temporal-ui must be a URL like https://temporal.example.com")
	if o.local {
		add(exposed, "--local listens only on loopback; use --listen 127.0.0.1:%s, or set up --issuer for other machines", port)
		add(o.Issuer+o.IssuerCA+o.ClientID+o.secret+o.access+o.cert+o.key+o.scopes+o.EmailClaim != "" || o.BehindProxy || o.TrustEmail,
			"--local has no issuer, access file, TLS or proxy; remove either --local or those flags and their variables")
		return out
	}
	return append(out, o.teamProblems(exposed)...)
}

func (o serverFlags) teamProblems(exposed bool) (out []string) {
	var missing []string
	for _, f := range [][2]string{{"--url", o.URL}, {"--issuer", o.Issuer}, {"--client-id", o.ClientID}, {"--access", o.access}} {
		if f[1] == "" {
			missing = append(missing, f[0])
		}
	}
	if len(missing) > 0 {
		out = append(out, "a server for a team needs "+strings.Join(missing, ", ")+"; to serve only yourself, use --local")
	}
	if err := secrets.Ref(o.secret).Validate(); o.secret != "" && err != nil {
		out = append(out, "--client-secret must be a reference like file:/etc/ichor/client-secret or env:NAME, not the secret itself")
	}
	https, encrypted := strings.HasPrefix(o.URL, "https:"), o.cert != "" || o.BehindProxy
	switch {
	case (o.cert == "") != (o.key == ""):
		out = append(out, "--tls-cert and --tls-key must be given together")
	case exposed && !encrypted:
		out = append(out, "other machines can reach "+o.listen+"; add --tls-cert and --tls-key, or --behind-proxy if a proxy terminates TLS")
	case https && !encrypted:
		out = append(out, "--url begins with https; add --tls-cert and --tls-key, or --behind-proxy if a proxy terminates TLS")
	case o.URL != "" && !https && o.cert != "":
		out = append(out, "with --tls-cert, --url must begin with https://")
	}
	return out
}

// open reads the files and secrets that the flags name.
func (o *serverFlags) open(ctx context.Context) (withTLS *tls.Config, err error) {
	if o.access != "" {
		if o.Access, err = access.Open(o.access, o.Log); err != nil {
			return nil, cli.InFile(o.access, err)
		}
	}
	if o.secret != "" {
		if o.ClientSecret, err = resolve.New(resolve.Options{}).Resolve(ctx, secrets.Ref(o.secret)); err != nil {
			return nil, cli.UsageError{Err: fmt.Errorf("--client-secret: %w", err)}
		}
	}
	if o.cert != "" {
		if withTLS, err = codec.ReloadingTLSConfig(o.cert, o.key); err != nil {
			return nil, cli.UsageError{Err: fmt.Errorf("--tls-cert and --tls-key: %w", err)}
		}
	}
	return withTLS, nil
}

// serve runs the server until ctx ends. It needs the store, but not Temporal.
func serve(ctx context.Context, a *cli.App, o serverFlags) error {
	o.Scopes = cli.AnswerWords(o.scopes)
	o.Log = slog.New(slog.NewTextHandler(a.Err, nil))
	withTLS, err := o.open(ctx)
	if err != nil {
		return err
	}
	if _, err := codec.LoadKeys(ctx, resolve.New(resolve.Options{}), a.Config.CodecRefs()); err != nil { // later it would look like an outage
		return err
	}
	temporal, err := connect.Options(a.Config.Profile)
	if err != nil {
		return cli.UsageError{Err: err}
	}
	o.Installation, o.Namespace = a.Runs.Installed, cmp.Or(a.Config.Namespace, temporal.Namespace, client.DefaultNamespace)
	if o.Store, err = a.Runs.Installed.Store(ctx); err != nil {
		return err
	}
	var ln net.Listener
	if a.Systems.Serve == nil {
		if ln, err = new(net.ListenConfig).Listen(ctx, "tcp", o.listen); err != nil {
			return fault.New(fault.Unavailable, "", "%v; choose another address with --listen", err)
		}
		defer func() { _ = ln.Close() }() // the server may have closed it
		o.listen = ln.Addr().String()
		if o.local {
			ln = owner.Only(ln, a.Getenv(owner.TrustVariable))
		}
	}
	o.URL = cmp.Or(o.URL, "http://"+o.listen)
	srv, err := server.New(o.Config)
	if err != nil {
		return err
	}
	if o.local {
		link, err := signin.NewLink(ctx, o.Store, o.URL, cmp.Or(cli.CurrentUser(), "local"), time.Now())
		if err != nil {
			return err
		}
		fmt.Fprintf(a.Out, "Console: %s\n", link)
	}
	o.Log.InfoContext(ctx, "serving", "url", o.URL, "listen", o.listen)
	ctx, stop := context.WithCancel(ctx)
	var upkeep sync.WaitGroup
	defer upkeep.Wait()
	defer stop()
	upkeep.Go(func() { srv.Run(ctx) })
	if ln == nil {
		return a.Systems.Serve(ctx, srv)
	}
	return srv.Serve(ctx, ln, withTLS)
}
