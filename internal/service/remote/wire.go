// Package remote is the API of ichor server: its paths and types, and its client. Every call is a POST of JSON with a bearer token.
// The answer is 200 with JSON, or else a Refusal.
package remote

import (
	"time"

	"github.com/ichor-project/ichor/internal/people/access"
	"github.com/ichor-project/ichor/internal/people/audit"
	"github.com/ichor-project/ichor/internal/service/ops/report"
)

// Prefix begins the paths of all calls.
const Prefix = "/api/v1/"

// Paths of the calls that are no rows of ops.Operations.
const (
	// LoginPath takes a LoginRequest without a token, and answers a Login.
	LoginPath = Prefix + "login"
	// LogoutPath takes a LogoutRequest, and answers a Logout.
	LogoutPath = Prefix + "logout"
	// WhoAmIPath takes {}, and answers an Identity.
	WhoAmIPath = Prefix + "whoami"
	// AuditPath takes an AuditQuery, and answers an audit.Page.
	AuditPath = Prefix + "audit"
	// AccessPath takes an ops.ClusterQuery, and answers an Access.
	AccessPath = Prefix + "access"
	// CreateTokenPath takes a CreateTokenRequest, RevokeTokenPath a TokenName, and ListTokensPath {}. The first answers an access.Token, the
	// second its request, and the third Tokens.
	CreateTokenPath = Prefix + "create-token"
	RevokeTokenPath = Prefix + "revoke-token"
	ListTokensPath  = Prefix + "list-tokens"
	// KubernetesCredentialsPath and TalosCredentialsPath take a CredentialsRequest, and answer a credentials.Certificate.
	KubernetesCredentialsPath = Prefix + "credentials-kubernetes"
	TalosCredentialsPath      = Prefix + "credentials-talos"
)

// Paths for GET.
const (
	// HealthPath answers on any host, without a sign-in.
	HealthPath = "/healthz"
	// TerminalPage shows a browser the code for the command line. Its parameter "challenge" is that of signin.NewChallenge.
	TerminalPage = "/terminal"
)

// Limits of a call.
const (
	// MaxBody is the size of the largest request, in bytes.
	MaxBody = 256 << 10
	// MaxWait is how long ops.GetOutcome waits at most, which is less than proxies allow. Callers repeat it until the run is done.
	MaxWait = 25 * time.Second
	// MaxTimeout is the longest ops.Request.Timeout.
	MaxTimeout = 10 * time.Minute
)

// Refusal is the body of every answer but 200. The status 401 means that there is no sign-in, and 429 has a header Retry-After.
type Refusal struct {
	Error    *report.Failure  `json:"error"`
	Warnings []report.Warning `json:"warnings,omitempty"`
}

// LoginRequest has the code from TerminalPage, and the secret of its challenge.
type LoginRequest struct {
	Code   string `json:"code"`
	Secret string `json:"secret"`
}

// Login is a sign-in of the command line.
type Login struct {
	Token string `json:"token"`
	Identity
}

// Identity says who has signed in.
type Identity struct {
	// User is access.Person.User.
	User    string        `json:"user"`
	Person  access.Person `json:"person"`
	Expires time.Time     `json:"expires"`
	// Granted says that the person has a grant. Without one they see nothing.
	Granted bool `json:"granted"`
	// Grants are the person's own.
	Grants []access.Grant `json:"grants,omitempty"`
	// Warnings say why grants may not apply as they are meant.
	Warnings []string `json:"warnings,omitempty"`
	// Version is that of the server.
	Version string `json:"version"`
}

// LogoutRequest ends the sign-in of its token or, with User, all sign-ins of that person.
type LogoutRequest struct {
	User string `json:"user,omitempty"`
}

// Logout says how many sign-ins have ended.
type Logout struct {
	Ended int `json:"ended"`
	// Users and Others are those of signin.Revocation, for a request with a user.
	Users  []string `json:"users,omitempty"`
	Others []string `json:"others,omitempty"`
}

// Access says who has a role on a cluster.
type Access struct {
	Cluster string         `json:"cluster"`
	Grants  []access.Grant `json:"grants"`
	// Tokens are without those that have expired.
	Tokens []access.Token `json:"tokens"`
}

// CreateTokenRequest has a token, and the SHA-256 of its text, which the server does not get.
type CreateTokenRequest struct {
	access.Token
	Hash string `json:"hash"`
}

// TokenName names a token.
type TokenName struct {
	Name string `json:"name"`
}

// Tokens are those of a store, also expired ones.
type Tokens struct {
	Tokens []access.Token `json:"tokens"`
}

// AuditQuery has the fields of audit.Query.
type AuditQuery struct {
	Cluster string        `json:"cluster,omitempty"`
	User    string        `json:"user,omitempty"`
	Action  access.Action `json:"action,omitempty"`
	Outcome audit.Outcome `json:"outcome,omitempty"`
	Search  string        `json:"search,omitempty"`
	Since   time.Time     `json:"since,omitzero"`
	Until   time.Time     `json:"until,omitzero"`
	Limit   int           `json:"limit,omitempty"`
	After   string        `json:"after,omitempty"`
}

// CredentialsRequest asks for a personal certificate. The server chooses its names and its expiry.
type CredentialsRequest struct {
	Cluster string `json:"cluster"`
	// UID, if it is set, refuses a later cluster of the same name.
	UID string `json:"uid,omitempty"`
	// Request is a certificate request or a public key, in PEM.
	Request string `json:"request"`
}
