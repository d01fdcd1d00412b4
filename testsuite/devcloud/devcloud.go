// Package devcloud is a cloud on loopback: the cloudscale.ch API and those of AWS with
// realistic latencies, states and limits, a fault API under /_devcloud/, load balancers that
// forward real TCP, and an Image Factory. The caller gives a guest.Booter, which simulates
// what runs on the servers.
package devcloud

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/http"
	"net/netip"
	"net/url"
	"strings"
	"time"

	"github.com/ichor-project/ichor/testsuite/devcloud/aws"
	"github.com/ichor-project/ichor/testsuite/devcloud/aws/account"
	"github.com/ichor-project/ichor/testsuite/devcloud/cloudscale"
	"github.com/ichor-project/ichor/testsuite/devcloud/cloudscale/project"
	"github.com/ichor-project/ichor/testsuite/devcloud/dataplane"
	"github.com/ichor-project/ichor/testsuite/devcloud/factory"
	"github.com/ichor-project/ichor/testsuite/devcloud/faults"
	"github.com/ichor-project/ichor/testsuite/devcloud/guest"
	"github.com/ichor-project/ichor/testsuite/devcloud/memnet"
	"github.com/ichor-project/ichor/testsuite/openstack"
)

// Options configure a devcloud. The zero value serves on free ports of
// 127.0.0.1 in real time, with nothing running on servers.
type Options struct {
	// Listen and FactoryListen are host:port of the cloud's API and of the Image
	// Factory; empty means a free port of 127.0.0.1.
	Listen, FactoryListen string
	// Net replaces the network of the host for the APIs, the Image Factory and the load balancers, so that a
	// test can run in simulated time. Guests do not use it.
	Net *memnet.Network
	// Speed divides all simulated durations; zero means 1.
	Speed float64
	// LoopbackPrefix is the first two octets of the pool of public addresses;
	// empty means "127.77". Devclouds that run at once need different ones.
	LoopbackPrefix string
	// Wired replaces LoopbackPrefix for guests with network cards of their own; see project.Options.
	Wired netip.Prefix
	// Routed is a range of private addresses that are local to this host. Machines and load balancers in it that have no public
	// address listen at their private one, so that clients outside the cloud reach them.
	Routed netip.Prefix
	// Saved is the file into which POST /_devcloud/save writes the project at cloudscale.ch. If it exists,
	// devcloud begins with that project.
	Saved string
	// Latencies replaces project.DefaultLatencies.
	Latencies *project.Latencies
	Limits    project.Limits
	// AWSLatencies and AWSSettings replace account.DefaultLatencies and
	// account.DefaultSettings.
	AWSLatencies *account.Latencies
	AWSSettings  *account.Settings
	AWSPolicies  AWSPolicies
	// OpenStack is nil without one.
	OpenStack *OpenStack
	// Chaos installs a profile of random faults at once.
	Chaos *faults.Chaos
	// ImageHosts maps hosts of image URLs to the base URL really fetched, for
	// images that live on the Internet.
	ImageHosts map[string]string
	// FullDisks is factory.Factory's.
	FullDisks bool
	// NewGuests makes the simulator of what runs on servers; without it nothing runs on
	// servers with a custom image. The returned close function runs after the last guest was
	// destroyed.
	NewGuests func(Environment) (Guests, error)
	Log       *slog.Logger
}

// Environment is what guests get from the cloud.
type Environment struct {
	Clock    guest.Clock
	Network  guest.Network
	CloudURL string // of the cloud's API
	// Pool is a range of loopback addresses that no cloud hands out, for machines without one.
	Pool netip.Prefix
	// Extensions is factory.Factory's.
	Extensions func(schematic, version string) ([]string, bool)
	// AWS is what a controller needs that acts on the account there.
	AWS AWSEnvironment
	Log *slog.Logger
}

