//go:build systems

package kube

import (
	"os"
	"path/filepath"
	"testing"
)

// An API server gets the address of etcd, which is one of the host, only if no connection can go there.
func TestOnlyASocketOfTheMachineStandsForEtcd(t *testing.T) {
	t.Parallel()
	for selection, want := range map[string]struct{ selected, refused bool }{
		"{name: etcd, connection: {proxyProtocol: HTTPConnect, transport: {uds: {udsName: " + containerRoot + "/var/a.sock}}}}": {selected: true},
		"{name: etcd, connection: {proxyProtocol: HTTPConnect, transport: {uds: {udsName: /var/a.sock}}}}":                      {refused: true},
		"{name: etcd, connection: {proxyProtocol: HTTPConnect, transport: {tcp: {url: 'http://proxy.invalid'}}}}":               {refused: true},
		"{name: etcd, connection: {proxyProtocol: Direct}}":                                                                     {},
		"{name: cluster, connection: {proxyProtocol: GRPC, transport: {uds: {udsName: /var/a.sock}}}}":                          {},
	} {
		file := filepath.Join(t.TempDir(), "egress.yaml")
		if err := os.WriteFile(file, []byte("egressSelections: ["+selection+"]"), 0o600); err != nil {
			t.Fatal(err)
		}
		if selected, err := selectsEtcd(file); selected != want.selected || (err != nil) != want.refused {
			t.Errorf("%s: selected %t, error %v; want %+v", selection, selected, err, want)
		}
	}
}
