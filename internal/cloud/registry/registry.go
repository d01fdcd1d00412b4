// Package registry opens cloud accounts by the names that specs use. It is the only package that
// imports the providers.
package registry

import (
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/hex"
	"log/slog"
	"strings"
	"sync"
	"time"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/cloud"
	"github.com/ichor-project/ichor/internal/cloud/httpcall"
	"github.com/ichor-project/ichor/internal/model/catalog"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/secrets"
)

// Options are the same for all accounts.
type Options struct {
	// Clouds open the clouds of the catalog; nil means Clouds().
	Clouds  map[string]cloud.Open
	Secrets secrets.Resolver
	// Rate is the maximum number of requests a second to one account.
	Rate float64
	// Waits that are zero are those of the cloud's provider.
	Waits cloud.Waits
	// Settings that are missing have their defaults.
	Settings Settings
	// FactoryURL is the Image Factory, from which providers fetch images; empty allows any URL.
	FactoryURL string
	Logger     *slog.Logger
	// Identify names an account by the id that the cloud returns for its credentials, on clouds
	// that do. Credentials in the environment may belong to another account later. With it Open
	// makes a request.
	Identify bool
	// Observe returns the function that is called after each request to a cloud.
	Observe func(cloud string) httpcall.Observe
}

// Registry opens each account once, so that all callers share its rate limit. It is safe for
// concurrent use.
type Registry struct {
	o Options

	mu   sync.Mutex
	open map[[sha256.Size]byte]*opened
}

type opened struct {
	provider cloud.Provider
	// credential is a digest of the credentials with which the account was opened.
	credential, region string

	mu sync.Mutex
	// account is the name of the account, valid until the given time.
	account string
	until   time.Time
}

// New returns a Registry without open accounts.
func New(o Options) *Registry {
	if o.Clouds == nil {
		o.Clouds = Clouds()
	}
	return &Registry{o: o, open: map[[sha256.Size]byte]*opened{}}
}

// chain is the scheme of references to credentials that the provider finds in its environment. A
// profile of the shared files may follow.
const chain = "chain:"

// Open returns the account of a spec and a short name for it. The name is the cloud's id of the
// account if Options.Identify is set, and otherwise depends on the credentials only. Credentials
// are resolved at every call, so that renewed ones are used without a restart. The error is
// Unauthorized without credentials, and Invalid for an unknown cloud.
func (r *Registry) Open(ctx context.Context, spec cluster.Cloud) (cloud.Provider, string, error) {
	const op = "open cloud account"
	known, ok := catalog.Named(spec.Provider)
	open := r.o.Clouds[spec.Provider]
	if !ok || open == nil {
		return nil, "", fault.New(fault.Invalid, op, "spec.cloud.provider: %q is not a cloud that this Ichor knows", spec.Provider)
	}
	a, err := r.account(ctx, known, spec)
	if err != nil {
		return nil, "", err
	}
	// Two references to the same credentials are one account with the same images and locks. In a
	// cloud with regions each region is an account.
	id := spec.Provider + "\x00" + a.Region + a.Credentials.RevealString()
	if a.Credentials.Empty() {
		id += chain + a.Profile
	}
	key := sha256.Sum256([]byte(id))
	o, err := r.once(key, func() (*opened, error) {
		p, err := open(ctx, a)
		if err != nil {
			return nil, fault.Wrap(cmp.Or(fault.KindOf(err), fault.Internal), op, err)
		}
		return &opened{provider: p, credential: hex.EncodeToString(key[:4]), region: a.Region}, nil
	})
	if err != nil {
		return nil, "", err
	}
	return o.provider, o.name(ctx, r.o.Identify), nil
}

// renewable is a provider whose credentials are in files that people replace, perhaps by those of another account.
type renewable interface {
	// Outdated reports whether the files no longer have the credentials with which it was opened.
	Outdated() bool
}

// once returns an account, and opens it if it is not open or outdated.
func (r *Registry) once(key [sha256.Size]byte, open func() (*opened, error)) (*opened, error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if o, ok := r.open[key]; ok {
		if p, ok := o.provider.(renewable); !ok || !p.Outdated() {
			return o, nil
		}
	}
	o, err := open()
	if err == nil {
		r.open[key] = o
	}
	return o, err
}

const (
	// nameLife is how long an account's id is cached. Credentials in the environment may change.
	nameLife = 5 * time.Minute
	// nameTimeout limits the request for the id, and is how long a failure is cached.
	nameTimeout = 5 * time.Second
)

// name returns the name of an account. If the cloud does not return its id, the name is unproven,
// and resources that are missing in the account do not count as deleted.
func (o *opened) name(ctx context.Context, identify bool) string {
	who, ok := o.provider.(cloud.Identified)
	if !ok || !identify {
		return o.credential
	}
	o.mu.Lock()
	defer o.mu.Unlock()
	if time.Now().Before(o.until) {
		return o.account
	}
	ctx, cancel := context.WithTimeout(ctx, nameTimeout)
	defer cancel()
	life := nameLife
	id, err := who.Account(ctx)
	if o.account = id + "." + o.region; err != nil {
		o.account, life = cloud.UnprovenAccount(o.credential), nameTimeout
	}
	o.until = time.Now().Add(life)
	return o.account
}

// account resolves the region and the credentials of a spec.
func (r *Registry) account(ctx context.Context, known catalog.Cloud, spec cluster.Cloud) (cloud.Access, error) {
	const op = "open cloud account"
	a := cloud.Access{Settings: r.o.Settings.of(known), Rate: r.o.Rate, Waits: r.o.Waits, FactoryURL: r.o.FactoryURL, Logger: r.o.Logger}
	if r.o.Observe != nil {
		a.Observe = r.o.Observe(spec.Provider)
	}
	if known.Pool {
		return a, nil
	}
	if known.Has(catalog.FieldRegion) {
		a.Region = spec.Region
	}
	if known.Regional {
		if why := known.RefuseZone(spec.Zone); why != "" {
			return a, fault.New(fault.Invalid, op, "spec.cloud.zone: %s", why)
		}
		a.Region = known.RegionOf(spec.Zone)
	}
	if profile, ok := strings.CutPrefix(spec.Credentials, chain); ok && known.Chain {
		a.Profile = profile
		return a, nil
	}
	var err error
	a.Credentials, err = r.o.Secrets.Resolve(ctx, secrets.Ref(spec.Credentials))
	if fault.Is(err, fault.NotFound) {
		err = fault.New(fault.Unauthorized, op, "spec.cloud.credentials: %s", err)
	}
	return a, err
}
