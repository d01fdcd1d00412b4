package check

import (
	"cmp"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/siderolabs/talos/pkg/machinery/config"
	"github.com/siderolabs/talos/pkg/machinery/config/configloader"

	"github.com/ichor-project/ichor/internal/base/remedy"
	"github.com/ichor-project/ichor/internal/clients/talos/machineconfig"
	"github.com/ichor-project/ichor/internal/clients/talos/pki"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/cluster/input"
	person "github.com/ichor-project/ichor/testsuite/advice"
)

// olderForms has values for the paths of movedSettings, in which BOOL stands for both true and false.
var olderForms = map[string][]string{
	"machine.time.disabled":                           {"BOOL"},
	"machine.time.bootTimeout":                        {"7m"},
	"machine.time":                                    {"{disabled: BOOL, servers: [192.0.2.1, a.test]}", "{servers: [/dev/ptp0]}"},
	"machine.network.nameservers":                     {"[192.0.2.7, '2001:db8::7']"},
	"machine.network.searchDomains":                   {"[a.test]"},
	"machine.network.disableSearchDomain":             {"BOOL"},
	"machine.features.hostDNS":                        {"{enabled: BOOL, forwardKubeDNSToHost: BOOL}", "{forwardKubeDNSToHost: BOOL}"},
	"machine.features.kubePrism":                      {"{enabled: BOOL}", "{enabled: BOOL, port: 7446}"},
	"machine.nodeLabels":                              {"{b: 'BOOL', c: 1.10, node.kubernetes.io/exclude-from-external-load-balancers: {$patch: delete}}"},
	"machine.nodeAnnotations":                         {"{a: 'b, c: d'}"},
	"machine.nodeTaints":                              {"{a: 'b:NoSchedule'}"},
	"machine.kubelet.nodeIP":                          {"{validSubnets: ['!10.0.0.9/32']}"},
	"machine.kubelet.registerWithFQDN":                {"BOOL"},
	"machine.kubelet.skipNodeRegistration":            {"BOOL"},
	"machine.kubelet.credentialProviderConfig":        {"{kind: CredentialProviderConfig, providers: [{name: a}]}"},
	"machine.kubelet.extraConfig":                     {"{serializeImagePulls: BOOL, maxPods: 9}"},
	"machine.kubelet.clusterDNS":                      {"[10.96.0.11]"},
	"machine.kubelet":                                 {"{defaultRuntimeSeccompProfileEnabled: BOOL, extraArgs: {v: '7'}, extraConfig: {maxPods: 9}}"},
	"machine.controlPlane.controllerManager.disabled": {"BOOL"},
	"machine.controlPlane.scheduler.disabled":         {"BOOL"},
	"cluster.allowSchedulingOnControlPlanes":          {"BOOL"},
	"cluster.allowSchedulingOnMasters":                {"BOOL"},
	"cluster.network.cni.flannel":                     {"{kubeNetworkPoliciesEnabled: BOOL}, name: flannel"},
	"cluster.network.cni":                             {"{name: flannel}", "{name: none}"},
	"cluster.network.podSubnets":                      {"[10.244.0.0/16, 'fd00:10:244::/56'], serviceSubnets: [10.96.0.0/12, 'fd00:10:96::/112']"},
	"cluster.network.serviceSubnets":                  {"[10.96.0.0/12, 'fd00:20:96::/112'], podSubnets: [10.244.0.0/16, 'fd00:20:244::/56']"},
	"cluster.network.dnsDomain":                       {"a.test"},
	"cluster.proxy.disabled":                          {"BOOL"},
	"cluster.proxy.mode":                              {"iptables"},
	"cluster.proxy":                                   {"{disabled: BOOL, extraArgs: {v: '7'}}"},
	"cluster.coreDNS.disabled":                        {"BOOL"},
	"cluster.coreDNS.image":                           {"a.test/coredns:v1"},
	"cluster.discovery":                               {"{enabled: BOOL}", "{registries: {service: {disabled: BOOL, endpoint: 'https://a.test/'}}}"},
	"cluster.apiServer.certSANs":                      {"[a.test]"},
	"cluster.apiServer.admissionControl":              {"[{name: A, configuration: {on: BOOL}}, {name: B, configuration: {b: c}}]"},
	"cluster.apiServer.auditPolicy":                   {"{kind: Policy, omitManagedFields: BOOL}"},
	"cluster.apiServer.authorizationConfig":           {"[{name: node, type: Node}, {name: rbac, type: RBAC}, {name: a, type: Webhook, webhook: {b: c}}]"},
	"cluster.apiServer":                               {"{extraArgs: {profiling: 'BOOL'}}"},
	"cluster.controllerManager":                       {"{extraArgs: {profiling: 'BOOL'}}"},
	"cluster.scheduler":                               {"{extraArgs: {profiling: 'BOOL'}}"},
}

