package sts

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"path"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/go-jose/go-jose/v4"
	"github.com/go-jose/go-jose/v4/jwt"

	"github.com/ichor-project/ichor/testsuite/devcloud/aws/iam"
	"github.com/ichor-project/ichor/testsuite/devcloud/aws/query"
	"github.com/ichor-project/ichor/testsuite/devcloud/aws/roles"
)

// Seconds of a session: the least, and the default and most for a role that does not allow more (SDK, AssumeRoleWithWebIdentityInput).
const shortest, longest = 900, 3600

var sessionName = regexp.MustCompile(`^[\w+=,.@-]{2,64}$`)

type assumed struct {
	Credentials Credentials
	Subject     string `xml:"SubjectFromWebIdentityToken"`
	ARN         string `xml:"AssumedRoleUser>Arn"`
	ID          string `xml:"AssumedRoleUser>AssumedRoleId"`
	Provider    string
	Audience    string
}

// assume implements AssumeRoleWithWebIdentity. A role that does not exist is refused as one that does not trust the caller.
func (s *Service) assume(ctx context.Context, in struct {
	RoleArn, RoleSessionName, WebIdentityToken string
	DurationSeconds                            int
},
) (assumed, error) {
	seconds := cmp.Or(in.DurationSeconds, longest)
	if !sessionName.MatchString(in.RoleSessionName) || seconds < shortest || seconds > longest {
		return assumed{}, query.Refuse("ValidationError", "The value at 'roleSessionName' or 'durationSeconds' failed to satisfy its constraint.")
	}
	provider, claims, err := s.verify(ctx, in.WebIdentityToken)
	if err != nil {
		return assumed{}, err
	}
	role, _ := s.roles.Role(path.Base(in.RoleArn)) // a missing one trusts nobody
	if role.ARN != in.RoleArn || !s.roles.Trusts(role.Name, iam.Need{
		Action: "sts:" + Unsigned, Caller: iam.Caller{Kind: "Federated", Name: provider.ARN},
		Context: map[string][]string{provider.Name + ":sub": {claims.Subject}, provider.Name + ":aud": claims.Audience},
	}) {
		return assumed{}, &query.Error{Code: "AccessDenied", Message: "Not authorized to perform sts:" + Unsigned, Status: http.StatusForbidden}
	}
	x := s.open(role, in.RoleSessionName, time.Now().UTC().Truncate(time.Second).Add(time.Duration(seconds)*time.Second))
	return assumed{x.Credentials, claims.Subject, x.arn(), x.id(), provider.ARN, claims.Audience[0]}, nil
}

func badToken(format string, args ...any) error {
	return query.Refuse("InvalidIdentityToken", format, args...)
}

// verify returns the claims of a token that a provider of the account has signed for one of its clients.
func (s *Service) verify(ctx context.Context, text string) (p roles.Provider, claims jwt.Claims, err error) {
	token, err := jwt.ParseSigned(text, []jose.SignatureAlgorithm{jose.RS256, jose.ES256})
	if err != nil || token.UnsafeClaimsWithoutVerification(&claims) != nil {
		return p, claims, badToken("The ID Token provided is not a valid JWT.")
	}
	p, ok := s.roles.Provider(roles.ProviderARN(claims.Issuer))
	if !ok {
		return p, claims, badToken("No OpenIDConnect provider found in your account for %s", claims.Issuer)
	}
	keys, err := s.keys(ctx, claims.Issuer, token.Headers[0].KeyID)
	switch {
	case err != nil: // STS does not say why
		return p, claims, badToken("Couldn't retrieve verification key from your identity provider (%v)", err)
	case !slices.ContainsFunc(keys, func(k jose.JSONWebKey) bool { return token.Claims(k.Key) == nil }):
		return p, claims, badToken("The web identity token provided could not be validated.")
	case claims.Expiry == nil || claims.Subject == "":
		return p, claims, badToken("Missing a required claim: exp or sub")
	case time.Now().After(claims.Expiry.Time()):
		return p, claims, query.Refuse("ExpiredTokenException", "Token expired at %s", claims.Expiry.Time().UTC().Format(time.RFC3339))
	case len(claims.Audience) != 1 || !slices.Contains(p.Clients, claims.Audience[0]):
		return p, claims, badToken("Incorrect token audience")
	}
	return p, claims, nil
}

// keys returns those of an issuer's published keys that have an id. The discovery document must have the fields that OpenID Connect
// Discovery requires, but for the endpoints.
func (s *Service) keys(ctx context.Context, issuer, id string) ([]jose.JSONWebKey, error) {
	var discovery struct {
		Issuer     string   `json:"issuer"`
		Keys       string   `json:"jwks_uri"`
		Responses  []string `json:"response_types_supported"`
		Subjects   []string `json:"subject_types_supported"`
		Algorithms []string `json:"id_token_signing_alg_values_supported"`
	}
	if err := s.decode(ctx, strings.TrimSuffix(issuer, "/")+"/.well-known/openid-configuration", &discovery); err != nil {
		return nil, err
	}
	if discovery.Issuer != issuer || len(discovery.Responses) == 0 || len(discovery.Subjects) == 0 || len(discovery.Algorithms) == 0 {
		return nil, errors.New("the discovery document names another issuer or lacks a field")
	}
	var set jose.JSONWebKeySet
	if err := s.decode(ctx, discovery.Keys, &set); err != nil {
		return nil, err
	}
	if keys := set.Key(id); len(keys) > 0 {
		return keys, nil
	}
	return nil, fmt.Errorf("no key has the id %q", id)
}

func (s *Service) decode(ctx context.Context, url string, into any) error {
	body, err := s.read(ctx, url)
	if err == nil {
		err = json.Unmarshal(body, into)
	}
	if err != nil {
		return fmt.Errorf("%s: %w", url, err)
	}
	return nil
}
