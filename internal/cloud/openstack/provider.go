package openstack

import (
	"cmp"
	"context"
	"log/slog"
	"net/http"
	"time"

	"github.com/ichor-project/ichor/internal/cloud"
	"github.com/ichor-project/ichor/internal/cloud/httpcall"
	"github.com/ichor-project/ichor/internal/cloud/inventory"
	"github.com/ichor-project/ichor/internal/cloud/openstack/credentials"
	"github.com/ichor-project/ichor/internal/model/catalog"
	"github.com/ichor-project/ichor/internal/secrets"
)

// facts are what the catalog has about OpenStack.
var facts = catalog.OpenStack()

const (
	// defaultRate is in calls a second. OpenStack has no limit of its own; operators set one in a proxy.
	defaultRate = 10
	// Nova takes up to a minute to find that a cell does not answer, and a list has to fail before.
	readTimeout   = 30 * time.Second
	changeTimeout = 2 * time.Minute
)

// DefaultWaits are those of cloudscale.ch, which runs on OpenStack. Nova lists a server as soon as it has accepted it.
func DefaultWaits() cloud.Waits {
	return cloud.Waits{
		Settle: 30 * time.Second, AbsenceWindow: time.Minute,
		CreateTimeout: 2 * time.Minute, PostWindow: 20 * time.Second, Poll: 2 * time.Second,
	}
}

// Options configure a Provider. None is required.
type Options struct {
	// Credentials are the text of a clouds.yaml or of an openrc file. Without them, they are searched as the openstack client does.
	Credentials secrets.Value
	// Profile selects a cloud of a clouds.yaml, and Region one of its regions.
	Profile, Region string
	// HTTPClient provides the Transport; its timeout is not used.
	HTTPClient *http.Client
	// Rate is the maximum number of calls a second; zero means 10.
	Rate float64
	// Waits that are zero are those of DefaultWaits.
	Waits cloud.Waits
	// FactoryURL is the only place from which images are downloaded; empty allows any.
	FactoryURL string
	Logger     *slog.Logger
	Observe    httpcall.Observe
}

// Provider is one project in one region. It is safe for concurrent use. Its parts have most of its methods.
type Provider struct {
	*inventory.Inventory[settings]
	*httpcall.Clock
	*client
	*endpoint
	*images
	*machines

	// first are the credentials with which it was opened.
	first credentials.Credentials
}

var (
	_ cloud.Provider       = (*Provider)(nil)
	_ cloud.Infrastructure = (*Provider)(nil)
	_ cloud.Images         = (*Provider)(nil)
	_ cloud.AccountChecker = (*Provider)(nil)
	_ cloud.AccountLabels  = (*Provider)(nil)
	_ cloud.Adopter        = (*Provider)(nil)
	_ cloud.Cleaner        = (*Provider)(nil)
	_ cloud.Comparer       = (*Provider)(nil)
	_ cloud.Connector      = (*Provider)(nil)
	_ cloud.DiskSizer      = (*Provider)(nil)
	_ cloud.Identified     = (*Provider)(nil)
	_ cloud.Restarter      = (*Provider)(nil)
	_ cloud.Starter        = (*Provider)(nil)
	_ cloud.OfferLister    = (*Provider)(nil)
	_ cloud.TagSpeller     = (*Provider)(nil)
)

// New returns a Provider. It reads the credentials, and makes no call.
func New(o Options) (*Provider, error) {
	find := func() (credentials.Credentials, error) { return credentials.Find(o.Credentials, o.Profile, o.Region) }
	first, err := find()
	if err != nil {
		return nil, err
	}
	log := cmp.Or(o.Logger, slog.New(slog.DiscardHandler))
	clock, base := httpcall.NewClock(facts.Title, log), httpcall.BaseTransport(o.HTTPClient)
	c := newClient(&login{find: find, transport: httpcall.Transport{Base: base, Observe: o.Observe, Route: route, Clock: clock}},
		httpcall.NewRateLimiter(cmp.Or(max(o.Rate, 0), defaultRate)), o.Waits.Or(DefaultWaits()), log)
	e := &endpoint{client: c}
	return &Provider{
		Inventory: &inventory.Inventory[settings]{
			Cloud: facts.Title, Tags: resourceTags, SendBy: c.calls.SendBy, PlausibleID: plausibleID, Log: log,
			Fits: func(want, has string) bool { return want == has },
			Kinds: []kind{
				e.monitors(), e.pools(), e.withAddress(e.listeners()), e.balancers(), c.floatingIPs(), c.serverGroups(), c.securityGroups(),
				routing{c}.routers(), c.subnets(), c.networks(),
			},
		},
		Clock: clock, client: c, endpoint: e, machines: newMachines(c, e), first: first,
		images: &images{client: c, factory: httpcall.Factory{URL: o.FactoryURL, Transport: base}},
	}, nil
}

// Open is the cloud.Open of OpenStack.
func Open(_ context.Context, a cloud.Access) (cloud.Provider, error) {
	return New(Options{
		Credentials: a.Credentials, Profile: a.Profile, Region: a.Region,
		Rate: a.Rate, Waits: a.Waits, FactoryURL: a.FactoryURL, Logger: a.Logger, Observe: a.Observe,
	})
}

// Outdated reports whether the files of the credentials have changed. Every download of a clouds.yaml has the same name and the same
// cloud, so it may now be that of another project, while the token is still that of the first.
func (p *Provider) Outdated() bool {
	now, err := p.login.find()
	return err != nil || !now.Equal(p.first)
}

// Capabilities implements cloud.Provider. Nova checks a server group's policy again on the host, so that its servers can be created at once.
// The controller would find a node by the name of its server, which need not be unique.
func (c *client) Capabilities() cloud.Capabilities {
	return c.calls.Waits.In(cloud.Capabilities{
		Idempotency: cloud.TagScan, UserDataMax: facts.UserDataMax, SpreadLimit: facts.SpreadLimit, SpreadAtOnce: true,
		ProviderIDPrefix: facts.Specifics.ProviderIDPrefix(), NodesByProviderID: true,
		Firewall: true, TalosPlatform: facts.Specifics.Platform, ImageFormat: formatQCOW2,
	})
}
