package aws

import (
	"context"
	"encoding/json"
	"errors"
	"log/slog"
	"net"
	"net/http"
	"strings"
	"sync/atomic"
	"time"

	sdk "github.com/aws/aws-sdk-go-v2/aws"
	awsmiddleware "github.com/aws/aws-sdk-go-v2/aws/middleware"
	"github.com/aws/aws-sdk-go-v2/credentials"
	"github.com/aws/aws-sdk-go-v2/service/ebs"
	"github.com/aws/aws-sdk-go-v2/service/ec2"
	"github.com/aws/aws-sdk-go-v2/service/ec2/types"
	elb "github.com/aws/aws-sdk-go-v2/service/elasticloadbalancingv2"
	"github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/aws/aws-sdk-go-v2/service/servicequotas"
	"github.com/aws/aws-sdk-go-v2/service/sts"
	smithyhttp "github.com/aws/smithy-go/transport/http"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/cloud"
	"github.com/ichor-project/ichor/internal/cloud/aws/prices"
	"github.com/ichor-project/ichor/internal/cloud/aws/query"
	"github.com/ichor-project/ichor/internal/cloud/httpcall"
	"github.com/ichor-project/ichor/internal/cloud/inventory"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/secrets"
)

// Timeouts of calls. The API documents none; a full page of instances takes a few seconds, and
// deletions are answered before they are done.
const (
	readTimeout   = 20 * time.Second
	changeTimeout = 30 * time.Second
)

// services are the prefixes of actions by the SDK's service ids.
var services = map[string]string{
	"EC2": "ec2", "Elastic Load Balancing v2": "elasticloadbalancing", "EBS": "ebs", "STS": "sts",
	"Service Quotas": "servicequotas", "S3": "s3",
}

// action returns the action of a request as policies name it: "ec2:RunInstances".
func action(r *http.Request) string {
	if a, ok := query.Action(r); ok {
		return a
	}
	service := awsmiddleware.GetServiceID(r.Context())
	if s, ok := services[service]; ok {
		service = s
	}
	return service + ":" + awsmiddleware.GetOperationName(r.Context())
}

// account is what all parts of a Provider share: the clients of the services, the rate limit, and
// the knowledge of which resources exist.
type account struct {
	region      string
	credentials sdk.CredentialsProvider
	profiles    map[string]string // instance profiles by the parameter of machines
	http        *http.Client
	ec2         *ec2.Client
	elb         *elb.Client
	ebs         *ebs.Client
	iam         *query.Client
	pricing     *query.Client
	sts         *sts.Client
	quotas      *servicequotas.Client
	s3          *s3.Client
	calls       *httpcall.Caller
	iamCalls    *httpcall.Caller // for IAM and S3, which do not count against the rates of EC2
	existence   *inventory.ExistenceTracker
	log         *slog.Logger
	// hadCredentials is set once their source has returned some.
	hadCredentials atomic.Bool
}

// newAccount returns an account whose requests go through client.
func newAccount(cfg sdk.Config, o Options, client *http.Client) *account {
	// endpoint returns the configured URL of a service, or else the SDK's own.
	endpoint := func(service string, own *string) *string {
		if e, ok := o.Endpoints[service]; ok {
			return sdk.String(e)
		}
		return own
	}
	a := &account{
		region: o.Region, credentials: cfg.Credentials, http: client, log: o.Logger,
		profiles: map[string]string{paramProfile: o.InstanceProfile, paramControlPlaneProfile: o.ControlPlaneInstanceProfile},
		// The transport is for these clients only: sources of credentials keep their own, with
		// the SDK's retries.
		ec2: ec2.NewFromConfig(cfg, func(c *ec2.Options) {
			c.HTTPClient, c.Retryer, c.BaseEndpoint = client, sdk.NopRetryer{}, endpoint("ec2", c.BaseEndpoint)
		}),
		elb: elb.NewFromConfig(cfg, func(c *elb.Options) {
			c.HTTPClient, c.Retryer, c.BaseEndpoint = client, sdk.NopRetryer{}, endpoint("elasticloadbalancing", c.BaseEndpoint)
		}),
		ebs: ebs.NewFromConfig(cfg, func(c *ebs.Options) {
			c.HTTPClient, c.Retryer, c.BaseEndpoint = client, sdk.NopRetryer{}, endpoint("ebs", c.BaseEndpoint)
		}),
		iam:     query.IAM(cfg, endpoint("iam", query.ConfiguredEndpoint(cfg, "IAM")), client),
		pricing: prices.NewClient(cfg, endpoint("pricing", query.ConfiguredEndpoint(cfg, "Pricing")), client),
		sts: sts.NewFromConfig(cfg, func(c *sts.Options) {
			c.HTTPClient, c.Retryer, c.BaseEndpoint = client, sdk.NopRetryer{}, endpoint("sts", c.BaseEndpoint)
		}),
		s3: s3.NewFromConfig(cfg, func(c *s3.Options) {
			c.HTTPClient, c.Retryer, c.BaseEndpoint = client, sdk.NopRetryer{}, endpoint("s3", c.BaseEndpoint)
			c.UsePathStyle, c.DisableLogOutputChecksumValidationSkipped = c.BaseEndpoint != nil, true
		}),
		quotas: servicequotas.NewFromConfig(cfg, func(c *servicequotas.Options) {
			c.HTTPClient, c.Retryer, c.BaseEndpoint = client, sdk.NopRetryer{}, endpoint("servicequotas", c.BaseEndpoint)
		}),
	}
	a.calls = a.limitedTo(o.Rate, o.Waits.Or(DefaultWaits()))
	a.iamCalls = a.limitedTo(o.Rate, a.calls.Waits)
	a.existence = inventory.NewExistenceTracker(a.calls.Waits.AbsenceWindow, time.Now)
	return a
}

