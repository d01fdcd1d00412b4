package cloudscale

import (
	"cmp"
	"context"
	"log/slog"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"sync"
	"time"

	sdk "github.com/cloudscale-ch/cloudscale-go-sdk/v8"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/cloud"
	"github.com/ichor-project/ichor/internal/cloud/httpcall"
	"github.com/ichor-project/ichor/internal/cloud/inventory"
	"github.com/ichor-project/ichor/internal/model/catalog"
	"github.com/ichor-project/ichor/internal/secrets"
)

// facts are what the catalog has about cloudscale.ch.
var facts = catalog.Cloudscale()

// DefaultBaseURL is the API's address.
const DefaultBaseURL = "https://api.cloudscale.ch/"

// defaultRate is in calls a second. With calls that take one or two seconds it needs about twenty
// connections.
const defaultRate = 10

// DefaultWaits are for the real cloud. Settle and CreateTimeout are from the vendor's Cluster API
// provider; AbsenceWindow is twice Settle.
func DefaultWaits() cloud.Waits {
	return cloud.Waits{
		Settle: 30 * time.Second, AbsenceWindow: time.Minute,
		CreateTimeout: 2 * time.Minute, PostWindow: 20 * time.Second, Poll: 2 * time.Second,
	}
}

// Options configure a Provider. Only Token is required.
type Options struct {
	Token secrets.Value
	// BaseURL of the API without version; DefaultBaseURL when empty.
	BaseURL string
	// HTTPClient provides the Transport; its timeout is not used.
	HTTPClient *http.Client
	// Rate is the maximum number of calls a second, in bursts of twice as many; zero means 10. The
	// vendor documents no limit.
	Rate float64
	// FirstDocument says that machines get only the first YAML document of their config as user
	// data, in case the API accepts no more.
	FirstDocument bool
	// Waits that are zero are those of DefaultWaits.
	Waits   cloud.Waits
	Logger  *slog.Logger
	Observe httpcall.Observe
}

// Provider is one account. It is safe for concurrent use. Open an account once, so that all callers
// share its rate limit. Its parts have most of its methods.
type Provider struct {
	*inventory.Inventory[struct{}]
	*httpcall.Clock
	*account
	*accountCheck
	*endpoint
	*images
	*machines
}

// account is what all parts of a Provider share.
type account struct {
	sdk   *sdk.Client
	calls *httpcall.Caller
	log   *slog.Logger
	// noOlder has, for each list by an older key of tags, the time since when it is empty, or true once that is proven.
	noOlder sync.Map
	// hasOlder has each cluster.Tag that a list has found with the older key since the last retag.
	hasOlder sync.Map

	firstDocument bool
	pacer         groupPacer
}

var (
	_ cloud.Provider       = (*Provider)(nil)
	_ cloud.Infrastructure = (*Provider)(nil)
	_ cloud.Comparer       = (*Provider)(nil)
	_ cloud.Cleaner        = (*Provider)(nil)
	_ cloud.Images         = (*Provider)(nil)
)

// New returns a Provider. It makes no call. The error is Invalid, or Unauthorized without a token.
func New(o Options) (*Provider, error) {
	const op = "open cloudscale.ch account"
	if o.Token.RevealString() == "" {
		return nil, fault.New(fault.Unauthorized, op, "the API token is empty")
	}
	if strings.ContainsFunc(o.Token.RevealString(), func(r rune) bool { return r <= ' ' || r > '~' }) {
		return nil, fault.New(fault.Unauthorized, op, "the API token contains characters that tokens cannot have")
	}
	base, err := url.Parse(cmp.Or(o.BaseURL, DefaultBaseURL))
	if err != nil || base.Host == "" || base.Scheme != "http" && base.Scheme != "https" {
		return nil, fault.New(fault.Invalid, op, "the API's URL must have the form https://host/")
	}
	// Other tools expect the version in the URL, so a user's variable may have it.
	base.Path = strings.TrimSuffix(strings.TrimRight(base.Path, "/"), "/v1") + "/"
	if o.Logger == nil {
		o.Logger = slog.New(slog.DiscardHandler)
	}
	if o.Rate <= 0 {
		o.Rate = defaultRate
	}
	clock := httpcall.NewClock("cloudscale.ch", o.Logger)
	a := &account{
		sdk: newSDK(base, o.Token, httpcall.BaseTransport(o.HTTPClient), o.Observe, clock),
		calls: &httpcall.Caller{
			Limiter: httpcall.NewRateLimiter(o.Rate), Waits: o.Waits.Or(DefaultWaits()),
			ReadTimeout: readTimeout, ChangeTimeout: changeTimeout, Classify: classify,
		},
		log: o.Logger, firstDocument: o.FirstDocument,
	}
	e := &endpoint{account: a}
	resources := &inventory.Inventory[struct{}]{
		Cloud: "cloudscale.ch", Kinds: kindsOf(e), Tags: resourceTags, SendBy: a.calls.SendBy, PlausibleID: plausibleID,
		Fits: func(want, has string) bool { return want == has }, Log: a.log,
	}
	return &Provider{
		Inventory: resources, Clock: clock, account: a, accountCheck: &accountCheck{a}, endpoint: e, images: &images{a},
		machines: newMachines(a, e),
	}, nil
}

// Open is the cloud.Open of cloudscale.ch.
func Open(_ context.Context, a cloud.Access) (cloud.Provider, error) {
	return New(Options{
		Token: a.Credentials, BaseURL: a.Settings[catalog.CloudscaleURL],
		FirstDocument: a.Settings[catalog.CloudscaleUserData] == catalog.CloudscaleFirstDocument,
		Rate:          a.Rate, Waits: a.Waits, Logger: a.Logger, Observe: a.Observe,
	})
}

// Capabilities implements cloud.Provider.
func (a *account) Capabilities() cloud.Capabilities {
	return a.calls.Waits.In(cloud.Capabilities{
		Idempotency: cloud.TagScan,
		UserDataMax: facts.UserDataMax, UserDataGzip: facts.UserDataGzip,
		UserDataFirst: a.firstDocument,
		SpreadLimit:   facts.SpreadLimit, ProviderIDPrefix: facts.Specifics.ProviderIDPrefix(),
		Firewall: false, TalosPlatform: facts.Specifics.Platform, ImageFormat: "qcow2",
	})
}

// Flavors implements cloud.Provider. All flavors are amd64.
func (p *Provider) Flavors(ctx context.Context) ([]cloud.Flavor, error) {
	var have []sdk.Flavor
	err := p.calls.Call(ctx, httpcall.Request{Op: "list flavors"}, func(ctx context.Context) (err error) {
		have, err = p.sdk.Flavors.List(ctx)
		return err
	})
	if err != nil {
		return nil, err
	}
	out := make([]cloud.Flavor, 0, len(have))
	for _, f := range have {
		// memory_gb counts GiB: guests see about that much.
		v := cloud.Flavor{Name: f.Slug, VCPUs: f.VCPUCount, MemoryMiB: f.MemoryGB << 10, Arch: "amd64"}
		if f.GPU != nil {
			v.GPUs, v.GPUName = f.GPU.Count, f.GPU.Name
		}
		for _, z := range f.Zones {
			v.Zones = append(v.Zones, z.Slug)
		}
		slices.Sort(v.Zones)
		out = append(out, v)
	}
	slices.SortFunc(out, func(a, b cloud.Flavor) int { return strings.Compare(a.Name, b.Name) })
	return out, nil
}
