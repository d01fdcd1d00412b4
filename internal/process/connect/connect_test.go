package connect_test

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"math/big"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/process/connect"
)

// pair is a certificate of its own authority, with its key, as PEM.
func pair(t *testing.T, serial int64) (cert, key []byte) {
	t.Helper()
	secret, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		t.Fatal(err)
	}
	template := &x509.Certificate{
		SerialNumber: big.NewInt(serial), NotBefore: time.Now().Add(-time.Hour), NotAfter: time.Now().Add(time.Hour), DNSNames: []string{"localhost"},
	}
	der, err := x509.CreateCertificate(rand.Reader, template, template, secret.Public(), secret)
	if err != nil {
		t.Fatal(err)
	}
	secretDER, err := x509.MarshalPKCS8PrivateKey(secret)
	if err != nil {
		t.Fatal(err)
	}
	return pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der}), pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: secretDER})
}

func write(t *testing.T, path string, data []byte) {
	t.Helper()
	if err := os.WriteFile(path, data, 0o600); err != nil {
		t.Fatal(err)
	}
}

// A renewed certificate is shown by the next connection, without a restart, and
// one that is replaced by halves by none.
func TestACertificateIsReadForEachConnection(t *testing.T) {
	serverCert, serverKey := pair(t, 1)
	own, err := tls.X509KeyPair(serverCert, serverKey)
	if err != nil {
		t.Fatal(err)
	}
	ln, err := tls.Listen("tcp", "127.0.0.1:0", &tls.Config{Certificates: []tls.Certificate{own}, ClientAuth: tls.RequireAnyClientCert})
	if err != nil {
		t.Fatal(err)
	}
	serials := make(chan int64)
	go func() {
		defer close(serials)
		for {
			conn, err := ln.Accept()
			if err != nil {
				return
			}
			serial := int64(0)
			if c := conn.(*tls.Conn); c.HandshakeContext(t.Context()) == nil {
				serial = c.ConnectionState().PeerCertificates[0].SerialNumber.Int64()
			}
			serials <- serial
			if err := conn.Close(); err != nil {
				t.Error(err)
			}
		}
	}()

	dir := t.TempDir()
	cert, key, authority := filepath.Join(dir, "tls.crt"), filepath.Join(dir, "tls.key"), filepath.Join(dir, "ca.crt")
	c, k := pair(t, 101)
	write(t, cert, c)
	write(t, key, k)
	write(t, authority, serverCert)
	for name, v := range map[string]string{
		"TEMPORAL_CONFIG_FILE": filepath.Join(dir, "absent.toml"), "TEMPORAL_ADDRESS": ln.Addr().String(), "TEMPORAL_TLS_SERVER_NAME": "localhost",
		"TEMPORAL_TLS_CLIENT_CERT_PATH": cert, "TEMPORAL_TLS_CLIENT_KEY_PATH": key, "TEMPORAL_TLS_SERVER_CA_CERT_PATH": authority,
	} {
		t.Setenv(name, v)
	}
	opts, err := connect.Options("")
	if err != nil {
		t.Fatal(err)
	}
	shown := func() int64 {
		t.Helper()
		conn, err := (&tls.Dialer{Config: opts.ConnectionOptions.TLS}).DialContext(t.Context(), "tcp", opts.HostPort)
		if err != nil {
			t.Fatal(err)
		}
		serial := <-serials
		if err := conn.Close(); err != nil {
			t.Error(err)
		}
		return serial
	}
	if got := shown(); got != 101 {
		t.Errorf("the first connection shows %d", got)
	}
	c, k = pair(t, 202)
	write(t, cert, c)
	if got := shown(); got != 101 {
		t.Errorf("between the two files a connection shows %d", got)
	}
	write(t, key, k)
	if got := shown(); got != 202 {
		t.Errorf("after the renewal a connection shows %d", got)
	}
	if err := ln.Close(); err != nil {
		t.Error(err)
	}
	<-serials
}

func TestSettings(t *testing.T) {
	dir := t.TempDir()
	file := filepath.Join(dir, "temporal.toml")
	write(t, file, []byte("[profile.default]\nnamespace = \"mine\"\n[profile.bare]\n"))
	t.Setenv("TEMPORAL_CONFIG_FILE", file)
	for profile, want := range map[string][2]string{"": {"localhost:7233", "mine"}, "bare": {"localhost:7233", "default"}} {
		opts, err := connect.Options(profile)
		if err != nil || opts.HostPort != want[0] || opts.Namespace != want[1] {
			t.Errorf("profile %q: %s and %s, %v, want %v", profile, opts.HostPort, opts.Namespace, err, want)
		}
	}
	if _, err := connect.Options("absent"); !fault.Is(err, fault.Invalid) {
		t.Errorf("a profile that is not there: %v", err)
	}
	t.Setenv("TEMPORAL_TLS_CLIENT_CERT_PATH", filepath.Join(dir, "absent.crt"))
	t.Setenv("TEMPORAL_TLS_CLIENT_KEY_PATH", filepath.Join(dir, "absent.key"))
	if _, err := connect.Options(""); !fault.Is(err, fault.Invalid) {
		t.Errorf("a certificate that is not there: %v", err)
	}
}
