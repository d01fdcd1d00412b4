package specfile

import (
	"context"
	"errors"
	"io/fs"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/cluster/input"
	"github.com/ichor-project/ichor/internal/model/preset"
)

const (
	oldTalos, newTalos = "v1.13.5", "v1.14.1"
	planes, workers    = "flavor: flex-4-2", "max: 3"
	secret             = "s3cr3t"
)

// patchedSpec is a valid spec with patches behind the text at.
func patchedSpec(talos, at string, patches ...string) string {
	var list []string
	for _, p := range patches {
		list = append(list, "{inline: "+strconv.Quote(p)+"}")
	}
	text := string(spec("inline: '"+strings.TrimSpace(manifest)+"'")) + "  nodeGroups: [{name: web, flavor: flex-8-4, min: 1, max: 3}]\n"
	text = strings.Replace(text, oldTalos, talos, 1)
	return strings.Replace(text, at, at+", patches: ["+strings.Join(list, ", ")+"]", 1)
}

func verdict(t *testing.T, r Reader, text string) (problems, warnings input.Problems) {
	t.Helper()
	l, err := r.Read(t.Context(), []byte(text))
	if err != nil && !errors.As(err, &problems) {
		t.Fatal(err)
	}
	if strings.Contains(problems.Error()+l.Warnings.Error(), secret) {
		t.Errorf("a value is repeated: %v %v", problems, l.Warnings)
	}
	return problems, l.Warnings
}

func wantReasons(t *testing.T, got input.Problems, want ...string) {
	t.Helper()
	ok := len(got) == len(want)
	for i := 0; ok && i < len(want); i++ {
		ok = strings.Contains(got[i].String(), want[i])
	}
	if !ok {
		t.Errorf("got %v\nwant %q", got, want)
	}
}

func document(kind, rest string) string {
	return "{apiVersion: v1alpha1, kind: " + kind + ", " + rest + "}"
}

