// Package pair runs the real Cluster Autoscaler with Ichor's provider, over mutual TLS.
package pair

import (
	"context"
	"encoding/json"
	"net"
	"os"
	"path/filepath"
	"time"

	"github.com/ichor-project/ichor/testsuite/autoscaler/certs"
	"github.com/ichor-project/ichor/testsuite/proc"
)

// Options say where the two programs are, and which cluster they scale.
type Options struct {
	// Bin is the folder of the programs. Dir gets certificates, and logs in its subfolder logs.
	Bin, Dir string
	// Env is the provider's environment.
	Env                 []string
	Cluster, Kubeconfig string
	// Flags are further flags of the autoscaler.
	Flags []string
}

func (o Options) path(name string) string { return filepath.Join(o.Dir, name) }

// Shortened are the times of a demonstration of scaling down; see
// docs/guides/autoscaler.md for those of real use.
var Shortened = []string{
	"--scale-down-delay-after-add=5s", "--scale-down-delay-after-delete=0s", "--scale-down-unneeded-time=10s",
	"--node-delete-delay-after-taint=0s", "--unremovable-node-recheck-timeout=5s",
}

// Start starts the provider and the autoscaler. The caller stops what it returns, also after an error.
func Start(ctx context.Context, o Options) (started []*proc.Process, err error) {
	listen, err := proc.FreeAddress()
	if err != nil {
		return nil, err
	}
	server, client, err := o.issue()
	if err != nil {
		return nil, err
	}
	metrics, err := proc.FreeAddress()
	if err != nil {
		return nil, err
	}
	provider, err := proc.Start(proc.Spec{
		Name: "provider", Path: filepath.Join(o.Bin, "ichor-grpcprovider"), Log: o.path("logs/provider.log"), Env: o.Env,
		Args: []string{
			"--cluster=" + o.Cluster, "--listen=" + listen, "--metrics-listen=" + metrics,
			"--tls-cert=" + server.Cert, "--tls-key=" + server.Key, "--tls-client-ca=" + server.CA,
		},
	})
	if err != nil {
		return nil, err
	}
	started = append(started, provider)
	if err := provider.WaitReady(ctx, 50*time.Millisecond, func(context.Context) error {
		c, err := net.DialTimeout("tcp", listen, time.Second)
		if err != nil {
			return err
		}
		return c.Close()
	}); err != nil {
		return started, err
	}
	_, port, err := net.SplitHostPort(listen)
	if err != nil {
		return started, err
	}
	body, err := json.Marshal(map[string]string{"address": net.JoinHostPort("localhost", port), "cert": client.Cert, "key": client.Key, "cacert": client.CA})
	if err != nil {
		return started, err
	}
	config := o.path("cloud-config.json")
	if err := os.WriteFile(config, body, 0o600); err != nil {
		return started, err
	}
	address, err := proc.FreeAddress()
	if err != nil {
		return started, err
	}
	autoscaler, err := proc.Start(proc.Spec{
		Name: "cluster-autoscaler", Path: filepath.Join(o.Bin, "tools/cluster-autoscaler"), Log: o.path("logs/cluster-autoscaler.log"),
		Args: append([]string{
			"--kubeconfig=" + o.Kubeconfig, "--cloud-provider=externalgrpc", "--cloud-config=" + config, "--leader-elect=false",
			"--address=" + address, "--namespace=kube-system", "--v=2", "--expander=least-waste",
			"--scan-interval=2s", "--ok-total-unready-count=100",
			"--skip-nodes-with-system-pods=false", "--startup-taint=node.cloudprovider.kubernetes.io/uninitialized",
		}, o.Flags...),
	})
	if err != nil {
		return started, err
	}
	return append(started, autoscaler), nil
}

func (o Options) issue() (server, client certs.Files, err error) {
	ca, err := certs.NewAuthority(o.Cluster)
	if err != nil {
		return server, client, err
	}
	for name, files := range map[string]*certs.Files{"provider": &server, "autoscaler": &client} {
		pair, err := ca.Issue(name, "localhost", "127.0.0.1")
		if err != nil {
			return server, client, err
		}
		dir := o.path(filepath.Join("tls", name))
		if err := os.MkdirAll(dir, 0o700); err != nil {
			return server, client, err
		}
		if *files, err = ca.Write(dir, pair); err != nil {
			return server, client, err
		}
	}
	return server, client, nil
}
