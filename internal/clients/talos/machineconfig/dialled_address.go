package machineconfig

import (
	"bytes"
	"slices"

	"github.com/siderolabs/talos/pkg/machinery/config/types/v1alpha1"

	"github.com/ichor-project/ichor/internal/secrets"
)

// WithAddress returns a machine config whose node has an address in the certificate of its machine API, also if no interface has it. The
// result is compressed if the config is. A config that names the address, or that has no main document, is returned as it is.
// kube-apiserver needs no such name: clients reach it at the endpoint. Error: Internal, without content, when the config cannot be read.
func WithAddress(config secrets.Value, address string) (secrets.Value, error) {
	cfg, err := ReadConfig(config.Reveal())
	if err != nil {
		return secrets.Value{}, err
	}
	cfg = cfg.Clone() // a clone does not have the bytes that were read
	added := false
	for _, doc := range cfg.Documents() {
		if m := machineSection(doc); m != nil {
			added = addSAN(m, address)
		}
	}
	if !added {
		return config, nil
	}
	raw, err := Encode(cfg)
	if err == nil && bytes.HasPrefix(config.Reveal(), gzipMagic) {
		raw, err = compress(raw)
	}
	return secrets.NewValue(raw), err
}

// NamesAddress reports whether machine.certSANs of a config has an address. Error: Internal, without content, when it cannot be read.
func NamesAddress(config secrets.Value, address string) (bool, error) {
	cfg, err := ReadConfig(config.Reveal())
	if err != nil {
		return false, err
	}
	return cfg.Machine() != nil && slices.Contains(cfg.Machine().Security().CertSANs(), address), nil
}

// addSAN reports whether it has added an address to machine.certSANs.
func addSAN(m *v1alpha1.MachineConfig, address string) bool {
	if address == "" || slices.Contains(m.MachineCertSANs, address) {
		return false
	}
	m.MachineCertSANs = append(m.MachineCertSANs, address)
	return true
}
