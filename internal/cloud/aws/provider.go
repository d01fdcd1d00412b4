package aws

import (
	"context"
	"log/slog"
	"net/http"
	"net/url"
	"time"

	sdk "github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/config"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/cloud"
	"github.com/ichor-project/ichor/internal/cloud/aws/prices"
	"github.com/ichor-project/ichor/internal/cloud/httpcall"
	"github.com/ichor-project/ichor/internal/cloud/inventory"
	"github.com/ichor-project/ichor/internal/model/catalog"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/secrets"
)

// facts are what the catalog has about AWS.
var facts = catalog.AWS()

// defaultRate is in calls a second. The cloud refills the bucket of unfiltered reads by ten and
// that of creates by five a second (EC2 API, request throttling).
const defaultRate = 10

// blockRate is in blocks a second: a tenth of what an account may write (EBS direct APIs,
// quotas), and more than a download delivers.
const blockRate = 100

// uploadIdleTimeout stops the import of an image that no caller asks for any more. It is longer
// than the longest pause between two requests of a caller.
const uploadIdleTimeout = 2 * time.Minute

// DefaultWaits are for the real cloud. AbsenceWindow is the time for which the vendor recommends
// to retry before a new resource counts as missing (EC2 API, eventual consistency).
func DefaultWaits() cloud.Waits {
	return cloud.Waits{
		Settle: 30 * time.Second, AbsenceWindow: 5 * time.Minute,
		CreateTimeout: time.Minute, PostWindow: 20 * time.Second, Poll: 5 * time.Second,
	}
}

// Options configure a Provider. Only Region is required.
type Options struct {
	// Region, for example eu-central-1.
	Region string
	// Credentials are a JSON object with accessKeyId, secretAccessKey and, for temporary ones,
	// sessionToken. If they are empty, the SDK looks for credentials: in the environment, in
	// shared files, for a web identity, in the container and in the instance.
	Credentials secrets.Value
	// Profile is the profile of the shared files that the SDK uses.
	Profile string
	// Endpoints replaces the URLs of services ("ec2", "elasticloadbalancing", "ebs", "iam", "sts", "s3",
	// "servicequotas", "pricing"), for example by those of interface endpoints. Other services have the
	// SDK's own, or those of AWS_ENDPOINT_URL_EC2 and the like.
	Endpoints map[string]string
	// InstanceProfile is the name or ARN of the instance profile of machines, and
	// ControlPlaneInstanceProfile that of control planes if it differs. Empty means none.
	InstanceProfile             string
	ControlPlaneInstanceProfile string
	// FactoryURL is the Image Factory. Images are fetched from there only; empty allows any URL.
	FactoryURL string
	// HTTPClient provides the Transport; its timeout is not used.
	HTTPClient *http.Client
	// Rate is the maximum number of calls a second, in bursts of twice as many; zero means 10.
	Rate float64
	// Waits that are zero are those of DefaultWaits.
	Waits  cloud.Waits
	Logger *slog.Logger
	// Observe gets the actions as policies name them: "ec2:RunInstances".
	Observe httpcall.Observe
}

// Provider is one account in one region. It is safe for concurrent use. Open an account once, so
// that all callers share its rate limit and its knowledge of which resources exist. Its parts have
// most of its methods.
type Provider struct {
	*inventory.Inventory[settings]
	*httpcall.Clock
	*prices.List
	*account
	*accountCheck
	*endpoint
	*flavorCache
	*images
	*issuers
	*machines
	*machineRoles
	*ownRoles
	*spotNotices
}

var (
	_ cloud.Provider       = (*Provider)(nil)
	_ cloud.Infrastructure = (*Provider)(nil)
	_ cloud.Comparer       = (*Provider)(nil)
	_ cloud.DiskSizer      = (*Provider)(nil)
	_ cloud.Cleaner        = (*Provider)(nil)
	_ cloud.NodeLabels     = (*Provider)(nil)
	_ cloud.AccountLabels  = (*Provider)(nil)
	_ cloud.Priced         = (*Provider)(nil)
	_ cloud.Restarter      = (*Provider)(nil)
	_ cloud.Starter        = (*Provider)(nil)
	_ cloud.Interrupter    = (*Provider)(nil)
)

