package openstack

import (
	"cmp"
	"context"
	"errors"
	"net/http"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/gophercloud/gophercloud/v2"
	sdk "github.com/gophercloud/gophercloud/v2/openstack"
	"github.com/gophercloud/gophercloud/v2/openstack/identity/v3/tokens"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/base/remedy"
	"github.com/ichor-project/ichor/internal/cloud/httpcall"
	"github.com/ichor-project/ichor/internal/cloud/openstack/credentials"
)

const (
	// tokenLife is how long a token is used. Keystone's last an hour by default; one that ends earlier is refused, and replaced then.
	tokenLife = 30 * time.Minute
	// refusalLife is how long a refused login is not repeated: Keystone may lock a user out after a few.
	refusalLife = 30 * time.Second
)

// session is a token, with the endpoints of its catalog.
type session struct {
	provider *gophercloud.ProviderClient
	where    gophercloud.EndpointOpts
	project  string
	// regions are those with Nova, sorted.
	regions []string
	began   time.Time
}

// login keeps a session. The credentials are read for each, so that a file may change.
type login struct {
	find      func() (credentials.Credentials, error)
	transport httpcall.Transport
	calls     *httpcall.Caller

	mu      sync.Mutex
	latest  *attempt
	ownBase *http.Transport // with the certificates of the credentials
}

// attempt is one login, which all callers share. Its other fields are set when done is closed.
type attempt struct {
	done    chan struct{}
	session *session
	err     error
	until   time.Time
}

// session returns the current one, or logs in.
func (l *login) session(ctx context.Context) (*session, error) {
	l.mu.Lock()
	a := l.latest
	if a == nil || a.ended() && !time.Now().Before(a.until) {
		a = &attempt{done: make(chan struct{})}
		l.latest = a
		go l.run(context.WithoutCancel(ctx), a) // it has its own timeout
	}
	l.mu.Unlock()
	select {
	case <-a.done:
		if f, ok := errors.AsType[*fault.Error](a.err); ok {
			return nil, new(*f) // callers may refine it
		}
		return a.session, a.err
	case <-ctx.Done():
		return nil, &fault.Error{Kind: fault.Unavailable, Op: opLogin, Message: "no answer in time", Err: ctx.Err()}
	}
}

func (a *attempt) ended() bool {
	select {
	case <-a.done:
		return true
	default:
		return false
	}
}

// drop ends a session whose token was refused.
func (l *login) drop(s *session) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if a := l.latest; a != nil && a.ended() && a.session == s {
		l.latest = nil
	}
}

func (l *login) run(ctx context.Context, a *attempt) {
	defer close(a.done)
	switch a.session, a.err = l.logIn(ctx); {
	case a.err == nil:
		a.until = time.Now().Add(tokenLife)
	case fault.Is(a.err, fault.Unauthorized) && fault.HTTPStatusOf(a.err) != 0:
		a.until = time.Now().Add(min(refusalLife, l.calls.Waits.Settle))
	}
}

const opLogin = "log in to OpenStack"

func (l *login) logIn(ctx context.Context) (*session, error) {
	found, err := l.find()
	if err != nil {
		return nil, err
	}
	provider, err := sdk.NewClient(found.Auth.IdentityEndpoint)
	if err != nil {
		return nil, fault.New(fault.Invalid, opLogin, "auth_url is not a URL")
	}
	transport := l.transport
	if base, ok := transport.Base.(*http.Transport); ok && found.TLS != nil {
		if l.ownBase != nil {
			l.ownBase.CloseIdleConnections()
		}
		l.ownBase = base.Clone()
		l.ownBase.TLSClientConfig, transport.Base = found.TLS, l.ownBase
	}
	provider.HTTPClient = *httpcall.Client(&transport)
	provider.UserAgent.Prepend("ichor")
	err = l.calls.Call(ctx, httpcall.Request{Op: opLogin}, func(ctx context.Context) error {
		return sdk.AuthenticateV3(ctx, provider, &found.Auth, gophercloud.EndpointOpts{})
	})
	if err != nil {
		return nil, err
	}
	return sessionOf(provider, found.Endpoint)
}

