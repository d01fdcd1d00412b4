package codec

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"strings"
	"sync"
	"time"

	"github.com/go-jose/go-jose/v4"
	"github.com/go-jose/go-jose/v4/jwt"

	"github.com/ichor-project/ichor/internal/base/fault"
)

// Login gives access to users whom an OpenID Connect issuer has signed in, as the Temporal UI does.
type Login struct {
	// Issuer is the URL that tokens name as "iss"; its keys are found below it.
	Issuer string
	// Audiences are those of which a token must name one, such as the client id of
	// the Temporal UI. An issuer signs for others, too.
	Audiences []string
}

func (l Login) check() error {
	u, err := url.Parse(l.Issuer)
	switch {
	case l.Issuer == "" && len(l.Audiences) == 0:
		return nil
	case l.Issuer == "" || len(l.Audiences) == 0:
		return errors.New("the issuer and the audience must be set together")
	case err != nil || u.Host == "" || u.Scheme != "https" && (u.Scheme != "http" || !loopback(u.Host)):
		return errors.New("the issuer must be an https URL")
	}
	return nil
}

// signing are the algorithms of issuers; those with a shared secret are not among
// them.
var signing = []jose.SignatureAlgorithm{
	jose.RS256, jose.RS384, jose.RS512, jose.PS256, jose.PS384, jose.PS512, jose.ES256, jose.ES384, jose.ES512, jose.EdDSA,
}

const (
	// leeway is how far clocks may differ.
	leeway = time.Minute
	// keyRefreshInterval is the least time between two requests for the issuer's keys. Tokens with unknown keys
	// cause them, and any client can send such tokens.
	keyRefreshInterval = time.Minute
	// failureRetryInterval is that time after the issuer did not answer.
	failureRetryInterval = 5 * time.Second
	// maxAnswer bounds the issuer's answers, in bytes.
	maxAnswer = 1 << 20
)

// verifier checks tokens of one issuer.
type verifier struct {
	Login
	client http.Client

	mu   sync.Mutex
	keys jose.JSONWebKeySet
	// again is when the issuer may be asked anew, and failed why it could not be
	// asked the last time.
	again  time.Time
	failed error
}

func newVerifier(l Login) *verifier {
	return &verifier{Login: l, client: http.Client{Timeout: 10 * time.Second}}
}

// verify returns nil for a token that the issuer signed for one of the audiences and
// that has not expired.
func (v *verifier) verify(ctx context.Context, token string) error {
	parsed, err := jwt.ParseSigned(token, signing)
	if err != nil {
		return errors.New("it is not a signed JWT")
	}
	key, err := v.key(ctx, parsed.Headers[0].KeyID)
	if err != nil {
		return err
	}
	var claims jwt.Claims
	if err := parsed.Claims(key, &claims); err != nil {
		return errors.New("its signature is not the issuer's")
	}
	if claims.Expiry == nil {
		return errors.New("it does not expire")
	}
	return claims.ValidateWithLeeway(jwt.Expected{Issuer: v.Issuer, AnyAudience: v.Audiences, Time: time.Now()}, leeway)
}

// key finds a key of the issuer, and looks for new ones if it is not known.
func (v *verifier) key(ctx context.Context, id string) (jose.JSONWebKey, error) {
	v.mu.Lock()
	defer v.mu.Unlock()
	if k, ok := v.known(id); ok {
		return k, nil
	}
	if now := time.Now(); now.After(v.again) {
		// All callers need the keys, so the request goes on when this caller has gone.
		if v.failed = v.fetch(context.WithoutCancel(ctx)); v.failed != nil {
			v.again = now.Add(failureRetryInterval)
		} else {
			v.again = now.Add(keyRefreshInterval)
		}
	}
	if v.failed != nil {
		return jose.JSONWebKey{}, v.failed
	}
	if k, ok := v.known(id); ok {
		return k, nil
	}
	return jose.JSONWebKey{}, errors.New("its key is not one of the issuer's")
}

func (v *verifier) known(id string) (jose.JSONWebKey, bool) {
	for _, k := range v.keys.Key(id) {
		if k.Use == "" || k.Use == "sig" {
			return k, true
		}
	}
	return jose.JSONWebKey{}, false
}

func (v *verifier) fetch(ctx context.Context) error {
	var about struct {
		Issuer string `json:"issuer"`
		Keys   string `json:"jwks_uri"`
	}
	if err := v.get(ctx, strings.TrimSuffix(v.Issuer, "/")+"/.well-known/openid-configuration", &about); err != nil {
		return err
	}
	if about.Issuer != v.Issuer {
		return fmt.Errorf("%s reports its issuer as %q", v.Issuer, about.Issuer)
	}
	var keys jose.JSONWebKeySet
	if err := v.get(ctx, about.Keys, &keys); err != nil {
		return err
	}
	v.keys = keys
	return nil
}

func (v *verifier) get(ctx context.Context, from string, to any) error {
	const op = "read the issuer's keys"
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, from, nil)
	if err != nil {
		return fault.Wrap(fault.Invalid, op, err)
	}
	res, err := v.client.Do(req)
	if err != nil {
		return fault.Wrap(fault.Unavailable, op, err)
	}
	body, err := io.ReadAll(io.LimitReader(res.Body, maxAnswer))
	if err := errors.Join(err, res.Body.Close()); err != nil {
		return fault.Wrap(fault.Unavailable, op, err)
	}
	if res.StatusCode != http.StatusOK {
		return fault.New(fault.Unavailable, op, "%s answers %s", from, res.Status)
	}
	if err := json.Unmarshal(body, to); err != nil {
		return fault.New(fault.Unavailable, op, "the response of %s is not valid", from)
	}
	return nil
}
