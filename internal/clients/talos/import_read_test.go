package talos

import (
	"strconv"
	"testing"

	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/testsuite/fixture/configtest"
)

func TestAnImportSeesEgressSelectors(t *testing.T) {
	const flag = "cluster: {apiServer: {extraArgs: {egress_selector_config_file: /var/egress.yaml}}}\n"
	selector := func(name, protocol string) string {
		content := "{kind: EgressSelectorConfiguration, egressSelections: [{name: " + name + ", connection: {proxyProtocol: " + protocol + "}}]}"
		return "machine: {files: [{path: /var/egress.yaml, op: create, permissions: 0o444, content: " + strconv.Quote(content) + "}]}\n"
	}
	for patch, want := range map[string]bool{
		flag:                                   true,
		flag + selector("etcd", "HTTPConnect"): true,
		flag + selector("etcd", "Direct"):      false,
		flag + selector("cluster", "GRPC"):     false,
		selector("etcd", "HTTPConnect"):        false,
	} {
		req := configtest.Request(t, configtest.Versions[0], cluster.RoleControlPlane)
		req.Patches = []cluster.Patch{{Field: "patch", Body: []byte(patch)}}
		if got := mustHave(ReadRunning(configtest.Render(t, req).UserData))(t).MayBypassEtcd; got != want {
			t.Errorf("%s: got %t", patch, got)
		}
	}
	for _, v := range configtest.Versions {
		req := configtest.Request(t, v, cluster.RoleControlPlane)
		req.Spec.Datastore = cluster.DatastoreKine
		if !mustHave(ReadRunning(configtest.Render(t, req).UserData))(t).MayBypassEtcd {
			t.Errorf("%s: a control plane with kine passes", v.Contract)
		}
	}
}

func mustHave[T any](v T, err error) func(*testing.T) T {
	return func(t *testing.T) T {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
		return v
	}
}
