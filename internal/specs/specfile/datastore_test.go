package specfile

import (
	"context"
	"strings"
	"testing"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/model/cluster"
)

const database = "postgres://kine:" + secret + "@db.example.com/k8s"

func olderAPIServer(args string) string { return "cluster: {apiServer: {extraArgs: {" + args + "}}}" }

func newerAPIServer(args string) string {
	return document("KubeAPIServerConfig", "extraArgs: {"+args+"}")
}

func etcdWith(args string) string { return "cluster: {etcd: {extraArgs: {" + args + "}}}" }

// egressFile is a patch with a file that has one selection.
func egressFile(name, protocol string) string {
	return "machine: {files: [{path: /var/lib/egress/config.yaml, op: create, content: '{kind: EgressSelectorConfiguration, egressSelections: [{name: " +
		name + ", connection: {proxyProtocol: " + protocol + "}}]}'}]}\n"
}

func TestPatchesForAnotherDatastore(t *testing.T) {
	type row struct{ talos, patch, refused string }
	var rows []row
	for talos, apiServer := range map[string]func(string) string{oldTalos: olderAPIServer, newTalos: newerAPIServer} {
		overrides := func(value string) string { return apiServer("etcd-servers-overrides: " + value) }
		egress := func(name, protocol string) string {
			between := map[string]string{newTalos: "---\n"}[talos]
			return egressFile(name, protocol) + between + apiServer("egress-selector-config-file: /etc/egress/config.yaml")
		}
		for patch, refused := range map[string]string{
			"machine: {pods: [{apiVersion: v1, kind: Pod, metadata: {name: ichor-kine}}]}": "adds the static pod ichor-kine",
			apiServer("egress_selector_config_file: /var/log/audit//kube/egress.yaml"):     "names a file in /var/log/audit/kube",
			egress("Etcd", "HTTPConnect"): "egress selection etcd that is not Direct",
			egress("etcd", "Direct"):      "",
			egress("cluster", "GRPC"):     "",

			apiServer("etcd-servers: '" + database + "'"):     "flag etcd-servers of kube-apiserver",
			apiServer("etcd_servers: ['" + database + "']"):   "flag etcd-servers of kube-apiserver",
			apiServer("'etcd-servers=" + database + "?a': b"): "flag etcd-servers of kube-apiserver",
			apiServer("etcd-cafile: /" + secret):              "remove it; see " + cluster.DatastoreGuide,

			"cluster: {etcd: {$patch: delete}}":                                "neither etcd nor kube-apiserver",
			"cluster: {etcd: {image: 'mirror.example.com/etcd:v3.6.5'}}":       "",
			etcdWith("data-dir: /" + secret):                                   "flag data-dir of etcd",
			etcdWith("initial-cluster: 'a=" + database + "'"):                  "flag initial-cluster of etcd",
			etcdWith("quota-backend-bytes: '8589934592'"):                      "",
			"machine: {env: {ETCD_DATA_DIR: /" + secret + "}}":                 "flag data-dir of etcd",
			document("EnvironmentConfig", "variables: {ETCD_CONFIG_FILE: /a}"): "flag config-file of etcd",

			overrides("'/events#" + database + ";https://b:2379'"):                  "",
			overrides("'events.k8s.io/events#https://a:2379'"):                      "",
			overrides("'/secrets#" + database + "'"):                                "stores /secrets outside",
			overrides("'/events#https://a:2379,/pods#" + database + "'"):            "stores /pods outside",
			overrides("['apps/deployments#" + database + "', '/events#https://a']"): "stores apps/deployments outside",
			overrides("'" + database + "'"):                                         "is not a list of GROUP/RESOURCE",
			apiServer("etcd_servers_overrides: '/pods#" + database + "'"):           "stores /pods outside",
		} {
			rows = append(rows, row{talos, patch, refused})
		}
	}
	for _, tc := range rows {
		t.Run(tc.talos+" "+tc.patch, func(t *testing.T) {
			t.Parallel()
			problems, warnings := verdict(t, Reader{}, patchedSpec(tc.talos, planes, "machine: {sysctls: {a: b}}", tc.patch))
			wantReasons(t, warnings)
			if tc.refused == "" {
				wantReasons(t, problems)
				return
			}
			wantReasons(t, problems, tc.refused)
			wantReasons(t, problems, "spec.controlPlane.patches[1] (line ")
		})
	}
}

