package access

import (
	"crypto/x509"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"maps"
	"net/netip"
	"net/url"
	"slices"
	"strings"

	"github.com/ichor-project/ichor/internal/model/cluster/input"
)

// MaxPipelines limits a file, since each request with an ID token looks at all its pipelines.
const MaxPipelines = 1000

// Pipeline names the ID tokens of a CI job or a Kubernetes service account. It has no secret.
type Pipeline struct {
	// Name is that in grants. The audit trail has it as pipeline:NAME.
	Name string `json:"name"`
	// Issuer is the claim iss, such as https://token.actions.githubusercontent.com.
	Issuer string `json:"issuer"`
	// Audience must be among the claim aud. Use the server's URL.
	Audience string `json:"audience"`
	// Claims must all have these values. They must include sub, or name a repository, a project or their owner.
	Claims map[string]string `json:"claims" text:"free"`
	// Keys are the issuer's public keys, as a JSON Web Key Set. Without them the server asks the issuer.
	Keys string `json:"keys,omitempty" text:"free"`
	// CA has certificates in PEM that verify the issuer, in place of the system's.
	CA string `json:"ca,omitempty" text:"free"`
}

// ownerClaims say whose job or service account has a token. Anybody can get a token for any audience from GitHub and GitLab, on a branch
// of any name. job_workflow_ref is not among them, since others can call a public workflow.
var ownerClaims = []string{
	"sub", "repository", "repository_id", "repository_owner", "repository_owner_id", "workflow_ref",
	"project_id", "project_path", "namespace_id", "namespace_path",
}

const nameRule = "must have 1 to 63 lower-case letters, digits and '-', such as shop-deploy"

func (p Pipeline) validate(field string, twice bool, out *input.Problems) {
	if !clusterName.MatchString(p.Name) {
		out.Add(field+".name", nameRule)
	} else if twice {
		out.Add(field+".name", "is that of an earlier pipeline; choose another, and list both in the grant")
	}
	if u, err := url.Parse(p.Issuer); p.Issuer == "" || p.Keys == "" && (err != nil || !Protected(u) || u.User != nil) {
		out.Add(field+".issuer", "must be the token's claim iss, such as https://token.actions.githubusercontent.com; without keys it must be an https URL")
	}
	if p.Audience == "" {
		out.Add(field+".audience", "is required; write the server's URL, and request the token for that audience")
	}
	if !slices.ContainsFunc(ownerClaims, func(name string) bool { _, has := p.Claims[name]; return has }) {
		out.Add(field+".claims", "would match the tokens of others at this issuer; add one of %s", strings.Join(ownerClaims, ", "))
	}
	for _, name := range slices.Sorted(maps.Keys(p.Claims)) {
		if value := p.Claims[name]; value == "" || strings.Contains(value, "*") {
			out.Add(input.JoinField(field+".claims", name), "must be the claim's exact value; there are no wildcards")
		}
	}
	if why := badKeys(p.Keys); why != "" {
		out.Add(field+".keys", "%s", why)
	}
	if p.CA != "" && p.Keys != "" {
		out.Add(field+".ca", "has no effect, since the server does not ask an issuer whose keys it has; remove ca or keys")
	} else if p.CA != "" && !x509.NewCertPool().AppendCertsFromPEM([]byte(p.CA)) {
		out.Add(field+".ca", "has no certificate in PEM; write ca: | and the lines of the certificate below it")
	}
}

func badKeys(text string) string {
	var set struct {
		Keys []struct{ Kty, D, N, E, Crv, X, Y string }
	}
	if text != "" && (json.Unmarshal([]byte(text), &set) != nil || len(set.Keys) == 0) {
		return `must be a JSON Web Key Set in quotes, such as '{"keys": [...]}'; an API server has it at /openid/v1/jwks`
	}
	for _, key := range set.Keys {
		numbers := map[string][]string{"RSA": {key.N, key.E}, "EC": {key.X, key.Y}, "OKP": {key.X}}[key.Kty]
		if key.D != "" || numbers == nil {
			return "must have only public keys, with kty RSA, EC or OKP"
		}
		if key.Kty != "RSA" && key.Crv == "" || slices.ContainsFunc(numbers, func(text string) bool {
			_, err := base64.RawURLEncoding.DecodeString(text)
			return err != nil || text == ""
		}) {
			return "has a key that is incomplete or shortened; copy the whole set, as the issuer serves it"
		}
	}
	return ""
}

// Matches reports whether the claims of a token are those of the pipeline. It verifies nothing. Numbers must be json.Number.
func (p Pipeline) Matches(claims map[string]any) bool {
	for name, want := range p.Claims {
		if !hasValue(claims[name], want) {
			return false
		}
	}
	return len(p.Claims) > 0 && claims["iss"] == p.Issuer && hasValue(claims["aud"], p.Audience)
}

func hasValue(claim any, want string) bool {
	switch claim := claim.(type) {
	case []any:
		return slices.ContainsFunc(claim, func(item any) bool { return hasValue(item, want) })
	case string, bool, json.Number:
		return fmt.Sprint(claim) == want
	}
	return false
}

// Protected reports whether nobody on the network can read or change what is sent to a URL.
func Protected(u *url.URL) bool {
	return u.Scheme == "https" && u.Hostname() != "" || u.Scheme == "http" && OnLoopback(u)
}

// OnLoopback reports whether a URL names this machine.
func OnLoopback(u *url.URL) bool {
	ip, err := netip.ParseAddr(u.Hostname())
	return u.Hostname() == "localhost" || err == nil && ip.IsLoopback()
}
