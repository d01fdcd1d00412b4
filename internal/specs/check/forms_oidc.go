package check

import (
	"cmp"
	"slices"
	"strings"

	"go.yaml.in/yaml/v4"

	"github.com/ichor-project/ichor/internal/base/remedy"
)

// takeOIDCFlags takes the API server's flags for OIDC out of a document, and returns the advice for the contract v1.14, which refuses them.
// The advised authenticator gives users the same names as the flags do. Source: ToAuthenticationConfig of pkg/kubeapiserver/options.
func takeOIDCFlags(d *yaml.Node) []string {
	path := map[string][]string{"": {"cluster", "apiServer", "extraArgs"}, "KubeAPIServerConfig": {"extraArgs"}}[textAt(d, "kind")]
	flags := map[string]*yaml.Node{}
	for name, value := range pairs(nodeAt(d, path...)) {
		if flag, ok := strings.CutPrefix(name, "oidc-"); ok && path != nil {
			flags[flag] = value
		}
	}
	if len(flags) == 0 {
		return nil
	}
	for flag := range flags {
		take(d, append(slices.Clone(path), "oidc-"+flag))
	}
	text := func(flag string) string { return cmp.Or(flags[flag], &yaml.Node{}).Value }
	claim := func(name, prefix string) *yaml.Node {
		return merged(below("claim", plain(name)), below("prefix", plain(prefix)))
	}
	user, prefix := cmp.Or(text("username-claim"), "sub"), text("username-prefix")
	if prefix == "" && user != "email" {
		prefix = text("issuer-url") + "#"
	} else if prefix == "-" {
		prefix = ""
	}
	jwt := merged(below("issuer", merged(below("url", plain(text("issuer-url"))), below("audiences", sequence(plain(text("client-id")))))),
		below("claimMappings.username", claim(user, prefix)))
	if groups := text("groups-claim"); groups != "" {
		jwt = merged(jwt, below("claimMappings.groups", claim(groups, text("groups-prefix"))))
	}
	if required := flags["required-claim"]; required != nil {
		rules := sequence()
		for _, item := range append([]*yaml.Node{required}, required.Content...) {
			if name, value, ok := strings.Cut(item.Value, "="); ok {
				rules.Content = append(rules.Content, merged(below("claim", plain(name)), below("requiredValue", plain(value))))
			}
		}
		jwt = merged(jwt, below("claimValidationRules", rules))
	}
	advice := "the flags oidc-… of kube-apiserver have a document of their own in Ichor's configs: " +
		string(remedy.WritePatch(patchText("KubeAuthenticationConfig", below("configuration.jwt", sequence(jwt))))) + "; " + ofControlPlanes
	if flags["ca-file"] != nil {
		advice += "; put the certificates of oidc-ca-file into issuer.certificateAuthority"
	}
	return []string{advice + "; for a new sign-in, spec.kubernetes.oidc is shorter"}
}

func sequence(items ...*yaml.Node) *yaml.Node {
	return &yaml.Node{Kind: yaml.SequenceNode, Content: items}
}
