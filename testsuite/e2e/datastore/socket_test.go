//go:build systems

package datastore

import (
	"bufio"
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"time"

	"sigs.k8s.io/yaml"

	"github.com/ichor-project/ichor/testsuite/devcloud/kube/pki"
	"github.com/ichor-project/ichor/testsuite/e2e/kinetest"
	"github.com/ichor-project/ichor/testsuite/promise"
	"github.com/ichor-project/ichor/testsuite/stack"
)

// socketAnswersOnlyTheAPIServer connects to the socket of a control plane, as a pod could that mounts its folder. The CAs are those of the export.
func socketAnswersOnlyTheAPIServer(s *kinetest.System) {
	var bundle struct {
		Certs map[string]struct{ Crt, Key []byte }
	}
	s.Must(yaml.Unmarshal(readExported(s, "secrets.yaml"), &bundle))
	roots := x509.NewCertPool()
	roots.AppendCertsFromPEM(bundle.Certs["etcd"].Crt)
	client := func(ca, name string) *tls.Config {
		config := &tls.Config{RootCAs: roots, ServerName: "127.0.0.1", NextProtos: []string{"h2"}}
		if ca == "" {
			return config
		}
		authority, err := pki.ParseAuthority(bundle.Certs[ca].Crt, bundle.Certs[ca].Key)
		s.Must(err)
		pair, err := authority.Issue(pki.Subject{CommonName: name})
		s.Must(err)
		certificate, err := tls.X509KeyPair(pair.Cert, pair.Key)
		s.Must(err)
		config.GetClientCertificate = func(*tls.CertificateRequestInfo) (*tls.Certificate, error) { return &certificate, nil }
		return config
	}

	sockets, err := filepath.Glob(filepath.Join(s.Dir(), "devcloud/volume-*/host/var/log/audit/kube/kine.sock"))
	if s.Must(err); len(sockets) != len(s.ControlPlanes()) {
		s.T.Fatalf("the sockets are %v, want one on each control plane", sockets)
	}
	folder, err := os.Open(filepath.Dir(sockets[0])) // its path is too long for the name of a socket
	s.Must(err)
	defer func() { s.Must(folder.Close()) }()
	socket := fmt.Sprintf("/proc/self/fd/%d/kine.sock", folder.Fd())

	if err := openGRPC(socket, client("etcd", "kube-apiserver")); err != nil {
		s.T.Fatalf("the API server's certificate gets no answer: %v", err)
	}
	for who, config := range map[string]*tls.Config{
		"without TLS":                          nil,
		"without a certificate":                client("", ""),
		"with a certificate of Kubernetes' CA": client("k8s", "kube-apiserver"),
		"with another certificate of etcd's":   client("etcd", "talos"),
	} {
		if err := openGRPC(socket, config); err == nil || os.IsTimeout(err) {
			promise.Secret.If(err == nil).Errorf(s.T, "a client %s is not refused: %v", who, err)
		}
	}
}

// openGRPC opens the tunnel, and succeeds if the server begins with the settings of HTTP/2. A nil config means no TLS.
func openGRPC(socket string, config *tls.Config) error {
	conn, err := net.Dial("unix", socket)
	if err != nil {
		return err
	}
	defer conn.Close() //nolint:errcheck // the result is known by then
	if err := conn.SetDeadline(time.Now().Add(stack.Patience)); err != nil {
		return err
	}
	if _, err := io.WriteString(conn, "CONNECT etcd.invalid:2379 HTTP/1.1\r\nHost: etcd.invalid\r\n\r\n"); err != nil {
		return err
	}
	if _, err := http.ReadResponse(bufio.NewReader(conn), &http.Request{Method: http.MethodConnect}); err != nil {
		return err
	}
	if config != nil {
		conn = tls.Client(conn, config)
	}
	if _, err := io.WriteString(conn, "PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n"); err != nil {
		return err
	}
	const settings = 4 // the type of the frame
	var header [9]byte
	if _, err := io.ReadFull(conn, header[:]); err != nil {
		return err
	}
	if header[3] != settings {
		return fmt.Errorf("it begins with %x", header)
	}
	return nil
}