func TestPatchesGetAroundNoRule(t *testing.T) {
	kubelet := func(text string) string { return "machine: {kubelet: {" + text + "}}" }
	file := func(path, op string) string {
		return "machine: {files: [{path: " + path + ", op: " + op + ", permissions: 0o644, content: '${A}'}]}"
	}
	for _, tc := range []struct{ talos, at, patch, refused, warned string }{
		{oldTalos, oldTalos, document("RegistryAuthConfig", "name: r.example.com, username: a, password: '${s3cr3t}'"), "password is a placeholder", ""},
		{oldTalos, workers, "machine: {env: {A: 'http://${s3cr3t}:80'}}", "", "machine.env.A seems to have a placeholder"},
		{oldTalos, workers, "machine: {env: {A: “s3cr3t”}}", "", "curly quotes"},
		{oldTalos, workers, "machine: {network: {hostname: s3cr3t}}", "Ichor names the nodes", ""},
		{oldTalos, workers, document("HostnameConfig", "hostname: s3cr3t"), "Ichor names the nodes", ""},
		{newTalos, workers, document("KubeletConfig", "extraArgs: {hostname-override: s3cr3t}"), "Ichor names the nodes", ""},
		{oldTalos, workers, kubelet("extraArgs: {node-ip: 10.200.0.9}"), "node-ip", ""},
		{oldTalos, workers, kubelet("extraConfig: {providerID: s3cr3t}"), "provider ID", ""},
		{oldTalos, workers, kubelet("skipNodeRegistration: true"), "from registering", ""},
		{oldTalos, oldTalos, "cluster: {externalCloudProvider: {enabled: false}}", "cloud provider off", ""},
		{oldTalos, workers, "machine: {nodeLabels: {ichor.dev/group: a}}", "label ichor.dev/group is reserved", ""},
		{newTalos, planes, document("KubeNodeConfig", "labels: {topology.kubernetes.io/zone: a}"), "set by the cloud controller manager", ""},
		{oldTalos, workers, kubelet("extraArgs: {node-labels: 'a=b c'}"), "not a label value", ""},
		{oldTalos, workers, kubelet("extraConfig: {registerWithTaints: [{key: a, effect: Never}]}"), "taint a must be NoSchedule", ""},
		{oldTalos, oldTalos, "cluster: {network: {podSubnets: [10.200.0.0/16]}}", "overlaps with 10.200.0.0/24", ""},
		{newTalos, newTalos, document("KubeNetworkConfig", "serviceSubnets: [10.244.0.0/20]"), "overlaps with 10.244.0.0/16", ""},
		{oldTalos, oldTalos, "cluster: {network: {podSubnets: [10.32.0.0/16]}}", "", "a different range than spec.network.podCIDR"},
		{oldTalos, workers, kubelet("nodeIP: {validSubnets: [0.0.0.0/0]}"), "", "choose an address in 0.0.0.0/0"},
		{
			oldTalos, workers, document("NetworkRuleConfig", "name: a, portSelector: {ports: [1-60000], protocol: tcp}, ingress: [{subnet: 0.0.0.0/0}]"),
			"opens the machine API (port 50000) to the whole internet", "",
		},
		{oldTalos, workers, document("NetworkRuleConfig", "name: ichor-machine-api, $patch: delete"), "closes the machine API", ""},
		{oldTalos, planes, document("NetworkRuleConfig", "name: ichor-etcd, $patch: delete"), "closes etcd", ""},
		{oldTalos, planes, "cluster: {controlPlane: {localAPIServerPort: 443}}", "from port 6443", ""},
		{oldTalos, workers, kubelet("image: 'example.com/kubelet:v1.35.0'"), "", "another version than spec.kubernetes.version"},
		{oldTalos, workers, "machine: {install: {image: 'example.com/installer:v1.12.0'}}", "", "have no effect"},
		{oldTalos, workers, document("VolumeConfig", "name: EPHEMERAL, provisioning: {minSize: 80GiB}"), "does not fit on the disk of web", ""},
		{oldTalos, workers, file("/etc/mine.conf", "create"), "outside /var", ""},
		{oldTalos, workers, file("/var/mine.conf", "append"), "does not exist on a new machine", ""},
		{oldTalos, workers, file("/var/mine.conf", "write"), "no op that Talos knows", ""},
		{oldTalos, workers, file("/var/mine.conf", "create"), "", ""},
		{oldTalos, workers, file("/etc/cri/conf.d/20-customization.part", "create"), "", ""},
		{oldTalos, workers, kubelet("extraArgs: {cert-dir: s3cr3t}"), "flag cert-dir of kubelet", ""},
		{newTalos, planes, document("KubeAPIServerConfig", "extraArgs: {encryption-provider-config: s3cr3t}"), "Talos reserves", ""},
		{oldTalos, planes, "cluster: {etcd: {extraArgs: {data-dir: s3cr3t}}}", "flag data-dir of etcd", ""},
		{oldTalos, planes, "cluster: {etcd: {extraArgs: {election-timeout: '5000'}}}", "", ""},
		{oldTalos, workers, kubelet("extraConfig: {maxPod: 200}"), "did you mean maxPods?", ""},
		{newTalos, workers, document("KubeletConfig", "config: {somethingNew: 1}"), "field somethingNew of kubelet, which does not exist", ""},
		{oldTalos, workers, kubelet("extraConfig: {maxPods: '200'}"), "a whole number without quotes", ""},
		{oldTalos, workers, kubelet("extraConfig: {systemReserved: {cpu: 1}}"), "with numbers in quotes", ""},
		{oldTalos, workers, kubelet("extraConfig: {systemReserved: {memory: 1GB}}"), "is not a quantity", ""},
		{oldTalos, workers, kubelet("extraConfig: {evictionSoft: {memory.available: 1Gi}}"), "without a grace period", ""},
		{oldTalos, workers, kubelet("extraConfig: {imageGCHighThresholdPercent: 70}"), "set both", ""},
		{oldTalos, workers, kubelet("extraArgs: {image-gc-high-threshold: '70'}"), "set both", ""},
		{oldTalos, workers, kubelet("extraConfig: {imageGCHighThresholdPercent: 70}, extraArgs: {image-gc-low-threshold: '50'}"), "", ""},
		{oldTalos, workers, kubelet("extraConfig: {evictionSoft: {a: 9%}}, extraArgs: {eviction-soft-grace-period: a=1m}"), "", ""},
		{oldTalos, workers, kubelet("extraConfig: {maxPods: 200, shutdownGracePeriod: 1m, kubeReserved: {cpu: '1'}, serverTLSBootstrap: true}"), "", ""},
		{
			oldTalos, planes, "cluster: {apiServer: {admissionControl: [{name: PodSecurity, configuration: {exemptions: {namespaces: [kube-system]}}}]}}",
			"kube-system twice", "",
		},
		{oldTalos, planes, "cluster: {inlineManifests: [{name: a, contents: 'password: s3cr3t'}]}", "is not a Kubernetes object", ""},
	} {
		t.Run(tc.refused+tc.warned, func(t *testing.T) {
			problems, warnings := verdict(t, Reader{}, patchedSpec(tc.talos, tc.at, "machine: {sysctls: {a: b}}", tc.patch, "machine: {sysctls: {a: c}}"))
			for _, list := range []struct {
				got  input.Problems
				want string
			}{{problems, tc.refused}, {warnings, tc.warned}} {
				if list.want == "" {
					wantReasons(t, list.got)
					continue
				}
				wantReasons(t, list.got, list.want)
				wantReasons(t, list.got, "patches[1] (line ")
			}
		})
	}
}

