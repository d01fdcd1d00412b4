package main

import (
	"bytes"
	"crypto/aes"
	"crypto/cipher"
	"crypto/ed25519"
	"crypto/hkdf"
	"crypto/sha256"
	"crypto/tls"
	"crypto/x509"
	"encoding/base64"
	"errors"
	"fmt"
	"net/url"
	"os"
	"path/filepath"
	"strings"
)

const (
	sealedURLVariable = "KINE_SEALED_URL"
	// caVariable has the certificates that verify the database's, in PEM.
	caVariable = "KINE_DATABASE_CA"
	// apiServerName is the common name of the certificate that Talos gives kube-apiserver for etcd.
	apiServerName = "kube-apiserver"
)

type settings struct {
	clusterUID, keysFile, folder, urlFile string
	// data and generation are set for SQLite.
	data       string
	generation int
}

// keys are the server's, and the CA of its clients.
type keys struct {
	server tls.Certificate
	ca     *x509.Certificate
}

func readKeys(name string) (keys, error) {
	pair, err := tls.LoadX509KeyPair(name, name)
	if err != nil {
		return keys{}, fmt.Errorf("read the keys: %w", err)
	}
	if len(pair.Certificate) != 2 {
		return keys{}, fmt.Errorf("%s must have two certificates, the server's and the CA's", name)
	}
	ca, err := x509.ParseCertificate(pair.Certificate[1])
	return keys{server: pair, ca: ca}, err
}

// serverConfig accepts the API server only. The CA also signs the certificates of etcd's members and of Talos.
func (k keys) serverConfig() *tls.Config {
	clients := x509.NewCertPool()
	clients.AddCert(k.ca)
	return &tls.Config{
		MinVersion: tls.VersionTLS13, NextProtos: []string{"h2"}, Certificates: []tls.Certificate{k.server},
		ClientAuth: tls.RequireAndVerifyClientCert, ClientCAs: clients,
		VerifyConnection: func(c tls.ConnectionState) error {
			if len(c.PeerCertificates) == 0 || c.PeerCertificates[0].Subject.CommonName != apiServerName {
				return errors.New("the client is not " + apiServerName)
			}
			return nil
		},
	}
}

// open decrypts what internal/clients/talos/machineconfig/kine_keys.go has sealed.
func (k keys) open(sealed string) ([]byte, error) {
	private, ok := k.server.PrivateKey.(ed25519.PrivateKey)
	if !ok {
		return nil, errors.New("the server's key is not Ed25519")
	}
	key, err := hkdf.Key(sha256.New, private.Seed(), nil, "ichor-kine url", 32)
	if err != nil {
		return nil, err
	}
	block, err := aes.NewCipher(key)
	if err != nil {
		return nil, err
	}
	aead, err := cipher.NewGCM(block)
	if err != nil {
		return nil, err
	}
	raw, err := base64.StdEncoding.DecodeString(sealed)
	if err != nil || len(raw) < aead.NonceSize() {
		return nil, errors.New("it is missing or damaged")
	}
	plain, err := aead.Open(nil, raw[:aead.NonceSize()], raw[aead.NonceSize():], nil)
	return bytes.TrimRight(plain, "\x00"), err
}

// database returns the one of the URL. No error repeats that.
func (s settings) database(k keys, seen *seen) (database, error) {
	from := sealedURLVariable
	raw, err := k.open(os.Getenv(from))
	if s.urlFile != "" {
		from = s.urlFile
		raw, err = os.ReadFile(from)
	}
	if err != nil {
		return nil, fmt.Errorf("read %s: %w", from, err)
	}
	text := strings.TrimSpace(string(raw))
	if s.generation > 0 {
		return newSQLite(s, text, seen)
	}
	text, err = s.postgresURL(from, text)
	return postgresDatabase{url: text, clusterUID: s.clusterUID, seen: seen}, err
}

// postgresURL completes a URL, with a file for the CA if there is one.
func (s settings) postgresURL(from, text string) (string, error) {
	u, err := url.Parse(text)
	if err != nil || u.Scheme != "postgres" && u.Scheme != "postgresql" {
		return "", fmt.Errorf("%s has no URL of the form postgres://USER:PASSWORD@HOST/DATABASE", from)
	}
	q := u.Query()
	if !q.Has("sslmode") {
		q.Set("sslmode", "verify-full")
	}
	if ca := os.Getenv(caVariable); ca != "" {
		q.Set("sslrootcert", filepath.Join(s.folder, "kine-database-ca.pem"))
		if err := replaceFile(q.Get("sslrootcert"), []byte(ca)); err != nil {
			return "", err
		}
	}
	u.RawQuery = q.Encode()
	return u.String(), nil
}
