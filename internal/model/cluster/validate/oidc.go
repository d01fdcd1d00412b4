package validate

import (
	"crypto/x509"
	"net/url"
	"strings"

	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/cluster/input"
)

// maxOIDCCA keeps the config of a control plane within the user data of each cloud.
const maxOIDCCA = 8 << 10

func checkOIDC(o cluster.OIDC, p *input.Problems) {
	const field = "spec.kubernetes.oidc"
	if o = o.WithDefaults(); o == (cluster.OIDC{}) {
		return
	}
	if u, err := url.Parse(o.IssuerURL); err != nil || u.Scheme != "https" || u.Host == "" || u.User != nil || u.RawQuery+u.Fragment != "" {
		p.Add(field+".issuerURL", "must be an https URL without user, query and fragment, for example https://id.example.com")
	} else if issuer, cut := strings.CutSuffix(o.IssuerURL, "/.well-known/openid-configuration"); cut {
		p.Add(field+".issuerURL", "is the URL of the discovery document; write %s", issuer)
	}
	if o.ClientID == "" {
		p.Add(field+".clientID", "is required: the audience of the tokens, for example kubernetes")
	}
	for _, own := range []string{"system:", "ichor:"} {
		if strings.HasPrefix(own, o.Prefix) || strings.HasPrefix(o.Prefix, own) || o.Prefix == "-" { // the flag takes that for none
			p.Add(field+".prefix", "would let the provider name users and groups that begin with %s; write another, such as \"oidc:\"", own)
		}
	}
	switch {
	case o.CA == "":
	case strings.Contains(o.CA, "PRIVATE KEY"):
		p.Add(field+".ca", "has a private key; keep only the certificates")
	case len(o.CA) > maxOIDCCA || !x509.NewCertPool().AppendCertsFromPEM([]byte(o.CA)):
		p.Add(field+".ca", "must be certificates in PEM of at most %d KiB; write them after ca: | on lines of their own", maxOIDCCA>>10)
	}
}
