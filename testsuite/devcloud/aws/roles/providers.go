package roles

import (
	"strings"

	"github.com/ichor-project/ichor/testsuite/devcloud/aws/account"
)

// providersPerAccount is a quota of IAM (user guide, IAM and AWS STS quotas).
const providersPerAccount = 100

// Provider is an OpenID Connect provider. Its name is its URL without the scheme.
type Provider struct {
	Entity
	// Clients are the audiences that its tokens may have.
	Clients     []string
	thumbprints []string
}

// ProviderARN returns the ARN of the provider for an issuer.
func ProviderARN(issuer string) string {
	return account.IAM + "oidc-provider/" + strings.TrimPrefix(issuer, "https://")
}

// Provider returns the provider with an ARN.
func (s *Service) Provider(arn string) (Provider, bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	p, ok := s.providers[arn]
	return p, ok
}

type providerARN struct {
	ARN string `query:"OpenIDConnectProviderArn" xml:"OpenIDConnectProviderArn"`
}

func createProvider(s *Service, in struct {
	URL                          string `query:"Url"`
	ClientIDList, ThumbprintList []string
	Tags                         []account.Tag
},
) (providerARN, error) {
	name, secure := strings.CutPrefix(in.URL, "https://")
	arn := ProviderARN(in.URL)
	switch err := checkTags(in.Tags); {
	case err != nil:
		return providerARN{}, err
	case !secure || name == "" || len(in.URL) > 255 || strings.Contains(name, "?"):
		return providerARN{}, invalid("Invalid Open ID Connect Provider URL. The URL must begin with https://.")
	case s.providers[arn].ARN != "":
		return providerARN{}, conflict("EntityAlreadyExists", "Provider with url %s already exists.", in.URL)
	case len(s.providers) >= providersPerAccount:
		return providerARN{}, exceeded("OpenIdConnectProvidersPerAccount", providersPerAccount)
	}
	if len(in.ThumbprintList) == 0 { // IAM takes that of the server's CA
		in.ThumbprintList = []string{strings.Repeat("0", 40)}
	}
	s.providers[arn] = Provider{Entity{Name: name, ARN: arn, Tags: in.Tags, created: now()}, in.ClientIDList, in.ThumbprintList}
	s.account.Note("CreateOpenIDConnectProvider", arn)
	return providerARN{arn}, nil
}

type shownProvider struct {
	URL         string   `xml:"Url"`
	Clients     []string `xml:"ClientIDList>member"`
	Thumbprints []string `xml:"ThumbprintList>member"`
	CreateDate  string
	Tags        *shownTags
}

func getProvider(s *Service, in providerARN) (shownProvider, error) {
	p, ok := s.providers[in.ARN]
	if !ok {
		return shownProvider{}, missing("OpenIDConnect Provider not found for arn %s", in.ARN)
	}
	return shownProvider{p.Name, p.Clients, p.thumbprints, p.created, tagsOf(p.Entity)}, nil
}

// deleteProvider fails for a provider that does not exist. The API model lists that error, although its text calls the action idempotent.
func deleteProvider(s *Service, in providerARN) (none, error) {
	if _, err := getProvider(s, in); err != nil {
		return none{}, err
	}
	delete(s.providers, in.ARN)
	s.account.Note("DeleteOpenIDConnectProvider", in.ARN)
	return none{}, nil
}
