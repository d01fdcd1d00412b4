// Package nimbus is an example of a cloud provider, to copy from. docs/development/add-a-cloud.md
// explains it. Nimbus does not exist: the tests of this folder simulate its API.
//
// The API refuses a second resource with the same name, which makes it safe to repeat a create. The
// providers of real clouds show two other ways: client tokens (internal/cloud/aws) and a search by
// tags (internal/cloud/cloudscale).
package nimbus

import (
	"cmp"
	"context"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"time"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/cloud"
	"github.com/ichor-project/ichor/internal/cloud/httpcall"
	"github.com/ichor-project/ichor/internal/secrets"
)

// facts are what the catalog has about the cloud.
var facts = Catalog()

const defaultRate = 10 // requests a second

// DefaultWaits are for the real cloud, where a request takes effect within half a minute or never,
// and lists show a resource as soon as its create is answered.
func DefaultWaits() cloud.Waits {
	return cloud.Waits{
		Settle: 30 * time.Second, AbsenceWindow: time.Minute,
		CreateTimeout: time.Minute, PostWindow: 20 * time.Second, Poll: 2 * time.Second,
	}
}

// Options configure a Provider. Token and BaseURL are required.
type Options struct {
	Token   secrets.Value
	BaseURL string // without version: https://api.nimbus.example
	// HTTPClient provides the Transport.
	HTTPClient *http.Client
	Rate       float64 // requests a second; zero means 10
	Waits      cloud.Waits
	Observe    httpcall.Observe
}

// Provider is one account. It is safe for concurrent use. Open an account once, so that all callers
// share its rate limit.
type Provider struct {
	base  string
	token secrets.Value
	http  *http.Client
	calls *httpcall.Caller
}

var (
	_ cloud.Provider       = (*Provider)(nil)
	_ cloud.Infrastructure = (*Provider)(nil)
	_ cloud.Images         = (*Provider)(nil)
)

// New returns a Provider. It makes no request. The error is Unauthorized without a token, and
// Invalid without a URL.
func New(o Options) (*Provider, error) {
	const op = "open Nimbus account"
	token := o.Token.RevealString()
	if token == "" || strings.ContainsFunc(token, func(r rune) bool { return r <= ' ' || r > '~' }) {
		return nil, fault.New(fault.Unauthorized, op, "the API token is empty or contains characters that tokens cannot have")
	}
	base, err := url.Parse(o.BaseURL)
	if err != nil || base.Host == "" {
		return nil, fault.New(fault.Invalid, op, "the API's URL must have the form https://host")
	}
	return &Provider{
		base: strings.TrimSuffix(o.BaseURL, "/"), token: o.Token,
		http: httpcall.Client(&httpcall.Transport{Base: httpcall.BaseTransport(o.HTTPClient), Observe: o.Observe, Route: route}),
		calls: &httpcall.Caller{
			Limiter: httpcall.NewRateLimiter(cmp.Or(o.Rate, defaultRate)), Waits: o.Waits.Or(DefaultWaits()),
			ReadTimeout: 10 * time.Second, ChangeTimeout: 30 * time.Second, Classify: classify,
		},
	}, nil
}

// Open is the cloud.Open of Nimbus.
func Open(_ context.Context, a cloud.Access) (cloud.Provider, error) {
	return New(Options{Token: a.Credentials, BaseURL: a.Settings[URLSetting], Rate: a.Rate, Waits: a.Waits, Observe: a.Observe})
}

// Capabilities implements cloud.Provider.
func (p *Provider) Capabilities() cloud.Capabilities {
	return p.calls.Waits.In(cloud.Capabilities{
		Idempotency: cloud.UniqueName,
		UserDataMax: facts.UserDataMax, UserDataGzip: facts.UserDataGzip,
		SpreadLimit: facts.SpreadLimit, ProviderIDPrefix: facts.Specifics.ProviderIDPrefix(),
		Firewall: false, TalosPlatform: facts.Specifics.Platform, ImageFormat: "raw.xz",
	})
}

// Flavors implements cloud.Provider.
func (p *Provider) Flavors(ctx context.Context) ([]cloud.Flavor, error) {
	var sizes []struct {
		Name   string   `json:"name"`
		CPUs   int      `json:"cpus"`
		Memory int      `json:"memoryMiB"`
		Arch   string   `json:"arch"`
		Zones  []string `json:"zones"`
	}
	if err := p.do(ctx, httpcall.Request{Op: "list sizes"}, http.MethodGet, "/v1/sizes", nil, &sizes); err != nil {
		return nil, err
	}
	out := []cloud.Flavor{}
	for _, s := range sizes {
		out = append(out, cloud.Flavor{Name: s.Name, VCPUs: s.CPUs, MemoryMiB: s.Memory, Arch: s.Arch, Zones: s.Zones})
	}
	slices.SortFunc(out, func(a, b cloud.Flavor) int { return strings.Compare(a.Name, b.Name) })
	return out, nil
}
