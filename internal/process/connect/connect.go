// Package connect reaches Temporal with the settings of the temporal CLI: the
// TEMPORAL_* variables and its configuration file. It also classifies the errors of
// Temporal's API.
package connect

import (
	"cmp"
	"context"
	"crypto/tls"
	"sync"

	"go.temporal.io/api/workflowservice/v1"
	"go.temporal.io/sdk/client"
	"go.temporal.io/sdk/contrib/envconfig"

	"github.com/ichor-project/ichor/internal/base/fault"
)

// Options are the settings of a profile, of the default one if it is empty. The
// address and the namespace are always set. A client certificate that is named by
// files is read for each connection. Invalid when the settings make no sense.
func Options(profile string) (client.Options, error) {
	const op = "read the settings of Temporal"
	p, err := envconfig.LoadClientConfigProfile(envconfig.LoadClientConfigProfileOptions{ConfigFileProfile: profile})
	if err != nil {
		return client.Options{}, fault.Wrap(fault.Invalid, op, err)
	}
	opts, err := p.ToClientOptions(envconfig.ToClientOptionsRequest{})
	if err != nil {
		return client.Options{}, fault.Wrap(fault.Invalid, op, err)
	}
	opts.HostPort = cmp.Or(opts.HostPort, client.DefaultHostPort)
	opts.Namespace = cmp.Or(opts.Namespace, client.DefaultNamespace)
	if c := opts.ConnectionOptions.TLS; c != nil && p.TLS != nil && p.TLS.ClientCertPath != "" && len(c.Certificates) == 1 {
		pair := &files{cert: p.TLS.ClientCertPath, key: p.TLS.ClientKeyPath, last: &c.Certificates[0]}
		c.Certificates, c.GetClientCertificate = nil, pair.read
	}
	return opts, nil
}

// files are a client certificate and its key. Certificates of a cluster live for
// days or weeks, workers for longer.
type files struct {
	cert, key string

	mu   sync.Mutex
	last *tls.Certificate
}

// read fits tls.Config. While the files do not fit together, because only one of
// them was replaced yet, it answers with the last ones that did.
func (f *files) read(*tls.CertificateRequestInfo) (*tls.Certificate, error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if now, err := tls.LoadX509KeyPair(f.cert, f.key); err == nil {
		f.last = &now
	}
	return f.last, nil
}

// Ready returns a check of whether Temporal answers for a namespace. Its general
// health check names no namespace, and is refused to API keys.
func Ready(c client.Client, namespace string) func(context.Context) error {
	return func(ctx context.Context) error {
		_, err := c.WorkflowService().DescribeNamespace(ctx, &workflowservice.DescribeNamespaceRequest{Namespace: namespace})
		return err
	}
}
