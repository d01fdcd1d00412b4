package program

import (
	"maps"
	"slices"
	"strings"

	"github.com/ichor-project/ichor/internal/model/cluster/live"
)

// apiServerJudge has the rules of kube-apiserver alone. Their source is pkg/kubeapiserver/options of Kubernetes.
type apiServerJudge struct{ *judge }

func (j apiServerJudge) admission() {
	const kind = "admission plugin"
	enabled, disabled := j.list("enable-admission-plugins"), j.list("disable-admission-plugins")
	for _, name := range slices.Concat(enabled, disabled) {
		if j.exists(Plugins, kind, name) && slices.Contains(enabled, name) && slices.Contains(disabled, name) {
			j.exits(kind, name, "which is both enabled, by Talos or a patch, and disabled", "remove it from the flag disable-admission-plugins")
		}
	}
	j.excludes(live.ExitsAtStart, "admission-control", "enable-admission-plugins", "use the flag enable-admission-plugins instead")
}

func (j apiServerJudge) authentication() {
	const file = "authentication-config"
	inFile := "write that setting into the authentication config, which is the document KubeAuthenticationConfig since the contract v1.14"
	for _, flag := range slices.Sorted(maps.Keys(j.given)) {
		if !strings.HasPrefix(flag, "oidc-") {
			continue
		}
		j.excludes(live.ExitsAtStart, flag, file, inFile)
		if j.value("oidc-issuer-url") == "" || j.value("oidc-client-id") == "" {
			j.exits(aFlag, flag, "which needs both oidc-issuer-url and oidc-client-id", "set both, or remove it")
		}
	}
	if j.AnonymousInFile {
		if gate := "AnonymousAuthConfigurableEndpoints"; j.value(file) != "" && j.isOff(gate) {
			j.exits(aGate, gate, "which the field anonymous of the authentication config needs", "set it to true")
		}
		j.excludes(live.ExitsAtStart, "anonymous-auth", file, inFile)
		j.excludes(live.ExitsAtStart, file, "anonymous-auth", "remove the field anonymous from its file")
	}
	j.excludes(live.ExitsAtStart, "service-account-signing-endpoint", "service-account-key-file", "remove it: the cluster's own key signs the tokens")
	const gate = "UnknownVersionInteroperabilityProxy"
	for _, flag := range []string{"peer-advertise-ip", "peer-advertise-port", "peer-ca-file"} {
		if j.value(flag) != "" && j.isOff(gate) {
			j.exits(aFlag, flag, "which needs the feature gate "+gate, "also set "+gate+"=true")
		}
	}
}

func (j apiServerJudge) authorization() {
	const mode = "authorization-mode"
	if j.Preset["authorization-config"] != "" {
		// Talos leaves its file out for these flags, but does not recognise them with underscores.
		for _, flag := range []string{"mode", "webhook-cache-authorized-ttl", "webhook-cache-unauthorized-ttl", "webhook-config-file", "webhook-version"} {
			j.excludes(live.ExitsAtStart, "authorization-"+flag, "authorization-config",
				"write it with hyphens, or use the document KubeAuthorizerConfig since the contract v1.14")
		}
		return
	}
	modes := j.list(mode)
	for _, m := range modes {
		if !slices.Contains([]string{"ABAC", "AlwaysAllow", "AlwaysDeny", "Node", "RBAC", "Webhook"}, m) {
			j.exits(aFlag, mode, "whose value is not known", "write ABAC or Webhook, which Talos adds to Node and RBAC")
		}
	}
	for _, needs := range []struct{ mode, file string }{{"ABAC", "authorization-policy-file"}, {"Webhook", "authorization-webhook-config-file"}} {
		switch on, given := slices.Contains(modes, needs.mode), j.value(needs.file) != ""; {
		case on && !given:
			j.exits(aFlag, mode, "whose mode "+needs.mode+" needs a file", "also set the flag "+needs.file)
		case given && !on:
			j.exits(aFlag, needs.file, "which needs the mode "+needs.mode, "also set the flag "+mode+" to "+needs.mode)
		}
	}
}