func TestOnlyTheResultOfAllPatchesCounts(t *testing.T) {
	problems, _ := verdict(t, Reader{}, patchedSpec(oldTalos, workers,
		"machine: {kubelet: {extraConfig: {imageGCHighThresholdPercent: 70}}}", "machine: {kubelet: {extraConfig: {imageGCLowThresholdPercent: 60}}}"))
	wantReasons(t, problems)
}

func TestAllProblemsInOneAnswer(t *testing.T) {
	text := patchedSpec(oldTalos, workers, "machine: {network: {hostname: a}, noSuch: 1}", "- op: add", "cluster: {noSuch: 1}",
		"machine: {kubelet: {extraConfig: {maxPod: 1}}}")
	text = strings.NewReplacer(", adminCIDRs: [192.0.2.0/24]", "", "10.200.0.0/24", "wrong", "name: web", "name: Web, labels: {a: b c}").Replace(text)
	problems, _ := verdict(t, Reader{}, text)
	wantReasons(t, problems, "network.cidr", "adminCIDRs", "DNS label", "label value", "is a list", "Ichor names the nodes", "machine.noSuch",
		"cluster.noSuch", "maxPods")
}

// Each older form is refused with a form that is valid, and with the older contract as a choice.
func TestAdviceForOlderFormsWorks(t *testing.T) {
	form := regexp.MustCompile(`write the patch as (\{.*\})`)
	for _, older := range []string{
		"cluster: {network: {cni: {name: none}}}", "cluster: {proxy: {disabled: true}}", "cluster: {proxy: {mode: ipvs}}",
		"cluster: {proxy: {extraArgs: {v: '2'}}}", "cluster: {network: {dnsDomain: a.example}}", "cluster: {coreDNS: {disabled: true}}",
		"cluster: {discovery: {enabled: false}}", "cluster: {allowSchedulingOnControlPlanes: true}", "cluster: {apiServer: {certSANs: [a]}}",
		"cluster: {apiServer: {extraArgs: {v: '2'}}}",
		"cluster: {apiServer: {auditPolicy: {apiVersion: audit.k8s.io/v1, kind: Policy, rules: [{level: None}]}}}",
		"cluster: {apiServer: {admissionControl: [{name: PodSecurity, configuration: {defaults: {enforce: restricted}}}]}}",
		"cluster: {apiServer: {authorizationConfig: [{name: rbac, type: RBAC}]}}",
		"cluster: {controllerManager: {extraArgs: {v: '2'}}}", "cluster: {scheduler: {extraArgs: {v: '2'}}}",
		"machine: {network: {nameservers: [192.0.2.53]}}", "machine: {network: {searchDomains: [a.example]}}",
		"machine: {network: {disableSearchDomain: true}}", "machine: {features: {hostDNS: {enabled: true}}}",
		"machine: {features: {kubePrism: {port: 7446}}}", "machine: {nodeAnnotations: {a: b}}", "machine: {kubelet: {registerWithFQDN: true}}",
		"machine: {kubelet: {nodeIP: {validSubnets: [10.200.0.0/25]}}}", "machine: {kubelet: {clusterDNS: [10.96.0.11]}}",
		"machine: {kubelet: {extraArgs: {v: '2'}}}", "machine: {kubelet: {credentialProviderConfig: {kind: CredentialProviderConfig}}}",
	} {
		t.Run(older, func(t *testing.T) {
			problems, _ := verdict(t, Reader{}, patchedSpec(newTalos, newTalos, older))
			wantReasons(t, problems, "write the patch as", "you can write contract: v1.13")
			m := form.FindStringSubmatch(problems.Error())
			if m == nil {
				return
			}
			at := newTalos
			if strings.Contains(problems[0].Reason, "spec.controlPlane.patches") {
				at = planes
			}
			problems, _ = verdict(t, Reader{}, patchedSpec(newTalos, at, m[1]))
			wantReasons(t, problems)
		})
	}
	problems, _ := verdict(t, Reader{}, patchedSpec(newTalos, newTalos, "cluster: {network: {cni: {name: none}}, proxy: {disabled: true}}"))
	wantReasons(t, problems, "kind: KubeFlannelCNIConfig, $patch: delete}", "kind: KubeProxyConfig, enabled: false}", "permanently")
	problems, _ = verdict(t, Reader{}, patchedSpec(newTalos, newTalos, "machine: {kubelet: {extraMounts: [{source: /var/a, destination: /var/a}]}}"))
	wantReasons(t, problems, "extraMounts has no form in the config contract v1.14", "contract: v1.13")
}