// settingsOf lists what Talos reads from a config, in whatever form that has it.
func settingsOf(c config.Provider) []string {
	var out []string
	add := func(name string, values ...any) { out = append(out, fmt.Sprintln(name, values)) }
	if r := c.NetworkResolverConfig(); r != nil {
		add("resolver", r.Resolvers(), r.SearchDomains().ValueOrZero(), r.DisableSearchDomain())
	}
	if host := c.NetworkHostDNSConfig(); host != nil && host.HostDNSEnabled() {
		add("host DNS", host.ForwardKubeDNSToHost(), host.ResolveMemberNames())
	}
	node, kubelet := c.K8sNodeConfig(), c.K8sKubeletConfig()
	if p := c.K8sKubePrismConfig(); p != nil {
		add("KubePrism", p.Port())
	}
	add("node", node.Labels(), node.Annotations(), node.Taints(), node.NodeIP().ValidSubnets(), node.RegisterWithFQDN(), node.SkipNodeRegistration())
	add("kubelet", kubelet.ExtraConfig(), kubelet.ExtraArgs(), kubelet.ClusterDNS(), kubelet.DefaultRuntimeSeccompProfileEnabled())
	if p := c.K8sCredentialProviderConfig(); p != nil && len(p.Configuration()) > 0 {
		add("credential provider", p.Configuration())
	}
	if f := c.K8sFlannelCNIConfig(); f != nil {
		add("Flannel", f.KubeNetworkPoliciesEnabled())
	}
	proxy, dns := c.K8sProxyConfig(), c.K8sCoreDNSConfig()
	add("network", c.K8sNetworkConfig().DNSDomain(), proxy.Enabled(), cmp.Or(proxy.Mode(), "nftables"), proxy.ExtraArgs(), dns.Enabled(), dns.Image())
	add("ranges", c.K8sNetworkConfig().PodCIDRs(), c.K8sNetworkConfig().ServiceCIDRs())
	for _, d := range c.DiscoveryServiceConfigs() {
		add("discovery", d.Endpoint())
	}
	for _, p := range c.K8sAdmissionControlPluginConfigs() {
		add("admission", p.Name(), p.Configuration())
	}
	for _, a := range c.K8sAuthorizerConfigs() {
		if a.Type() == "Webhook" { // the others are there by default
			add("authorizer", a.Name(), a.Webhook())
		}
	}
	api, manager, scheduler := c.K8sAPIServerConfig(), c.K8sControllerManagerConfig(), c.K8sSchedulerConfig()
	add("API server", api.CertSANs(), api.ExtraArgs(), c.K8sAuditPolicyConfig().Configuration())
	add("controllers", manager.Enabled(), manager.ExtraArgs(), scheduler.Enabled(), scheduler.ExtraArgs())
	return out
}

func timeOf(c config.Provider) []string {
	t := c.NetworkTimeSyncConfig()
	servers := t.Servers()
	if len(servers) == 0 {
		servers = []string{"time.cloudflare.com"}
	}
	return []string{fmt.Sprint(t.Disabled(), t.BootTimeout(), servers)}
}

// renderer returns a function that gives the config of a control plane with patches.
func renderer(t *testing.T, contract string) func(patches ...string) config.Provider {
	bundle, err := pki.NewBundle(contract, time.Unix(0, 0))
	if err != nil {
		t.Fatal(err)
	}
	req := machineconfig.RenderRequest{
		Bundle: bundle, Cluster: cluster.Ref{Name: "demo"}, Endpoint: "https://192.0.2.1:6443", Role: cluster.RoleControlPlane, NodeName: "a",
		Pinned: cluster.Pinned{Contract: contract, TalosVersion: "v1.14.1", KubernetesVersion: "v1.35.2"},
		Spec:   cluster.Spec{Network: cluster.Network{CIDR: "10.0.0.0/24"}},
	}
	if req.Base, err = machineconfig.RenderBase(req); err != nil {
		t.Fatal(err)
	}
	return func(patches ...string) config.Provider {
		req.Patches = nil
		for _, p := range patches {
			req.Patches = append(req.Patches, cluster.Patch{Field: p, Body: []byte(p)})
		}
		out, err := machineconfig.Render(req)
		if err != nil {
			t.Fatal(err)
		}
		return load(t, string(out.UserData.Reveal()))
	}
}

