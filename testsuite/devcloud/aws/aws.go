// Package aws simulates AWS: EC2 with load balancing, object storage and the other services
// that Ichor uses, as the vendor's SDK calls them, with signatures and policies. The state of
// the account is in package account; clock, loopback addresses, machines and faults are those
// of devcloud.
package aws

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"io"
	"log/slog"
	"net/http"
	"net/url"
	"strings"
	"time"

	"github.com/ichor-project/ichor/testsuite/devcloud/aws/access"
	"github.com/ichor-project/ichor/testsuite/devcloud/aws/account"
	"github.com/ichor-project/ichor/testsuite/devcloud/aws/ec2"
	"github.com/ichor-project/ichor/testsuite/devcloud/aws/elb"
	"github.com/ichor-project/ichor/testsuite/devcloud/aws/iam"
	"github.com/ichor-project/ichor/testsuite/devcloud/aws/query"
	"github.com/ichor-project/ichor/testsuite/devcloud/aws/roles"
	"github.com/ichor-project/ichor/testsuite/devcloud/aws/s3"
	"github.com/ichor-project/ichor/testsuite/devcloud/aws/sigv4"
	"github.com/ichor-project/ichor/testsuite/devcloud/aws/sts"
	"github.com/ichor-project/ichor/testsuite/devcloud/faults"
)

// Path is the first part of the path of every service: its endpoint is
// Path + name + "/".
const Path = "/aws/"

// Service is one of the cloud's services.
type Service struct {
	// Name is part of the endpoint; Signed is what signatures call the service.
	Name, Signed string
	// EndpointVariable is the SDK's environment variable for the endpoint.
	EndpointVariable string
	Server           *query.Server
	// UnknownKey and WrongToken are the codes for credentials that are not known.
	UnknownKey, WrongToken string
	// Rights returns what a request needs the right to; nil if it needs none.
	Rights func(action string, form url.Values) []iam.Need
}

// Cloud serves the services of one account.
type Cloud struct {
	account    *account.Account
	balancing  *elb.Service
	storage    *s3.Server
	roles      *roles.Service
	sessions   *sts.Service
	services   []Service
	authorizer authorizer
	log        *slog.Logger
}

// New returns a cloud that serves an account.
func New(a *account.Account, log *slog.Logger) *Cloud {
	b := elb.New(elb.Options{Account: a, Log: log})
	c := &Cloud{account: a, balancing: b, roles: roles.New(a), log: log}
	c.authorizer.rights = access.Rights{Account: a, Balanced: b.Tags, Roles: c.roles, Linked: c.authorizer.linked}
	c.sessions = sts.New(c.roles, &c.authorizer.principals, c.readPublic)
	c.storage = newStorage(c)
	c.services = []Service{
		{"ec2", "ec2", "AWS_ENDPOINT_URL_EC2", ec2.New(a, log), "AuthFailure", "AuthFailure", c.authorizer.rights.EC2},
		{
			elb.Signed, elb.Signed, "AWS_ENDPOINT_URL_ELASTIC_LOAD_BALANCING_V2", b.Server(), "InvalidClientTokenId", "ExpiredToken",
			c.authorizer.rights.Balancing,
		},
		{"iam", "iam", "AWS_ENDPOINT_URL_IAM", c.roles.Server(log), "InvalidClientTokenId", "ExpiredToken", c.authorizer.rights.IAM},
		// Its actions need no rights of the caller.
		{"sts", "sts", "AWS_ENDPOINT_URL_STS", c.sessions.Server(log), "InvalidClientTokenId", "ExpiredToken", nil},
	}
	return c
}

// Account gives access to the state.
func (c *Cloud) Account() *account.Account { return c.account }

// Balancing gives access to the load balancers.
func (c *Cloud) Balancing() *elb.Service { return c.balancing }

// Roles gives access to IAM.
func (c *Cloud) Roles() *roles.Service { return c.roles }