func TestPatchesOfPresetsAreValid(t *testing.T) {
	for name, p := range preset.All() {
		if len(p.Patches)+len(p.Ports)+len(p.Volume) == 0 {
			continue
		}
		for _, talos := range []string{oldTalos, newTalos} {
			charts := &fakeCharts{err: fs.ErrNotExist}
			absent := Reader{Charts: Charts{Fetch: charts.Fetch, Render: charts.Render}}
			problems, warnings := verdict(t, absent, patchedSpec(talos, workers)+"  addons: [{preset: "+name+"}]\n")
			// Without its chart the addon itself is refused.
			if problems = slices.DeleteFunc(problems, func(p input.Problem) bool { return strings.HasPrefix(p.Field, "spec.addons") }); len(problems) > 0 {
				t.Errorf("%s with Talos %s: %v", name, talos, problems)
			}
			wantReasons(t, warnings)
		}
	}
}

// withCluster returns a reader whose store has the cluster of a spec, whatever is wrong with it.
func withCluster(t *testing.T, text string) Reader {
	t.Helper()
	l, _ := Reader{}.Read(t.Context(), []byte(text))
	return Reader{
		Record: func(context.Context, string) (cluster.Record, error) {
			return cluster.Record{Phase: cluster.PhaseReady, Spec: l.WithDigests().Spec}, nil
		},
		Stored: func(_ context.Context, s cluster.Source) ([]byte, error) {
			for _, body := range l.Documents {
				if cluster.Digest(body) == s.SHA256 {
					return body, nil
				}
			}
			return nil, fault.New(fault.NotFound, "read", "there is no such document")
		},
	}
}

func TestAClusterKeepsWhatItHas(t *testing.T) {
	name := document("HostnameConfig", "hostname: a")
	r := withCluster(t, patchedSpec(oldTalos, workers, name))
	problems, warnings := verdict(t, r, patchedSpec(newTalos, workers, "machine: {kubelet: {extraConfig: {maxPods: 9}}}", name+"\n---\ndebug: true"))
	wantReasons(t, problems)
	wantReasons(t, warnings, "the cluster has it already")

	problems, _ = verdict(t, r, patchedSpec(oldTalos, workers, name, "machine: {env: {A: '${A}'}}"))
	wantReasons(t, problems, "placeholder")
	problems, _ = verdict(t, r, patchedSpec(oldTalos, planes, name))
	wantReasons(t, problems, "Ichor names the nodes")
	problems, _ = verdict(t, r, patchedSpec(newTalos, workers, document("KubeletConfig", "config: {maxPods: 9}")))
	wantReasons(t, problems, "with v1.13, write machine.kubelet.extraConfig")

	r.Record = func(context.Context, string) (cluster.Record, error) {
		return cluster.Record{}, fault.New(fault.Unavailable, "read", "no answer")
	}
	if _, err := r.Read(t.Context(), []byte(patchedSpec(oldTalos, workers, name))); !fault.Is(err, fault.Unavailable) || errors.As(err, &problems) {
		t.Errorf("without the store: %v", err)
	}
	problems, _ = verdict(t, r, patchedSpec(oldTalos, workers, "debug: true"))
	wantReasons(t, problems)
}

func TestRoomOfPodsForNodes(t *testing.T) {
	const small = "cluster: {network: {podSubnets: [10.32.0.0/23]}}"
	for _, flag := range []string{"node-cidr-mask-size: '27'", "allocate-node-cidrs: 'false'"} {
		problems, _ := verdict(t, Reader{}, patchedSpec(oldTalos, oldTalos, small, "cluster: {controllerManager: {extraArgs: {"+flag+"}}}"))
		wantReasons(t, problems)
	}
	problems, _ := verdict(t, Reader{}, patchedSpec(newTalos, newTalos,
		document("KubeNetworkConfig", "podSubnets: [10.32.0.0/23], nodeCIDRMaskSizeIPv4: 27")))
	wantReasons(t, problems)

	text := patchedSpec(oldTalos, oldTalos, small)
	problems, _ = verdict(t, Reader{}, text)
	wantReasons(t, problems, "too small")
	problems, _ = verdict(t, withCluster(t, text), strings.Replace(text, workers, "max: 2", 1))
	wantReasons(t, problems)
}
