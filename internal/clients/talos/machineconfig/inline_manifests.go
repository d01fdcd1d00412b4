package machineconfig

import "github.com/ichor-project/ichor/internal/secrets"

// InlineManifests returns the inline manifests of a complete config as one. Error: Internal, without content, when the config cannot be read.
func InlineManifests(machineConfig secrets.Value) (secrets.Value, error) {
	cfg, err := ReadConfig(machineConfig.Reveal())
	if err != nil {
		return secrets.Value{}, err
	}
	var out []byte
	for _, m := range cfg.K8sInlineManifestConfigs() {
		out = append(out, "---\n"+m.Contents()+"\n"...)
	}
	return secrets.NewValue(out), nil
}
