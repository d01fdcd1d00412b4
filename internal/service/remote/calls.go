package remote

import (
	"cmp"
	"context"
	"net/url"
	"time"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/people/access"
	"github.com/ichor-project/ichor/internal/people/audit"
	"github.com/ichor-project/ichor/internal/people/credentials"
	"github.com/ichor-project/ichor/internal/service/ops"
)

// Limits of one attempt. They are longer than those of the server, which says why it has no answer.
const (
	briefTimeout = 30 * time.Second
	readTimeout  = 150 * time.Second
	slowTimeout  = ops.PlanTimeout + 2*readTimeout
)

// API returns the operations of the person who has signed in. Errors keep their kinds, remedies and exit codes. A change without an answer is
// repeated with the same request id.
func (c *Client) API() ops.API {
	return func(ctx context.Context, op ops.Call) error {
		call := call{path: Prefix + op.Name, request: op.Request, answer: op.Answer, within: readTimeout}
		if op.Changes {
			r := op.Subject().Request
			r.ID = cmp.Or(r.ID, ops.NewRequestID())
			call.requestID, call.within = r.ID, readTimeout+max(0, time.Duration(r.Timeout))
		}
		switch r := op.Request.(type) {
		case *ops.OutcomeQuery:
			r.Wait = min(cmp.Or(r.Wait, cluster.Duration(MaxWait)), cluster.Duration(MaxWait))
			call.waits, call.within = true, MaxWait+briefTimeout
		case *ops.NodeWorkQuery:
			call.waits = true
		}
		if op.Slow {
			call.within = slowTimeout
		}
		warnings, err := c.do(ctx, call)
		op.Answer.AddWarnings(warnings)
		return err
	}
}

func post[A any](ctx context.Context, c *Client, call call) (answer A, err error) {
	call.answer, call.within = &answer, cmp.Or(call.within, briefTimeout)
	_, err = c.do(ctx, call)
	return answer, err
}

// Check fails unless an Ichor server answers at the URL. It needs no sign-in.
func (c *Client) Check(ctx context.Context) error {
	if _, err := c.WhoAmI(ctx); !fault.Is(err, fault.Unauthorized) {
		return err
	}
	return nil
}

// CodePage is the page that shows the code for a challenge of signin.NewChallenge.
func (c *Client) CodePage(challenge string) string {
	return c.c.URL + TerminalPage + "?challenge=" + url.QueryEscape(challenge)
}

// Login redeems a code, which works once.
func (c *Client) Login(ctx context.Context, r LoginRequest) (Login, error) {
	out, err := post[Login](ctx, c, call{path: LoginPath, request: r, once: true})
	if err == nil && out.Token == "" {
		err = fault.New(fault.Unavailable, "sign in to "+c.c.URL, "the answer has no token")
	}
	return out, err
}

// Logout ends sign-ins. It is safe to repeat.
func (c *Client) Logout(ctx context.Context, r LogoutRequest) (Logout, error) {
	return post[Logout](ctx, c, call{path: LogoutPath, request: r})
}

// WhoAmI fails with Unauthorized if the sign-in has ended.
func (c *Client) WhoAmI(ctx context.Context) (Identity, error) {
	return post[Identity](ctx, c, call{path: WhoAmIPath, request: struct{}{}})
}

// Access lists who has a role on a cluster.
func (c *Client) Access(ctx context.Context, name string) (Access, error) {
	return post[Access](ctx, c, call{path: AccessPath, request: ops.ClusterQuery{Cluster: name}})
}

// CreateToken is safe to repeat with the same hash.
func (c *Client) CreateToken(ctx context.Context, t access.Token, hash string) (access.Token, error) {
	return post[access.Token](ctx, c, call{path: CreateTokenPath, request: CreateTokenRequest{t, hash}})
}

// RevokeToken is not repeated, since the name may be that of a new token by then.
func (c *Client) RevokeToken(ctx context.Context, name string) error {
	_, err := post[TokenName](ctx, c, call{path: RevokeTokenPath, request: TokenName{name}, once: true})
	return err
}

// Tokens lists the tokens.
func (c *Client) Tokens(ctx context.Context) ([]access.Token, error) {
	out, err := post[Tokens](ctx, c, call{path: ListTokensPath, request: struct{}{}})
	return out.Tokens, err
}

// Audit returns a page of the entries that the person may see.
func (c *Client) Audit(ctx context.Context, q audit.Query) (audit.Page, error) {
	r := AuditQuery{
		Cluster: q.Cluster, User: q.User, Action: q.Action, Outcome: q.Outcome, Search: q.Search,
		Since: q.Since, Until: q.Until, Limit: q.Limit, After: q.After,
	}
	return post[audit.Page](ctx, c, call{path: AuditPath, request: r, within: readTimeout})
}

// Issuer gets certificates from KubernetesCredentialsPath or TalosCredentialsPath. The uid may be empty.
func (c *Client) Issuer(path string, of cluster.Ref) credentials.Issue {
	return func(ctx context.Context, request []byte) (credentials.Certificate, error) {
		r := CredentialsRequest{Cluster: of.Name, UID: of.UID, Request: string(request)}
		return post[credentials.Certificate](ctx, c, call{path: path, request: r})
	}
}