// Reset removes every resource at once. Buckets other than those of issuers stay, because they may hold Ichor's
// store.
func (c *Cloud) Reset() {
	for _, b := range c.storage.Buckets(issuerBuckets) {
		c.storage.Remove(b)
	}
	c.roles.Reset()
	c.balancing.Reset()
	c.account.Reset()
}

// Close removes everything and waits for the end of all background work.
func (c *Cloud) Close() {
	c.balancing.Close()
	c.account.Close()
}

// State lists all resources; of object storage only the buckets of issuers.
type State struct {
	account.State
	roles.Created
	Buckets   []account.Item `json:"buckets"`
	Balancing elb.State      `json:"loadBalancing"`
	// Policies are the ARNs of those that are attached to roles, by role.
	Policies map[string][]string `json:"policies,omitempty"`
	// Count is zero exactly when all are empty.
	Count int `json:"count"`
}

// State returns a list of all resources.
func (c *Cloud) State() State {
	s := State{State: c.account.State(), Created: c.roles.Created(), Buckets: []account.Item{}, Balancing: c.balancing.State(), Policies: c.roles.All()}
	for _, b := range c.storage.Buckets(issuerBuckets) {
		s.Buckets = append(s.Buckets, account.Item{ID: b, Name: b})
	}
	s.Count = s.State.Count + s.Balancing.Count + len(s.Policies) + len(s.Roles) + len(s.Profiles) + len(s.Providers) + len(s.Buckets)
	return s
}

// Endpoints maps the SDK's environment variables to URLs below a base, which
// ends in a slash.
func (c *Cloud) Endpoints(base string) map[string]string {
	out := map[string]string{}
	for _, s := range c.services {
		out[s.EndpointVariable] = strings.TrimSuffix(base, "/") + Path + s.Name + "/"
	}
	out["AWS_ENDPOINT_URL_EBS"] = strings.TrimSuffix(base, "/") + blocksPath
	out["AWS_ENDPOINT_URL_SERVICE_QUOTAS"] = strings.TrimSuffix(base, "/") + quotasPath + "/"
	out["AWS_ENDPOINT_URL_PRICING"] = strings.TrimSuffix(base, "/") + pricingPath + "/"
	out["AWS_ENDPOINT_URL_S3"] = strings.TrimSuffix(base, "/") + storagePath
	return out
}

// Register serves the cloud below Path, each service behind the fault injector. The injector
// sees the action as a part of the path: a fault on "POST /aws/ec2/RunInstances" affects
// launches.
func (c *Cloud) Register(mux *http.ServeMux, in *faults.Injector) {
	c.registerStorage(mux, in)
	c.registerBlocks(mux, in)
	c.registerJSON(mux, in, quotasPath, c.quota)
	c.registerJSON(mux, in, pricingPath, c.products)
	for _, s := range c.services {
		prefix := Path + s.Name
		inner := in.WrapAs(http.HandlerFunc(func(rw http.ResponseWriter, r *http.Request) { c.serve(rw, r, s) }),
			c.account.Latencies().API, func(f *faults.Fault) (int, string, []byte) { return canned(s.Server, f) })
		mux.HandleFunc(prefix+"/", func(rw http.ResponseWriter, r *http.Request) {
			body, err := io.ReadAll(http.MaxBytesReader(rw, r.Body, maxBody))
			if err != nil {
				s.Server.Refuse(rw, &query.Error{Code: "RequestEntityTooLarge", Message: err.Error(), Status: http.StatusRequestEntityTooLarge}, "")
				return
			}
			r.Body = io.NopCloser(bytes.NewReader(body))
			r = r.WithContext(context.WithValue(r.Context(), originalKey{}, r.URL.Path))
			if form, err := url.ParseQuery(string(body)); err == nil && form.Get("Action") != "" {
				r.URL.Path, r.URL.RawPath = prefix+"/"+form.Get("Action"), ""
			}
			inner.ServeHTTP(rw, r)
		})
	}
}

// maxBody is more than any request needs, and no limit of AWS.
const maxBody = 2 << 20

type originalKey struct{}

