package talos

import (
	"maps"
	"slices"
	"strings"

	coreconfig "github.com/siderolabs/talos/pkg/machinery/config"

	"github.com/ichor-project/ichor/internal/cluster"
)

// flagsOfTalos are the flags that Talos sets itself and refuses only when it starts the component: the merge policies in its
// controllers/k8s, and the deny list in services/etcd.go. from and to are minors of Talos; 0 is no limit. A row with only is for
// some configs.
var flagsOfTalos = []struct {
	component string
	from, to  uint64
	only      func(coreconfig.Provider) bool
	flags     string
}{
	{component: "kubelet", flags: "bootstrap-kubeconfig cert-dir config container-runtime container-runtime-endpoint kubeconfig"},
	{component: "kube-apiserver", flags: `authorization-config client-ca-file encryption-provider-config etcd-cafile etcd-certfile etcd-keyfile
		etcd-servers kubelet-client-certificate kubelet-client-key proxy-client-cert-file proxy-client-key-file requestheader-client-ca-file
		service-account-key-file service-account-signing-key-file tls-cert-file tls-private-key-file`},
	{component: "kube-apiserver", from: 14, flags: "tls-min-version"},
	{component: "kube-apiserver", flags: "authentication-config", only: func(c coreconfig.Provider) bool {
		return c.K8sAPIServerConfig().UseAuthenticationConfig()
	}},
	{component: "kube-controller-manager", flags: `authentication-kubeconfig authorization-kubeconfig cluster-signing-cert-file
		cluster-signing-key-file root-ca-file service-account-private-key-file`},
	{component: "kube-scheduler", flags: "authentication-kubeconfig authorization-kubeconfig config kubeconfig"},
	{component: "kube-proxy", flags: "kubeconfig", only: func(c coreconfig.Provider) bool { return !c.K8sProxyConfig().UseConfigFile() }},
	{component: "kube-proxy", flags: "config", only: func(c coreconfig.Provider) bool { return c.K8sProxyConfig().UseConfigFile() }},
	{component: "etcd", flags: `auto-tls cert-file client-cert-auth data-dir key-file listen-client-urls listen-peer-urls name peer-auto-tls
		peer-cert-file peer-client-cert-auth peer-key-file peer-trusted-ca-file trusted-ca-file`},
	{component: "etcd", to: 13, flags: `experimental-compact-hash-check-enabled experimental-initial-corrupt-check
		experimental-watch-progress-notify-interval`},
	{component: "etcd", from: 14, flags: "feature-gates listen-client-http-urls tls-min-version watch-progress-notify-interval"},
}

// deniedFlags finds flags that Talos keeps for itself. It does not start a component with one. Another spelling gets past
// Talos, and competes with its value.
func (n *inspection) deniedFlags() {
	all := flagsOf(n.cfg)
	if n.onControlPlane() {
		all = append(all, cluster.ComponentFlags{Component: "etcd", Args: n.etcdFlags()})
	}
	for _, c := range all {
		given := asRead(c.Args)
		for _, own := range flagsOfTalos {
			if own.component != c.Component || n.talos.Minor < own.from || own.to > 0 && n.talos.Minor > own.to || own.only != nil && !own.only(n.cfg) {
				continue
			}
			for name := range strings.FieldsSeq(own.flags) {
				if _, set := given[name]; !set {
					continue
				}
				see := ""
				if strings.HasPrefix(name, "etcd-") {
					see = "; " + seeDatastore
				}
				n.flaw("sets the flag %s of %s, which Talos reserves, so %[2]s would not work; remove it%s", name, c.Component, see)
			}
		}
	}
}

// asRead returns flags as a component reads them. Talos writes --KEY=VALUE whatever the key is, and Kubernetes takes an
// underscore in a name for a hyphen.
func asRead(args map[string][]string) map[string][]string {
	out := map[string][]string{}
	for _, key := range slices.Sorted(maps.Keys(args)) {
		name, _, _ := strings.Cut(key, "=")
		name = strings.ReplaceAll(name, "_", "-")
		values := out[name]
		for _, v := range args[key] {
			_, v, _ = strings.Cut(key+"="+v, "=")
			values = append(values, v)
		}
		out[name] = values
	}
	return out
}
