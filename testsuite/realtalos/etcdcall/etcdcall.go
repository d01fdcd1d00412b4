// Package etcdcall calls the etcd of a real control plane as a client, for what Talos' API does not offer. It encodes its few
// messages itself, so that Ichor's module does not need etcd's.
package etcdcall

import (
	"context"
	"crypto/tls"
	stdx509 "crypto/x509"
	"errors"
	"fmt"
	"iter"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials"
	"google.golang.org/protobuf/encoding/protowire"

	"github.com/siderolabs/crypto/x509"
	"go.yaml.in/yaml/v4"

	machinery "github.com/siderolabs/talos/pkg/machinery/config/generate/secrets"

	"github.com/ichor-project/ichor/internal/secrets"
)

// Port is that of etcd's clients.
const Port = 2379

// AddMember adds a voting member.
func AddMember(ctx context.Context, address string, bundle secrets.Value, peer string) error {
	// MemberAddRequest: its first field lists the URLs of the new member.
	_, err := call(ctx, address, bundle, "/etcdserverpb.Cluster/MemberAdd", text(1, peer))
	return err
}

// Put writes a key, as an API server would.
func Put(ctx context.Context, address string, bundle secrets.Value, key string) error {
	// PutRequest has the key and the value.
	_, err := call(ctx, address, bundle, "/etcdserverpb.KV/Put", append(text(1, key), text(2, "value")...))
	return err
}

// Keys returns the keys with a prefix of ASCII characters, and etcd's revision. The member answers from its own data, once that has all
// confirmed writes.
func Keys(ctx context.Context, address string, bundle secrets.Value, prefix string) (keys []string, revision uint64, err error) {
	// RangeRequest has the first key and the end of the range.
	out, err := call(ctx, address, bundle, "/etcdserverpb.KV/Range", append(text(1, prefix), text(2, prefix+"\xff")...))
	// RangeResponse has a header with the revision as its third field, and pairs of key and value.
	for header := range fields(out, 1) {
		for _, value := range fields(header, 3) {
			revision = value
		}
	}
	for pair := range fields(out, 2) {
		for key := range fields(pair, 1) {
			keys = append(keys, string(key))
		}
	}
	return keys, revision, err
}

// fields yields each occurrence of a field of a message: its bytes, or its number.
func fields(message []byte, wanted protowire.Number) iter.Seq2[[]byte, uint64] {
	return func(yield func([]byte, uint64) bool) {
		for rest := message; len(rest) > 0; {
			number, kind, n := protowire.ConsumeField(rest)
			if n < 0 {
				return
			}
			_, _, tag := protowire.ConsumeTag(rest)
			var body []byte
			value, _ := protowire.ConsumeVarint(rest[tag:])
			if kind == protowire.BytesType {
				body, _ = protowire.ConsumeBytes(rest[tag:])
			}
			if number == wanted && !yield(body, value) {
				return
			}
			rest = rest[n:]
		}
	}
}

// call makes a call with an encoded request, and returns the encoded response.
func call(ctx context.Context, address string, bundle secrets.Value, method string, request plain) (out plain, err error) {
	var parsed machinery.Bundle
	if err := yaml.Unmarshal(bundle.Reveal(), &parsed); err != nil {
		return nil, err
	}
	ca, err := x509.NewCertificateAuthorityFromCertificateAndKey(parsed.Certs.Etcd)
	if err != nil {
		return nil, err
	}
	// The clock of an emulated machine may be late.
	pair, err := x509.NewKeyPair(ca, x509.CommonName("talos"), x509.NotBefore(time.Now().Add(-time.Hour)), x509.NotAfter(time.Now().Add(time.Hour)),
		x509.KeyUsage(stdx509.KeyUsageDigitalSignature), x509.ExtKeyUsage([]stdx509.ExtKeyUsage{stdx509.ExtKeyUsageClientAuth}))
	if err != nil {
		return nil, err
	}
	roots := stdx509.NewCertPool()
	roots.AppendCertsFromPEM(parsed.Certs.Etcd.Crt)
	conn, err := grpc.NewClient(fmt.Sprintf("%s:%d", address, Port), grpc.WithTransportCredentials(credentials.NewTLS(&tls.Config{
		MinVersion: tls.VersionTLS12, RootCAs: roots, Certificates: []tls.Certificate{*pair.Certificate}, ServerName: "localhost",
	})))
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, conn.Close()) }()
	err = conn.Invoke(ctx, method, &request, &out, grpc.ForceCodec(codec{}))
	return out, err
}

// text encodes a field of a message.
func text(number protowire.Number, s string) plain {
	return protowire.AppendString(protowire.AppendTag(nil, number, protowire.BytesType), s)
}

// plain is an encoded message; codec leaves it as it is.
type plain []byte

type codec struct{}

func (codec) Name() string { return "proto" }

func (codec) Marshal(v any) ([]byte, error) {
	p, ok := v.(*plain)
	if !ok {
		return nil, fmt.Errorf("cannot encode a %T", v)
	}
	return *p, nil
}

func (codec) Unmarshal(data []byte, v any) error {
	p, ok := v.(*plain)
	if !ok {
		return fmt.Errorf("cannot decode a %T", v)
	}
	*p = data
	return nil
}