// The lists of Talos depend on its version, and on the form of the config.
func TestFlagsThatTalosDenies(t *testing.T) {
	const newOnOld = newTalos + ", contract: v1.13"
	proxy := func(args string) string { return "cluster: {proxy: {extraArgs: {" + args + "}}}" }
	for _, tc := range []struct{ talos, patch, refused string }{
		{oldTalos, "cluster: {controllerManager: {extraArgs: {root_ca_file: /a}}}", "root-ca-file of kube-controller-manager"},
		{newTalos, document("KubeSchedulerConfig", "extraArgs: {config: /a}"), "config of kube-scheduler"},
		{newTalos, document("KubeletConfig", "extraArgs: {cert_dir: /a}"), "cert-dir of kubelet"},
		{oldTalos, proxy("kubeconfig: /a"), "kubeconfig of kube-proxy"},
		{newOnOld, proxy("kubeconfig: /a"), "kubeconfig of kube-proxy"},
		{newOnOld, proxy("config: /a"), ""},
		{newTalos, document("KubeProxyConfig", "extraArgs: {config: /a}"), "config of kube-proxy"},
		{newOnOld, olderAPIServer("authentication-config: /a"), ""},
		{newTalos, newerAPIServer("authentication_config: /a"), "authentication-config of kube-apiserver"},
		{oldTalos, olderAPIServer("tls-min-version: VersionTLS13"), ""},
		{newOnOld, olderAPIServer("tls-min-version: VersionTLS13"), "tls-min-version of kube-apiserver"},
	} {
		t.Run(tc.talos+" "+tc.patch, func(t *testing.T) {
			t.Parallel()
			problems, _ := verdict(t, Reader{}, patchedSpec(tc.talos, planes, tc.patch))
			if tc.refused == "" {
				wantReasons(t, problems)
				return
			}
			wantReasons(t, problems, tc.refused)
		})
	}
}

func TestAClusterKeepsItsOverridesAndGetsNoMore(t *testing.T) {
	text := patchedSpec(oldTalos, planes, olderAPIServer("etcd-servers-overrides: '/pods#https://a'"))
	r := withCluster(t, text)
	problems, warnings := verdict(t, r, strings.Replace(text, "/pods#", "/secrets#https://a,/pods#", 1))
	wantReasons(t, problems, "stores /secrets outside")
	wantReasons(t, warnings, "the cluster has it already")
}

func TestNewProblemsOfAPublishedSpec(t *testing.T) {
	text := patchedSpec(oldTalos, planes, olderAPIServer("etcd-servers: '"+database+"', tls-min-version: VersionTLS13"))
	l, _ := Reader{}.Read(t.Context(), []byte(text))
	r, c := withCluster(t, text), l.WithDigests()
	finds := func(want ...string) {
		t.Helper()
		ifNew, err := r.NewProblems(t.Context(), c)
		if err != nil {
			t.Fatal(err)
		}
		wantReasons(t, ifNew, want...)
	}
	finds()
	c.Spec.Talos.Version = newTalos
	finds("tls-min-version")
	r.Record = nil
	finds("etcd-servers", "tls-min-version")

	r.Stored = func(context.Context, cluster.Source) ([]byte, error) {
		return nil, fault.New(fault.Invalid, "read", "it has another SHA-256")
	}
	finds()

	r.Stored = func(context.Context, cluster.Source) ([]byte, error) {
		return nil, fault.New(fault.Unavailable, "read", "no answer")
	}
	if _, err := r.NewProblems(t.Context(), c); !fault.Is(err, fault.Unavailable) {
		t.Errorf("without the store: %v", err)
	}
}