func (a *account) limitedTo(perSecond float64, waits cloud.Waits) *httpcall.Caller {
	return &httpcall.Caller{
		Limiter: httpcall.NewRateLimiter(perSecond), Waits: waits,
		ReadTimeout: readTimeout, ChangeTimeout: changeTimeout, Classify: classify, Ready: a.checkCredentials,
	}
}

// staticCredentials parses the credentials of a secret. Its errors contain no part of them.
func staticCredentials(v secrets.Value) (sdk.CredentialsProvider, error) {
	const op = "open AWS account"
	var c struct {
		ID      string `json:"accessKeyId"`
		Secret  string `json:"secretAccessKey"`
		Session string `json:"sessionToken"`
	}
	switch err := json.Unmarshal(v.Reveal(), &c); {
	case err != nil:
		return nil, fault.New(fault.Unauthorized, op, "the credentials are not a JSON object with accessKeyId and secretAccessKey")
	case c.ID == "" || c.Secret == "":
		return nil, fault.New(fault.Unauthorized, op, "the credentials have no accessKeyId or no secretAccessKey")
	case strings.ContainsFunc(c.ID+c.Secret+c.Session, func(r rune) bool { return r <= ' ' || r > '~' }):
		return nil, fault.New(fault.Unauthorized, op, "the credentials contain characters that keys cannot have")
	}
	return credentials.NewStaticCredentialsProvider(c.ID, c.Secret, c.Session), nil
}

// checkCredentials reports whether there are credentials to sign a request with. The SDK caches
// them. Without this check, missing credentials would look like a network failure.
func (a *account) checkCredentials(ctx context.Context, op string) error {
	_, err := a.credentials.Retrieve(ctx)
	if err == nil {
		a.hadCredentials.Store(true)
		return nil
	}
	var answer *smithyhttp.ResponseError
	var dial net.Error
	switch {
	case errors.As(err, &answer) && answer.HTTPStatusCode() < 500 && answer.HTTPStatusCode() != 429:
	case errors.As(err, &answer), errors.As(err, &dial), ctx.Err() != nil:
		f := &fault.Error{Kind: fault.Unavailable, Op: op, Message: "not sent: the source of the credentials does not answer"}
		if !a.hadCredentials.Load() {
			f.Reason = fault.NoCredentials
			f.Message += "; if the worker has no AWS_ACCESS_KEY_ID and no profile, that source is the metadata service, which exists only on EC2"
		}
		return f
	}
	return &fault.Error{Kind: fault.Unauthorized, Op: op, Message: "not sent: the SDK found no valid credentials in any of its sources"}
}

// Capabilities implements cloud.Provider.
func (a *account) Capabilities() cloud.Capabilities {
	return a.calls.Waits.In(cloud.Capabilities{
		Idempotency: cloud.NativeToken, Resources: cloud.TagScan,
		UserDataMax: facts.UserDataMax, UserDataGzip: facts.UserDataGzip,
		SpreadLimit: facts.SpreadLimit, SpreadAtOnce: true, ProviderIDPrefix: facts.Specifics.ProviderIDPrefix(),
		// The vendor's controller finds a node by the host name that the VPC gave to the instance.
		NodesByProviderID: true,
		Spot:              facts.Spot,
		Firewall:          true, TalosPlatform: facts.Specifics.Platform, ImageFormat: "raw.gz",
	})
}

// Account returns the number of the account to which the credentials belong.
func (a *account) Account(ctx context.Context) (string, error) {
	in, err := a.caller(ctx)
	return in.account, err
}

// zoneIDLabel is where the cloud controller writes the id of a node's zone (cloud-provider-aws, LabelZoneID).
const zoneIDLabel = "topology.k8s.aws/zone-id"

// AccountLabels implements cloud.AccountLabels. Each account has its own names for the ids of zones. Any subnet of the zone
// tells the id, and reading subnets is a right that the policies of all releases have.
func (a *account) AccountLabels(ctx context.Context, zone string) ([]cluster.Tag, error) {
	in := &ec2.DescribeSubnetsInput{Filters: []types.Filter{filter("availability-zone", zone)}}
	found, err := pages(ctx, a.calls, "read the id of zone "+zone, a.ec2.DescribeSubnets, in, &in.NextToken,
		func(out *ec2.DescribeSubnetsOutput) ([]types.Subnet, *string) { return out.Subnets, out.NextToken })
	if err != nil && !fault.Is(err, fault.Unauthorized) {
		return nil, err
	}
	if len(found) == 0 {
		return nil, nil
	}
	return []cluster.Tag{{Key: zoneIDLabel, Value: sdk.ToString(found[0].AvailabilityZoneId)}}, nil
}