// serve authenticates and authorizes a request and passes it to its service.
func (c *Cloud) serve(rw http.ResponseWriter, r *http.Request, s Service) {
	if p, ok := r.Context().Value(originalKey{}).(string); ok {
		r.URL.Path, r.URL.RawPath = p, ""
	}
	id := rw.Header().Get("X-Request-Id")
	rw.Header().Set("X-Amzn-Requestid", id)
	body, err := io.ReadAll(r.Body)
	if err != nil {
		s.Server.Refuse(rw, &query.Error{Code: "InternalError", Message: err.Error(), Status: http.StatusInternalServerError}, id)
		return
	}
	r.Body = io.NopCloser(bytes.NewReader(body))
	form, malformed := url.ParseQuery(string(body))
	key, err := sigv4.Verify(r, body, sigv4.Scope{Region: account.Region, Service: s.Signed}, c.secret, time.Now())
	if unsigned := s.Name == "sts" && form.Get("Action") == sts.Unsigned; err != nil && !unsigned {
		s.Server.Refuse(rw, s.refusal(err), id)
		return
	}
	if malformed == nil {
		if refused := c.unauthorized(s, key, form); refused != nil {
			s.Server.Refuse(rw, refused, id)
			return
		}
	}
	s.Server.ServeHTTP(rw, r.WithContext(sts.SignedBy(r.Context(), key)))
}

// refusal returns the error of a service for credentials that it does not accept.
func (s Service) refusal(err error) *query.Error {
	unknown := func(code string) *query.Error {
		e := &query.Error{Code: code, Message: "AWS was not able to validate the provided access credentials", Status: http.StatusForbidden}
		if code == "AuthFailure" {
			e.Status = http.StatusUnauthorized
		}
		return e
	}
	switch {
	case errors.Is(err, sigv4.ErrKey):
		return unknown(s.UnknownKey)
	case errors.Is(err, sigv4.ErrToken):
		return unknown(s.WrongToken)
	case errors.Is(err, sigv4.ErrMissing):
		return &query.Error{Code: "MissingAuthenticationToken", Message: "Request is missing Authentication Token", Status: http.StatusForbidden}
	case errors.Is(err, sigv4.ErrMalformed):
		return &query.Error{Code: "IncompleteSignature", Message: err.Error(), Status: http.StatusBadRequest}
	case errors.Is(err, sigv4.ErrExpired):
		return &query.Error{Code: "RequestExpired", Message: "Request has expired.", Status: http.StatusBadRequest}
	}
	return &query.Error{
		Code: "SignatureDoesNotMatch", Status: http.StatusForbidden,
		Message: "The request signature we calculated does not match the signature you provided. Check your AWS Secret Access Key and signing method.",
	}
}

// canned returns the response that a fault sends instead of the service.
func canned(s *query.Server, f *faults.Fault) (int, string, []byte) {
	status := http.StatusBadRequest
	var code, message string
	switch f.Effect {
	case faults.HTML429, faults.JSON429:
		code, message = "Throttling", "Rate exceeded"
		if s.Protocol == query.EC2 {
			status, code, message = http.StatusServiceUnavailable, "RequestLimitExceeded", "Request limit exceeded."
		}
	case faults.Window503:
		status, code, message = http.StatusServiceUnavailable, "Unavailable", "The service is unavailable. Please try again shortly."
	case faults.Quota:
		code, message = "VcpuLimitExceeded", "You have requested more vCPU capacity than your current vCPU limit allows."
	case faults.OutOfStock:
		code, message = "InsufficientInstanceCapacity", "We currently do not have sufficient capacity in the Availability Zone you requested."
	case faults.Image404:
		code, message = "InvalidAMIID.NotFound", "The image id does not exist"
	case faults.BadDelete:
		code, message = "DependencyViolation", "The resource has dependencies and cannot be deleted."
	default:
		status, code, message = http.StatusInternalServerError, "InternalError", "An internal error has occurred"
	}
	e := &query.Error{Code: cmp.Or(f.Code, code), Message: cmp.Or(f.Body, message), Status: cmp.Or(f.Status, status)}
	return e.Status, "text/xml;charset=UTF-8", s.Protocol.ErrorBody(s.Namespace, e, "")
}