// try logs in with other options, over the connections of a session.
func (l *login) try(ctx context.Context, s *session, auth gophercloud.AuthOptions) error {
	keystone := &gophercloud.ServiceClient{
		ProviderClient: &gophercloud.ProviderClient{HTTPClient: s.provider.HTTPClient, UserAgent: s.provider.UserAgent}, Endpoint: s.provider.IdentityEndpoint,
	}
	return l.calls.Call(ctx, httpcall.Request{Op: opLogin}, func(ctx context.Context) error { return tokens.Create(ctx, keystone, &auth).Err })
}

// sessionOf reads the project and the regions from the answer to a login.
func sessionOf(provider *gophercloud.ProviderClient, where gophercloud.EndpointOpts) (*session, error) {
	s := &session{provider: provider, where: where, began: time.Now()}
	s.where.Availability = cmp.Or(where.Availability, gophercloud.AvailabilityPublic)
	result, ok := provider.GetAuthResult().(interface {
		ExtractProject() (*tokens.Project, error)
		ExtractServiceCatalog() (*tokens.ServiceCatalog, error)
	})
	if !ok {
		return nil, fault.New(fault.Internal, opLogin, "the answer is no token of version 3")
	}
	project, err := result.ExtractProject()
	if err != nil || project == nil || !plausibleID(project.ID) {
		return nil, fault.New(fault.Unauthorized, opLogin, "the credentials are for no project; %s", remedy.NameProject())
	}
	services, err := result.ExtractServiceCatalog()
	if err != nil {
		return nil, fault.New(fault.Unavailable, opLogin, "the catalog of services could not be read")
	}
	for _, entry := range services.Entries {
		for _, e := range entry.Endpoints {
			if entry.Type == nova.kind && e.Interface == string(s.where.Availability) {
				s.regions = append(s.regions, cmp.Or(e.RegionID, e.Region))
			}
		}
	}
	s.project, s.regions = project.ID, slices.Compact(slices.Sorted(slices.Values(s.regions)))
	if s.where.Region == "" && len(s.regions) == 1 {
		s.where.Region = s.regions[0]
	}
	return s, nil
}

// inRegion returns an error unless the session is for one region that the cloud has.
func (s *session) inRegion() error {
	switch choose := remedy.WriteOneOf(s.regions...); {
	case len(s.regions) == 0:
		return fault.New(fault.Unauthorized, opLogin, "the catalog of the project has no compute service with the interface %q", s.where.Availability)
	case s.where.Region == "":
		return fault.New(fault.Invalid, opLogin, "spec.cloud.region: is required, since the project has several regions; %s", choose)
	case !slices.Contains(s.regions, s.where.Region):
		return fault.New(fault.Invalid, opLogin, "spec.cloud.region: the project has no region %q; %s", s.where.Region, choose)
	}
	return nil
}

// clientOf returns the client of a service, or nil if the region has none. It makes no request for versions.
func (s *session) clientOf(of service) *gophercloud.ServiceClient {
	if of.kind == keystone.kind {
		return &gophercloud.ServiceClient{ProviderClient: s.provider, Endpoint: s.provider.IdentityEndpoint, Type: of.kind}
	}
	where := s.where
	where.Version = 0
	where.ApplyDefaults(of.kind)
	for _, kind := range append(slices.Clone(of.preferred), of.kind) {
		where.Type, where.Aliases = kind, nil
		if root, err := s.provider.EndpointLocator(where); err == nil {
			for _, v := range of.versions {
				root = strings.TrimSuffix(root, v)
			}
			if len(of.versions) > 0 {
				root += of.versions[0]
			}
			return &gophercloud.ServiceClient{ProviderClient: s.provider, Endpoint: root, Type: of.kind, Microversion: of.microversion}
		}
	}
	return nil
}

// Account implements cloud.Identified. Nova answers 404 for the servers of other projects and regions, as for those that are deleted.
func (c *client) Account(ctx context.Context) (string, error) {
	s, err := c.login.session(ctx)
	if err != nil {
		return "", err
	}
	return s.project + "." + s.where.Region, s.inRegion()
}