func load(t *testing.T, text string) config.Provider {
	c, err := configloader.NewFromBytes([]byte(text))
	if err != nil {
		t.Fatal(err)
	}
	return c
}

func adviceFor(patch string) input.Problems {
	return adviseForms(splitContract, map[string][]byte{"patch": []byte(patch)}, input.Problems{{Field: "patch"}})
}

// followed returns the patches that people write after the advice: those that have to come earlier, and one with all documents.
func followed(advice input.Problems) (patches []string) {
	var docs []string
	for _, p := range advice {
		for _, m := range regexp.MustCompile(`(write the patch as|an earlier patch is) (\{[^;]*\})`).FindAllStringSubmatch(p.Reason, -1) {
			if m[1] == "write the patch as" {
				docs = append(docs, m[2])
			} else {
				patches = append(patches, m[2])
			}
		}
	}
	if len(docs) == 0 {
		return nil
	}
	return append(patches, strings.Join(docs, "\n---\n"))
}

// rewrite requires that the last of the advised patches is shown as a remedy, and needs no advice itself.
func rewrite(t *testing.T, patch string, advised []string) {
	t.Helper()
	if len(advised) == 0 {
		return
	}
	last := advised[len(advised)-1]
	document, _, _ := strings.Cut(last, "\n")
	person.Follow(t, person.Person{
		Sees: func() string { return adviceFor(patch).Error() },
		Types: func([]string) string {
			patch = last
			return ""
		},
	}, "in Ichor's configs", remedy.WritePatch(document))
}

func TestAdvisedPatchesRenderTheSameSettings(t *testing.T) {
	older, newer := renderer(t, "v1.13"), renderer(t, "v1.14")
	for _, m := range movedSettings {
		if len(olderForms[m.path]) == 0 && !m.noForm {
			t.Errorf("%s has no test", m.path)
		}
		for _, value := range olderForms[m.path] {
			for _, value := range slices.Compact([]string{strings.ReplaceAll(value, "BOOL", "true"), strings.ReplaceAll(value, "BOOL", "false")}) {
				patch := strings.ReplaceAll(m.path, ".", ": {") + ": " + value + strings.Repeat("}", strings.Count(m.path, "."))
				advice := adviceFor(patch)
				rewrite(t, patch, followed(advice))
				var got, want []string
				if advised := newer(followed(advice)...); m.always { // no base config takes the older form
					got, want = timeOf(advised), timeOf(load(t, "version: v1alpha1\n"+patch))
				} else {
					got, want = settingsOf(advised), settingsOf(older(patch))
				}
				if len(advice) == 0 || !slices.Equal(got, want) {
					t.Errorf("%s\n%v\ngives %v\nwant  %v", patch, advice, except(got, want), except(want, got))
				}
			}
		}
	}
}

func except(list, other []string) []string {
	return slices.DeleteFunc(slices.Clone(list), func(s string) bool { return slices.Contains(other, s) })
}

func TestAdviceRepeatsNoSecret(t *testing.T) {
	got := adviceFor(`cluster: {apiServer: {env: {A: s3cr3t}, extraArgs: {v: "7", oidc-client-secret: s3cr3t, url: "https://a:s3cr3t@a.test"}}}`).Error()
	if strings.Contains(got, "s3cr3t") || !strings.Contains(got, `v: "7"`) || !strings.Contains(got, "replace each placeholder") {
		t.Error(got)
	}
}

func TestAdviceForTheOlderContractTurnsTheValueRound(t *testing.T) {
	patch := "{apiVersion: v1alpha1, kind: KubeProxyConfig, enabled: false}"
	want := settingsOf(renderer(t, "v1.14")(patch))
	person.Follow(t, person.Person{
		Sees: func() string {
			return adviseForms(oldestTalos, map[string][]byte{"patch": []byte(patch)}, input.Problems{{Field: "patch"}}).Error()
		},
		Types: func(words []string) string {
			patch = strings.ReplaceAll(words[1], ".", ": {") + " " + words[2] + strings.Repeat("}", strings.Count(words[1], "."))
			return ""
		},
	}, "needs Talos v1.14", remedy.WriteOlderSettings("cluster.proxy.disabled: true"))
	if got := settingsOf(renderer(t, "v1.13")(patch)); !slices.Equal(got, want) {
		t.Errorf("%s gives %v, want %v", patch, except(got, want), except(want, got))
	}
}