// Open is the cloud.Open of AWS.
func Open(ctx context.Context, a cloud.Access) (cloud.Provider, error) {
	return New(ctx, Options{
		Region: a.Region, Credentials: a.Credentials, Profile: a.Profile, FactoryURL: a.FactoryURL,
		InstanceProfile: a.Settings[catalog.AWSNodeProfile], ControlPlaneInstanceProfile: a.Settings[catalog.AWSControlPlaneProfile],
		Rate: a.Rate, Waits: a.Waits, Logger: a.Logger, Observe: a.Observe,
	})
}

// New returns a Provider. It reads the SDK's configuration and makes no call. Errors are Invalid,
// or Unauthorized when the credentials have not the right form.
func New(ctx context.Context, o Options) (*Provider, error) {
	const op = "open AWS account"
	if o.Region == "" || facts.RegionOf(o.Region) != o.Region {
		return nil, fault.New(fault.Invalid, op, "%q is not a region", o.Region)
	}
	load := []func(*config.LoadOptions) error{config.WithRegion(o.Region)}
	if len(o.Credentials.Reveal()) > 0 {
		static, err := staticCredentials(o.Credentials)
		if err != nil {
			return nil, err
		}
		load = append(load, config.WithCredentialsProvider(static))
	} else if o.Profile != "" {
		load = append(load, config.WithSharedConfigProfile(o.Profile))
	}
	for service, e := range o.Endpoints {
		if u, err := url.Parse(e); err != nil || u.Host == "" || u.Scheme != "http" && u.Scheme != "https" {
			return nil, fault.New(fault.Invalid, op, "the URL of the service %s must have the form https://host/", service)
		}
	}
	cfg, err := config.LoadDefaultConfig(ctx, load...)
	if err != nil {
		// The text may quote a line of the shared credentials file.
		return nil, fault.New(fault.Unauthorized, op, "the SDK's configuration cannot be read; check the shared files and the profile %q", o.Profile)
	}
	if cfg.Credentials == nil {
		return nil, fault.New(fault.Unauthorized, op, "no source of credentials is configured")
	}
	if o.Logger == nil {
		o.Logger = slog.New(slog.DiscardHandler)
	}
	if o.Rate <= 0 {
		o.Rate = defaultRate
	}
	return newProvider(cfg, o), nil
}

// newProvider connects the parts of a Provider.
func newProvider(cfg sdk.Config, o Options) *Provider {
	rt := httpcall.BaseTransport(o.HTTPClient)
	clock := httpcall.NewClock("AWS", o.Logger)
	a := newAccount(cfg, o, httpcall.Client(&httpcall.Transport{Base: rt, Observe: o.Observe, Route: action, Clock: clock}))
	f, n := &flavorCache{account: a}, &network{a}
	e := &endpoint{account: a, network: n}
	i := &images{
		account: a, factory: httpcall.Factory{URL: o.FactoryURL, Transport: rt},
		blocks: a.limitedTo(blockRate, a.calls.Waits), uploads: newUploads(uploadIdleTimeout),
	}
	m := newMachines(a, i)
	return &Provider{
		Inventory: &inventory.Inventory[settings]{
			Cloud: "AWS", In: " in the region " + o.Region, Kinds: kindsOf(e, m, n), Tags: resourceTags, SendBy: a.calls.SendBy,
			PlausibleID: plausibleID, Fits: inventory.Covers, Existence: a.existence, Pause: a.calls.Waits.Poll, Log: a.log,
		},
		Clock: clock, account: a, accountCheck: &accountCheck{account: a, flavors: f, images: i, network: n},
		endpoint: e, flavorCache: f, images: i, machines: m, machineRoles: &machineRoles{a}, spotNotices: &spotNotices{account: a},
		List: &prices.List{Client: a.pricing, Calls: a.calls, Region: a.region}, ownRoles: &ownRoles{a}, issuers: &issuers{a},
	}
}

// NodeLabels implements cloud.NodeLabels.
func (p *Provider) NodeLabels(zone string) []cluster.Tag { return facts.NodeLabels(zone) }
