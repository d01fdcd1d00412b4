package talos

import (
	"fmt"
	"maps"
	"path"
	"slices"
	"strings"

	"github.com/siderolabs/talos/pkg/machinery/constants"

	"github.com/ichor-project/ichor/internal/cluster"
)

// files finds entries of machine.files at which the boot stops (Talos' task writeUserFiles).
func (n *inspection) files() {
	files, err := n.cfg.Machine().Files()
	if err != nil {
		return
	}
	const stops = "so nodes would not boot"
	created := map[string]bool{}
	for _, f := range files {
		name := f.Path()
		inVar := strings.HasPrefix(strings.TrimLeft(name, "/"), "var/")
		switch op := f.Op(); {
		case !slices.Contains([]string{"create", "overwrite", "append"}, op):
			n.flaw("machine.files: %s has no op that Talos knows, %s; write create, overwrite or append", name, stops)
		case op != "create" && inVar && !created[name]:
			n.flaw("machine.files: %s does not exist on a new machine, %s; write op: create", name, stops)
		case op == "create" && !inVar && path.Dir(name) != constants.ManifestsDirectory && name != "/etc/"+constants.CRICustomizationConfigPart:
			n.flaw("machine.files: %s is outside /var, where Talos creates no files, %s; move it, or write op: overwrite if Talos has that file", name, stops)
		}
		created[name] = true
	}
}

// flagsOfTalos are the flags that Talos sets itself and refuses only when it starts the component: the merge policies in its
// controllers/k8s, and the deny list in services/etcd.go. from and to are minors of Talos; 0 is no limit.
var flagsOfTalos = []struct {
	component string
	from, to  uint64
	flags     string
}{
	{component: "kubelet", flags: "bootstrap-kubeconfig cert-dir config container-runtime container-runtime-endpoint kubeconfig"},
	{component: "kube-apiserver", flags: `authorization-config client-ca-file encryption-provider-config etcd-cafile etcd-certfile etcd-keyfile
		etcd-servers kubelet-client-certificate kubelet-client-key proxy-client-cert-file proxy-client-key-file requestheader-client-ca-file
		service-account-key-file service-account-signing-key-file tls-cert-file tls-private-key-file`},
	{component: "kube-apiserver", from: 14, flags: "tls-min-version"},
	{component: "kube-controller-manager", flags: `authentication-kubeconfig authorization-kubeconfig cluster-signing-cert-file
		cluster-signing-key-file root-ca-file service-account-private-key-file`},
	{component: "kube-scheduler", flags: "authentication-kubeconfig authorization-kubeconfig config kubeconfig"},
	{component: "kube-proxy", to: 13, flags: "kubeconfig"},
	{component: "etcd", flags: `auto-tls cert-file client-cert-auth data-dir key-file listen-client-urls listen-peer-urls name peer-auto-tls
		peer-cert-file peer-client-cert-auth peer-key-file peer-trusted-ca-file trusted-ca-file`},
	{component: "etcd", to: 13, flags: `experimental-compact-hash-check-enabled experimental-initial-corrupt-check
		experimental-watch-progress-notify-interval`},
	{component: "etcd", from: 14, flags: "feature-gates listen-client-http-urls tls-min-version watch-progress-notify-interval"},
}

// deniedFlags finds flags with which Talos does not start a component.
func (n *inspection) deniedFlags() {
	all := flagsOf(n.cfg)
	if n.onControlPlane() {
		all = append(all, cluster.ComponentFlags{Component: "etcd", Args: n.cfg.Cluster().Etcd().ExtraArgs()})
	}
	for _, c := range all {
		for _, own := range flagsOfTalos {
			if own.component != c.Component || n.talos.Minor < own.from || own.to > 0 && n.talos.Minor > own.to {
				continue
			}
			for name := range strings.FieldsSeq(own.flags) {
				if _, set := c.Args[name]; set {
					n.flaw("sets the flag %s of %s, which Talos keeps for itself, so it would not start %[2]s; remove it", name, c.Component)
				}
			}
		}
	}
}

// podSecurity finds an exemption that is listed twice, with which kube-apiserver exits. Patches append to these lists, and
// Talos' own has kube-system.
func (n *inspection) podSecurity() {
	for _, plugin := range n.cfg.K8sAdmissionControlPluginConfigs() {
		exemptions, _ := plugin.Configuration()["exemptions"].(map[string]any)
		if plugin.Name() != "PodSecurity" || !n.onControlPlane() {
			continue
		}
		for _, list := range slices.Sorted(maps.Keys(exemptions)) {
			entries, _ := exemptions[list].([]any)
			seen := map[string]int{}
			for _, e := range entries {
				if seen[fmt.Sprint(e)]++; seen[fmt.Sprint(e)] == 2 {
					n.flaw("PodSecurity has %v twice in exemptions.%s, so kube-apiserver would not start; remove it: a patch adds to that list", e, list)
				}
			}
		}
	}
}