// AWSEnvironment is how a controller in a cluster on AWS finds its account.
type AWSEnvironment struct {
	Variables map[string]string
	// Locate tells where instances of a cluster are, as the metadata service of one
	// of them would.
	Locate func(cluster string) (account.Location, bool)
	// Credentials is aws.Cloud.InstanceCredentials.
	Credentials func(profile string) (map[string]string, error)
}

// Guests simulates what runs on servers.
type Guests struct {
	Booter guest.Booter
	// Handler, if any, serves /_devcloud/guests/…
	Handler http.Handler
	// Save, if any, stops all guests so that the Booter of a later devcloud continues them.
	Save  func() error
	Close func() error
}

// Devcloud is a running cloud.
type Devcloud struct {
	cloudscale *project.Project
	aws        *aws.Cloud
	worker     *aws.Principal // nil without a policy
	nodes      *aws.Principal
	injector   *faults.Injector
	guests     Guests
	servers    []*http.Server
	url        string
	images     *factory.Factory
	factory    string
	saved      string
	log        *slog.Logger

	// These are nil without Options.OpenStack.
	openstack *openstack.Cloud
	plane     *dataplane.Plane
	imports   io.Closer
}

// Start serves a new, empty cloud until Close, which the end of ctx does not
// replace.
func Start(ctx context.Context, o Options) (*Devcloud, error) {
	if o.Log == nil {
		o.Log = slog.New(slog.DiscardHandler)
	}
	d := &Devcloud{log: o.Log, saved: o.Saved}
	api, err := listen(ctx, o.Net, o.Listen)
	if err != nil {
		return nil, err
	}
	d.url = "http://" + api.Addr().String() + "/"
	images, err := listen(ctx, o.Net, o.FactoryListen)
	if err != nil {
		return nil, errors.Join(err, api.Close())
	}
	d.factory = "http://" + images.Addr().String() + "/"
	if err := d.assemble(o); err != nil {
		d.dismantle()
		return nil, errors.Join(err, api.Close(), images.Close())
	}
	d.serve(images, d.images)
	d.serve(api, d.handler())
	return d, nil
}

func listen(ctx context.Context, n *memnet.Network, addr string) (net.Listener, error) {
	if addr == "" {
		addr = "127.0.0.1:0"
	}
	l, err := n.Listen(ctx, addr)
	if err != nil {
		return nil, fmt.Errorf("devcloud: %w", err)
	}
	return l, nil
}

func (d *Devcloud) assemble(o Options) error {
	images, err := factory.New(o.Log)
	if err != nil {
		return fmt.Errorf("devcloud: %w", err)
	}
	d.images, images.FullDisks = images, o.FullDisks
	var client *http.Client
	if o.Net != nil {
		client = o.Net.Client()
	}
	w, err := project.New(project.Options{
		Net: o.Net, ImageClient: client,
		Speed: o.Speed, Latencies: o.Latencies, Limits: o.Limits, LoopbackPrefix: o.LoopbackPrefix, Wired: o.Wired, Routed: o.Routed, Log: o.Log,
		Describe: images.Describe, Slow: images.Unbuilt, ImageURL: func(u string) (string, error) { return imageURL(o.ImageHosts, u) },
	})
	if err != nil {
		return fmt.Errorf("devcloud: %w", err)
	}
	d.cloudscale = w
	published, err := images.Published()
	if err != nil {
		return fmt.Errorf("devcloud: %w", err)
	}
	d.aws = aws.New(account.New(account.Options{
		Clock: w.Clock(), Addresses: w, Routed: o.Routed, Latencies: o.AWSLatencies, Settings: o.AWSSettings,
		TalosVersions: factory.Versions(), Published: published, Identify: images.Identify, Net: o.Net, Log: o.Log,
	}), o.Log)
	if err := d.admit(o.AWSPolicies); err != nil {
		return err
	}
	d.injector = faults.New(w.Clock(), w.Latencies().API, o.Log)
	if err := d.injector.SetChaos(o.Chaos); err != nil {
		return fmt.Errorf("devcloud: chaos: %w", err)
	}
	if o.OpenStack != nil {
		if err := d.attach(o); err != nil {
			return err
		}
	}
	if o.NewGuests != nil {
		d.guests, err = o.NewGuests(Environment{
			Clock: w.Clock(), Network: networks{w, d.AWS(), d.plane}, Pool: w.Unused(), CloudURL: d.url, Extensions: images.Extensions,
			AWS: AWSEnvironment{d.awsEnvironment(d.nodes), d.AWS().ClusterLocation, d.aws.InstanceCredentials}, Log: o.Log,
		})
		if err != nil {
			return fmt.Errorf("devcloud: guests: %w", err)
		}
		w.SetBooter(d.guests.Booter)
		d.AWS().SetBooter(d.guests.Booter)
	}
	if d.plane != nil {
		d.plane.Start(d.guests.Booter)
	}
	return d.load()
}

