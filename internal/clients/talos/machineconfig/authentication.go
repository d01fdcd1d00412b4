package machineconfig

import (
	"slices"

	coreconfig "github.com/siderolabs/talos/pkg/machinery/config"
	"github.com/siderolabs/talos/pkg/machinery/config/config"
	"github.com/siderolabs/talos/pkg/machinery/config/container"
	"github.com/siderolabs/talos/pkg/machinery/config/types/k8s"

	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/program"
)

// oidcCAFile is where a control plane without KubeAuthenticationConfig has the CA of the OIDC provider.
const oidcCAFile = "/var/lib/ichor/oidc-ca.crt"

// withAuthentication gives the API server of a control plane the OIDC provider of a spec, and limits anonymous requests as Talos does
// unless a patch says otherwise. Without a provider, an imported cluster stays as it is, and one of 0.8.0 until its next spec.
func withAuthentication(cfg coreconfig.Provider, spec cluster.Spec) (coreconfig.Provider, error) {
	o, api := spec.Kubernetes.OIDC.WithDefaults(), cfg.K8sAPIServerConfig()
	hasProvider := o != cluster.OIDC{}
	switch {
	case api == nil || !hasProvider && (spec.Talos.IsPlain() || !spec.HasIsolation() || !admitsAnyone(cfg)):
		return cfg, nil
	case !api.UseAuthenticationConfig():
		return withOIDCFlags(cfg, o)
	}
	docs, doc := cfg.Clone().Documents(), k8s.DefaultAuthenticationConfig()
	byDefault := doc.AuthConfig.Object
	if i := slices.IndexFunc(docs, func(d config.Document) bool { return d.Kind() == k8s.KubeAuthenticationConfig }); i >= 0 {
		doc, _ = docs[i].(*k8s.KubeAuthenticationConfigV1Alpha1)
	} else {
		docs = append(docs, doc)
	}
	if doc.AuthConfig.Object == nil {
		doc.AuthConfig.Object = map[string]any{}
	}
	if admitsAnyone(cfg) {
		doc.AuthConfig.Object["anonymous"] = byDefault["anonymous"]
	}
	if hasProvider {
		others, _ := doc.AuthConfig.Object["jwt"].([]any)
		doc.AuthConfig.Object["jwt"] = append(others, jwtOf(o))
	}
	return container.New(docs...)
}

// admitsAnyone reports whether the API server would answer anonymous requests on all paths, although no setting asks for that. A patch of
// KubeAuthenticationConfig replaces the whole of Talos' own, which admits them to the health endpoints only.
func admitsAnyone(cfg coreconfig.Provider) bool {
	api, doc := cfg.K8sAPIServerConfig(), cfg.K8sAuthenticationConfig()
	return api != nil && api.UseAuthenticationConfig() && (doc == nil || doc.Configuration()["anonymous"] == nil) &&
		len(program.AsRead(api.ExtraArgs())["anonymous-auth"]) == 0
}

// jwtOf is a provider as an authenticator of Kubernetes' AuthenticationConfiguration.
func jwtOf(o cluster.OIDC) map[string]any {
	issuer := map[string]any{"url": o.IssuerURL, "audiences": []any{o.ClientID}}
	if o.CA != "" {
		issuer["certificateAuthority"] = o.CA
	}
	return map[string]any{"issuer": issuer, "claimMappings": map[string]any{
		"username": map[string]any{"claim": o.UsernameClaim, "prefix": o.Prefix},
		"groups":   map[string]any{"claim": o.GroupsClaim, "prefix": o.Prefix},
	}}
}

// withOIDCFlags is the form of the contract v1.13.
func withOIDCFlags(cfg coreconfig.Provider, o cluster.OIDC) (coreconfig.Provider, error) {
	flags := map[string]any{
		"oidc-issuer-url": o.IssuerURL, "oidc-client-id": o.ClientID, "oidc-username-claim": o.UsernameClaim, "oidc-groups-claim": o.GroupsClaim,
		"oidc-username-prefix": o.Prefix, "oidc-groups-prefix": o.Prefix,
	}
	api := map[string]any{"extraArgs": flags}
	patch := map[string]any{"cluster": map[string]any{"apiServer": api}}
	if o.CA != "" {
		flags["oidc-ca-file"] = oidcCAFile
		api["extraVolumes"] = []any{map[string]any{"hostPath": oidcCAFile, "mountPath": oidcCAFile, "readonly": true}}
		patch["machine"] = map[string]any{"files": []any{map[string]any{"path": oidcCAFile, "op": "create", "permissions": 0o644, "content": o.CA}}}
	}
	return merge(cfg, patch)
}

// authentication finds patches that compete with the spec's OIDC provider, or that open the API of an imported cluster.
func (n *inspection) authentication() {
	api := n.cfg.K8sAPIServerConfig()
	if !n.onControlPlane() || api == nil {
		return
	}
	hasProvider := n.req.Spec.Kubernetes.OIDC != cluster.OIDC{}
	if hasProvider && len(program.AsRead(api.ExtraArgs())["oidc-issuer-url"]) > 0 {
		n.problemIfNew("sets the flag oidc-issuer-url of kube-apiserver, which spec.kubernetes.oidc sets, too; remove one of them")
	}
	if n.isPlain() && !hasProvider && admitsAnyone(n.cfg) {
		n.problemIfNew("lets anyone call the Kubernetes API without credentials, since %s has no field anonymous; add this to its configuration: "+
			"anonymous: {enabled: true, conditions: [{path: /livez}, {path: /readyz}, {path: /healthz}]}", k8s.KubeAuthenticationConfig)
	}
}
