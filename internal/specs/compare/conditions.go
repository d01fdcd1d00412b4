package compare

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/siderolabs/talos/pkg/machinery/constants"
)

// holds reports whether the condition of a rule holds for the change of a path.
func holds(c condition, was, will fields, path string) bool {
	removed, added := without(was[path].items, will[path].items), without(will[path].items, was[path].items)
	switch c {
	case tokensStayValid:
		return keepTokens(was, will) == ""
	case kubePrismStays:
		return was.kubePrismPort() == "" || was.kubePrismPort() == will.kubePrismPort()
	case hostForwardsDNS:
		return was.hostForwardsDNS() && will.hostForwardsDNS()
	case onlyAdds:
		return will.at(path) != nil && len(removed) == 0
	case addsOrRemoves:
		return len(removed) == 0 || len(added) == 0
	}
	return false
}

func (f fields) hostForwardsDNS() bool {
	return cmp.Or(f["ResolverConfig.hostDNS.forwardKubeDNSToHost"].text, f["machine.features.hostDNS.forwardKubeDNSToHost"].text) == "true"
}

// kubePrismPort is empty if KubePrism is off.
func (f fields) kubePrismPort() string {
	if f["machine.features.kubePrism.enabled"].text == "true" {
		return cmp.Or(f["machine.features.kubePrism.port"].text, strconv.Itoa(constants.DefaultKubePrismPort))
	}
	return f["KubePrismConfig.port"].text
}

// Flags of the API server. Each replaces what Talos derives from the rest of the config (machined's controllers/k8s).
const (
	issuerFlag    = "service-account-issuer"
	audiencesFlag = "api-audiences"
)

// apiServerFlag returns the values of a flag in either form.
func (f fields) apiServerFlag(name string) []string {
	for _, section := range []string{"cluster.apiServer", "KubeAPIServerConfig"} {
		if v := f.at(section + ".extraArgs." + name); v != nil && v.list {
			return v.items
		} else if v != nil {
			return []string{v.text}
		}
	}
	return nil
}

// tokens returns what an API server accepts in the tokens of service accounts. It signs them with the first issuer, for all audiences.
func (f fields) tokens() (issuers, audiences []string) {
	own := cmp.Or(f["KubeServiceAccountConfig.issuer.issuerURL"].text, f["cluster.controlPlane.endpoint"].text, f["KubeClusterConfig.endpoint"].text)
	if issuers = f.apiServerFlag(issuerFlag); issuers == nil {
		issuers = append([]string{own}, f["KubeServiceAccountConfig.accepted.issuers"].items...)
	}
	if audiences = f.apiServerFlag(audiencesFlag); audiences == nil {
		audiences = f["KubeServiceAccountConfig.accepted.audiences"].items
	}
	return issuers, strings.Split(cmp.Or(strings.Join(audiences, ","), own), ",")
}

// keepTokens says what a wanted config needs for the tokens of running pods to stay valid; empty if nothing.
func keepTokens(was, will fields) string {
	if was["machine.type"].text == "worker" {
		return ""
	}
	hadIssuers, hadAudiences := was.tokens()
	issuers, audiences := will.tokens()
	var out []string
	keep := func(flag, field, current string, wanted []string) {
		if will.apiServerFlag(flag) == nil && will.has("KubeServiceAccountConfig") {
			out = append(out, fmt.Sprintf("add %q to accepted.%s of KubeServiceAccountConfig", current, field))
			return
		}
		var list []string
		for _, v := range append(slices.Clip(wanted), current) {
			list = append(list, strconv.Quote(v))
		}
		out = append(out, fmt.Sprintf("write %s: [%s]", flag, strings.Join(list, ", ")))
	}
	if !slices.Contains(issuers, hadIssuers[0]) {
		keep(issuerFlag, "issuers", hadIssuers[0], issuers)
	}
	if len(without(hadAudiences, audiences)) == len(hadAudiences) {
		keep(audiencesFlag, "audiences", hadAudiences[0], audiences)
	}
	return strings.Join(out, ", and ")
}
