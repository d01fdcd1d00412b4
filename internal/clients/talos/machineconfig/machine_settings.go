package machineconfig

import (
	"slices"
	"strings"

	"github.com/siderolabs/talos/pkg/machinery/config/config"
	"github.com/siderolabs/talos/pkg/machinery/config/container"
	"github.com/siderolabs/talos/pkg/machinery/config/types/k8s"
	"github.com/siderolabs/talos/pkg/machinery/config/types/v1alpha1"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/secrets"
)

// WithMachineSettings returns a machine config with the volumes and the form of the node's name of another one. These cover all
// paths for which a machine is replaced. Volumes are taken together, since they share disks and have two forms. Error: Internal
// when a config cannot be read.
func WithMachineSettings(whole, of secrets.Value) (secrets.Value, error) {
	own, err := ReadConfig(whole.Reveal())
	if err != nil {
		return secrets.Value{}, err
	}
	other, err := ReadConfig(of.Reveal())
	if err != nil {
		return secrets.Value{}, err
	}
	docs := slices.DeleteFunc(slices.Clone(own.Documents()), isVolume)
	var older, newer *bool // registerWithFQDN in its two forms
	var encryption *v1alpha1.SystemDiskEncryptionConfig
	var disks []*v1alpha1.MachineDisk
	for _, doc := range other.Documents() {
		if isVolume(doc) {
			docs = append(docs, doc)
		}
		if node, ok := doc.(*k8s.KubeNodeConfigV1Alpha1); ok {
			newer = node.RegisterWithFQDNConfig
		}
		if m := machineSection(doc); m != nil {
			if encryption, disks = m.MachineSystemDiskEncryption, m.MachineDisks; m.MachineKubelet != nil {
				older = m.MachineKubelet.KubeletRegisterWithFQDN
			}
		}
	}
	for _, doc := range docs {
		if node, ok := doc.(*k8s.KubeNodeConfigV1Alpha1); ok {
			node.RegisterWithFQDNConfig = newer
		}
		if m := machineSection(doc); m != nil {
			if m.MachineSystemDiskEncryption, m.MachineDisks = encryption, disks; m.MachineKubelet != nil {
				m.MachineKubelet.KubeletRegisterWithFQDN = older
			}
		}
	}
	both, err := container.New(docs...)
	if err != nil {
		return secrets.Value{}, fault.New(fault.Internal, "exchange the volumes of a machine config", "%s", Explain(err))
	}
	raw, err := Encode(both)
	return secrets.NewValue(raw), err
}

func isVolume(doc config.Document) bool {
	return strings.Contains(doc.Kind(), "Volume") || doc.Kind() == "RAIDArrayConfig"
}

// machineSection returns that of the main document, and nil for others.
func machineSection(doc config.Document) *v1alpha1.MachineConfig {
	if main, ok := doc.(*v1alpha1.Config); ok {
		return main.MachineConfig
	}
	return nil
}
