package access

import (
	"fmt"
	"time"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/model/cluster/input"
)

// MaxTokenLifetime is how long a token may be valid.
const MaxTokenLifetime = 366 * 24 * time.Hour

// Token describes a credential for a pipeline that has no ID token. It has neither its secret nor the hash of that.
type Token struct {
	Name string `json:"name"`
	// Grant names nobody.
	Grant   Grant     `json:"grant"`
	Expires time.Time `json:"expires"`
	// Created and By are set by whoever stores the token.
	Created time.Time `json:"created,omitzero"`
	By      string    `json:"by,omitempty"`
}

// CheckTokenName refuses what is no name of a token. Errors: Invalid.
func CheckTokenName(name string) error {
	if !clusterName.MatchString(name) {
		return fault.New(fault.Invalid, "", "the name of a token "+nameRule)
	}
	return nil
}

// Check refuses a token that must not be created. Errors: Invalid.
func (t Token) Check(now time.Time) error {
	if err := CheckTokenName(t.Name); err != nil {
		return err
	}
	var problems input.Problems
	g := t.Grant
	g.validateRole("grant", &problems)
	g.validateSelector("grant", nil, &problems)
	if !g.selectsAll() && len(g.Labels)+len(g.Clusters) == 0 { // it would be stored as no selector
		problems.Add("grant", "has an empty selector; name labels or clusters, or leave both out to select all clusters")
	}
	if len(g.Users)+len(g.Groups)+len(g.Pipelines) > 0 {
		problems.Add("grant", "takes no users, groups or pipelines")
	}
	if !t.Expires.After(now) || t.Expires.Sub(now) > MaxTokenLifetime {
		problems.Add("expires", "must be in the future, and at most 366 days from now")
	}
	return fault.Wrap(fault.Invalid, "create token "+t.Name, problems.Err())
}

// Person is who has the token.
func (t Token) Person() Person { return Person{Issuer: TokenIssuer, Subject: t.Name} }

// Rights are those of the token. The access file has no say in them.
func (t Token) Rights() Rights { return Rights{person: t.Person(), grants: []Grant{t.Grant}} }

// Selects reports whether the token has its role on a cluster.
func (t Token) Selects(c Cluster) bool { return t.Grant.selects(c) }

// String describes the token for the audit trail.
func (t Token) String() string {
	return fmt.Sprintf("%s, until %s, %s", t.Name, t.Expires.UTC().Format(time.RFC3339), t.Grant)
}

// CheckTokens decides whether the person may list, create and revoke tokens. A pipeline or a token may not: it could outlast its own grant.
// Errors: Unauthorized.
func (r Rights) CheckTokens() error {
	switch {
	case r.person.Automated():
		return fault.New(fault.Unauthorized, "", "%s may not manage tokens; that needs a person with the role admin on all clusters", r.person.User())
	case !r.MayOnAll(Delete):
		return fault.New(fault.Unauthorized, "", "%s may not manage tokens; ask an administrator of all clusters", r.person.User())
	}
	return nil
}
