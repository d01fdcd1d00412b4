package aws

import (
	"cmp"
	"context"
	"fmt"
	"net/http"
	"regexp"

	"github.com/ichor-project/ichor/testsuite/devcloud/aws/account"
	"github.com/ichor-project/ichor/testsuite/devcloud/aws/s3"
	"github.com/ichor-project/ichor/testsuite/devcloud/faults"
)

// Bucket exists from the beginning; clients can create others.
const Bucket = "devcloud"

// issuerBuckets begins the names of the buckets that belong to a cluster.
const issuerBuckets = "ichor-oidc-"

// storagePath is the path of object storage; buckets follow it.
const storagePath = Path + "s3"

// newStorage returns object storage that accepts the keys of the account, within their
// policies.
func newStorage(c *Cloud) *s3.Server {
	s, err := s3.New(s3.Options{
		Prefix: storagePath, Buckets: []string{Bucket}, Secret: c.secret, Refuses: c.refusesStorage,
		Account: func() s3.Account {
			now := c.account.Settings()
			return s3.Account{
				ID: account.AccountID, BlockPublicPolicy: now.BlockPublicPolicy, RestrictPublicBuckets: now.RestrictPublicBuckets, Foreign: now.ForeignBuckets,
			}
		},
	})
	if err != nil {
		panic(err) // one bucket of one name, in memory
	}
	return s
}

// Storage gives access to object storage.
func (c *Cloud) Storage() *s3.Server { return c.storage }

// objectURL is the address of an object on the Internet, with its bucket and its key.
var objectURL = regexp.MustCompile(`^https://([a-z0-9-]+)\.s3\.` + account.Region + `\.amazonaws\.com/(.+)$`)

// readPublic returns what a client without credentials gets at a URL. Only object storage has any.
func (c *Cloud) readPublic(ctx context.Context, url string) ([]byte, error) {
	at := objectURL.FindStringSubmatch(url)
	if at == nil {
		return nil, fmt.Errorf("%s is no object in %s", url, account.Region)
	}
	return c.storage.Public(ctx, at[1], at[2])
}

// registerStorage serves object storage behind the injector: a fault on "PUT
// /aws/s3/devcloud/**" affects writes.
func (c *Cloud) registerStorage(mux *http.ServeMux, in *faults.Injector) {
	mux.Handle(storagePath+"/", c.storage.Damaged(in.WrapAs(c.storage, c.account.Latencies().API, cannedObject)))
}

// cannedObject returns the response that a fault sends instead of object storage.
func cannedObject(f *faults.Fault) (int, string, []byte) {
	status, code := http.StatusInternalServerError, "InternalError"
	switch f.Effect {
	case faults.HTML429, faults.JSON429, faults.Window503:
		status, code = http.StatusServiceUnavailable, "SlowDown"
	case faults.Quota:
		status, code = http.StatusForbidden, "QuotaExceeded"
	}
	return cmp.Or(f.Status, status), "application/xml", s3.ErrorBody(cmp.Or(f.Code, code), f.Body, "")
}