// imageURL returns the address from which an image is fetched: devcloud sends no request to
// other hosts.
func imageURL(hosts map[string]string, address string) (string, error) {
	u, err := url.Parse(address)
	if err != nil {
		return "", err
	}
	if base, ok := hosts[u.Hostname()]; ok {
		return strings.TrimSuffix(base, "/") + u.EscapedPath(), nil
	}
	if a, err := netip.ParseAddr(u.Hostname()); u.Hostname() == "localhost" || err == nil && a.IsLoopback() {
		return address, nil
	}
	return "", fmt.Errorf("could not resolve host %s", u.Hostname())
}

func (d *Devcloud) handler() http.Handler {
	mux := http.NewServeMux()
	mux.Handle("/v1/", d.injector.Wrap(cloudscale.New(d.cloudscale, d.log)))
	d.aws.Register(mux, d.injector)
	d.injector.Register(mux)
	d.control(mux)
	d.controlAWS(mux)
	if d.plane != nil {
		d.serveOpenStack(mux)
	}
	return mux
}

func (d *Devcloud) serve(l net.Listener, h http.Handler) {
	// The panic of a handler shows nowhere but in ErrorLog.
	s := &http.Server{Handler: h, ReadHeaderTimeout: time.Minute, ErrorLog: slog.NewLogLogger(d.log.Handler(), slog.LevelWarn)}
	d.servers = append(d.servers, s)
	go func() {
		if err := s.Serve(l); !errors.Is(err, http.ErrServerClosed) {
			d.log.Error("serve", "error", err)
		}
	}()
}

// URL returns the base URL of the cloud's API, ending in a slash, as
// CLOUDSCALE_API_URL takes it.
func (d *Devcloud) URL() string { return d.url }

// FactoryURL returns the base URL of the Image Factory.
func (d *Devcloud) FactoryURL() string { return d.factory }

// Cloudscale gives tests access to the state.
func (d *Devcloud) Cloudscale() *project.Project { return d.cloudscale }

// AWS gives tests access to the state of the account at AWS.
func (d *Devcloud) AWS() *account.Account { return d.aws.Account() }

// Faults gives tests access to the faults and the request log.
func (d *Devcloud) Faults() *faults.Injector { return d.injector }

// Close stops the API, the load balancers and the guests.
func (d *Devcloud) Close() error {
	d.injector.Clear()
	var errs []error
	for _, s := range d.servers {
		errs = append(errs, s.Close())
	}
	d.dismantle()
	if d.guests.Close != nil {
		errs = append(errs, d.guests.Close())
	}
	return errors.Join(errs...)
}

// dismantle closes the parts that have been started.
func (d *Devcloud) dismantle() {
	if d.plane != nil {
		d.plane.Close()
		if err := d.imports.Close(); err != nil {
			d.log.Warn("OpenStack: close the way to the Image Factory", "error", err)
		}
	}
	if d.aws != nil {
		d.aws.Close()
	}
	if d.cloudscale != nil {
		d.cloudscale.Close()
	}
}
