package kube

import (
	"bytes"
	"crypto/sha256"
	"encoding/hex"
	"encoding/pem"
	"fmt"
	"slices"

	"github.com/ichor-project/ichor/testsuite/devcloud/guest"
	"github.com/ichor-project/ichor/testsuite/devcloud/kube/pki"
)

// authorities are the parsed keys of a control plane's machine config.
type authorities struct {
	cluster, aggregator *pki.Authority
	clusterKey          []byte
	accepted            []byte // the cluster's authorities, PEM
	serviceAccount      []byte
	tokenKeys           []byte // public keys, the one that signs first
}

func parseAuthorities(spec guest.ControlPlane) (authorities, error) {
	ca, err := pki.ParseAuthority(spec.CACert, spec.CAKey)
	if err != nil {
		return authorities{}, fmt.Errorf("cluster CA: %w", err)
	}
	aggregator, err := pki.ParseAuthority(spec.AggregatorCACert, spec.AggregatorCAKey)
	if err != nil {
		return authorities{}, fmt.Errorf("aggregator CA: %w", err)
	}
	key, err := pki.ParseKey(spec.ServiceAccount)
	if err != nil {
		return authorities{}, fmt.Errorf("service account key: %w", err)
	}
	public, err := pki.EncodePublicKey(key)
	if err != nil {
		return authorities{}, fmt.Errorf("service account key: %w", err)
	}
	private, err := pki.EncodeKey(key)
	if err != nil {
		return authorities{}, fmt.Errorf("service account key: %w", err)
	}
	out := authorities{
		cluster: ca, aggregator: aggregator, clusterKey: spec.CAKey, accepted: spec.AcceptedCAs,
		serviceAccount: private, tokenKeys: tokenKeys(public, spec.TokenKeys),
	}
	if len(out.accepted) == 0 {
		out.accepted = ca.PEM()
	}
	return out, nil
}

// tokenKeys joins public keys, each once.
func tokenKeys(own []byte, others [][]byte) []byte {
	out := slices.Clone(own)
	first, _ := pem.Decode(own)
	seen := [][]byte{first.Bytes}
	for _, other := range others {
		block, _ := pem.Decode(other)
		if block == nil || slices.ContainsFunc(seen, func(b []byte) bool { return bytes.Equal(b, block.Bytes) }) {
			continue
		}
		seen = append(seen, block.Bytes)
		out = append(out, pem.EncodeToMemory(block)...)
	}
	return out
}

// secretsOf tells the certificates and keys of control planes apart.
func secretsOf(spec guest.ControlPlane) string {
	sum := sha256.Sum256(bytes.Join(append([][]byte{
		spec.CACert, spec.CAKey, spec.AcceptedCAs, spec.AggregatorCACert, spec.AggregatorCAKey, spec.ServiceAccount, spec.Encryption,
		spec.AcceptedAggregatorCAs, []byte(spec.BootstrapToken),
	}, spec.TokenKeys...), []byte{0}))
	return hex.EncodeToString(sum[:])
}
