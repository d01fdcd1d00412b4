package aws

import (
	"errors"
	"net/http"
	"net/url"
	"strings"
	"sync"

	"github.com/ichor-project/ichor/testsuite/devcloud/aws/access"
	"github.com/ichor-project/ichor/testsuite/devcloud/aws/account"
	"github.com/ichor-project/ichor/testsuite/devcloud/aws/iam"
	"github.com/ichor-project/ichor/testsuite/devcloud/aws/query"
	"github.com/ichor-project/ichor/testsuite/devcloud/aws/roles"
)

// Principal is an identity that may do what a policy allows, and nothing else.
type Principal struct {
	Name        string
	Key, Secret string
	Policy      []byte
	// RolesPolicy, if any, is a second policy, which the setting WithoutRolesPolicy takes away.
	RolesPolicy []byte
}

// Variables are the SDK's for a principal's credentials.
func (p *Principal) Variables() map[string]string {
	return map[string]string{"AWS_ACCESS_KEY_ID": p.Key, "AWS_SECRET_ACCESS_KEY": p.Secret}
}

// Worker returns the identity of Ichor's worker, which creates clusters.
func Worker(policy []byte) Principal {
	return Principal{Name: "worker", Key: "AKIADEVCLOUDWORKER00", Secret: "devcloud/opens/what/the/policy/of/workers/says", Policy: policy}
}

// Nodes returns the identity that machines get from an instance profile that nobody has created.
func Nodes(policy []byte) Principal {
	return Principal{Name: "nodes", Key: "AKIADEVCLOUDNODES000", Secret: "devcloud/opens/what/the/policy/of/nodes/says", Policy: policy}
}

// Admit accepts the credentials of a principal and applies its policy.
func (c *Cloud) Admit(p Principal) error {
	policy, err := iam.Parse(p.Policy)
	if err != nil {
		return err
	}
	var second iam.Policy
	if p.RolesPolicy != nil {
		if second, err = iam.Parse(p.RolesPolicy); err != nil {
			return err
		}
	}
	name, both := account.IAM+"user/"+p.Name, iam.Join(policy, second)
	keys := roles.Keys(name, nil)
	c.authorizer.principals.Follow(p.Key, name, func() iam.Rights {
		if c.account.Settings().WithoutRolesPolicy {
			return iam.Rights{Policy: policy, Withheld: second, Context: keys}
		}
		return iam.Rights{Policy: both, Context: keys}
	})
	c.authorizer.mu.Lock()
	defer c.authorizer.mu.Unlock()
	if c.authorizer.keys == nil {
		c.authorizer.keys = map[string]string{}
	}
	c.authorizer.keys[p.Key] = p.Secret
	return nil
}

// secret returns the secret and the session token of a key of the account, of a principal or of a role.
// Keys in the account's settings replace the first two.
func (c *Cloud) secret(key string) (secret, session string, ok bool) {
	if secret, session, ok = c.sessions.Secret(key); ok {
		return secret, session, true
	}
	c.authorizer.mu.Lock()
	own, admitted := c.authorizer.keys[key]
	c.authorizer.mu.Unlock()
	if admitted && len(c.account.Settings().Keys) == 0 {
		return own, "", true
	}
	return c.account.Secret(key)
}

// InstanceCredentials returns the SDK's variables for the credentials that instances get from a profile that was created; nil for another
// profile. The error says why the profile gives none.
func (c *Cloud) InstanceCredentials(profile string) (map[string]string, error) {
	if c.account.Settings().Presumes(profile) {
		return nil, nil
	}
	k, err := c.sessions.OfInstances(profile)
	if err != nil {
		return nil, err
	}
	return map[string]string{"AWS_ACCESS_KEY_ID": k.Key, "AWS_SECRET_ACCESS_KEY": k.Secret, "AWS_SESSION_TOKEN": k.Token}, nil
}

// Usage reports which parts of the principals' policies were used.
func (c *Cloud) Usage() []iam.Usage { return c.authorizer.principals.Usage() }

// authorizer checks the rights of callers.
type authorizer struct {
	rights     access.Rights
	principals iam.Principals

	mu    sync.Mutex
	keys  map[string]string // secrets of principals
	roles map[string]bool   // of services, that the account has
}

func (g *authorizer) linked(service string) bool {
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.roles[service]
}

// check returns an *iam.Denial if the caller lacks a right that a request needs. Otherwise it
// records the service-linked roles that AWS creates for the request.
func (g *authorizer) check(key string, needs []iam.Need) error {
	if err := g.principals.Check(key, needs); err != nil {
		return err
	}
	g.mu.Lock()
	defer g.mu.Unlock()
	for _, n := range needs {
		for _, service := range n.Context["iam:AWSServiceName"] {
			if g.roles == nil {
				g.roles = map[string]bool{}
			}
			g.roles[service] = true
		}
	}
	return nil
}

// unauthorized returns the error for a request that the caller may not make; nil if it may.
func (c *Cloud) unauthorized(s Service, key string, form url.Values) *query.Error {
	refused := &query.Error{Code: "AccessDenied", Message: "You are not authorized to perform this operation.", Status: http.StatusForbidden}
	if s.Server.Protocol == query.EC2 {
		refused.Code = "UnauthorizedOperation"
	}
	action := form.Get("Action")
	if c.account.Denies(action) {
		return refused
	}
	if s.Rights == nil || s.Server.Actions[action] == nil {
		return nil
	}
	var denial *iam.Denial
	if !errors.As(c.authorizer.check(key, s.Rights(action, form)), &denial) {
		return nil
	}
	c.logDenial(denial)
	refused.Message += " " + denial.Error()
	if denial.Context["iam:AWSServiceName"] != nil && s.Server.Protocol == query.EC2 {
		refused.Code = "AuthFailure.ServiceLinkedRoleCreationNotPermitted"
	}
	return refused
}

func (c *Cloud) logDenial(d *iam.Denial) {
	if c.log != nil {
		c.log.Warn("refused by policy", "principal", d.Name, "action", d.Action, "resource", d.Resource, "context", d.Context)
	}
}

// refusesBlocks reports whether the caller lacks a right for a request to the EBS direct APIs.
func (c *Cloud) refusesBlocks(key string, r *http.Request, path string, body []byte) bool {
	return c.refuses(key, c.authorizer.rights.Blocks(r.Method, path, body))
}

// refusesStorage does the same for object storage. Callers that may not list a bucket get 403
// instead of 404 for a missing object.
func (c *Cloud) refusesStorage(key string, r *http.Request, path string) bool {
	needs := access.Storage(r.Method, path, r.URL.Query())
	if c.refuses(key, needs) {
		return true
	}
	if needs[0].Action != "s3:GetObject" {
		return false
	}
	bucket, object, _ := strings.Cut(strings.TrimPrefix(path, "/"), "/")
	_, err := c.storage.Body(r.Context(), bucket, object)
	return err != nil && c.refuses(key, access.Storage(http.MethodHead, bucket, nil))
}

func (c *Cloud) refuses(key string, needs []iam.Need) bool {
	var denial *iam.Denial
	if !errors.As(c.authorizer.check(key, needs), &denial) {
		return false
	}
	c.logDenial(denial)
	return true
}
