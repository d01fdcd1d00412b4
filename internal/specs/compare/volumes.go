package compare

import (
	"regexp"
	"strings"

	"github.com/siderolabs/talos/pkg/machinery/constants"

	"github.com/ichor-project/ichor/internal/clients/talos/machineconfig"
	"github.com/ichor-project/ichor/internal/model/cluster/live"
	"github.com/ichor-project/ichor/internal/secrets"
)

// asDocument turns a path of the older form of the encryption of system volumes into that of the newer one.
var asDocument = strings.NewReplacer(
	"machine.systemDiskEncryption.state", "VolumeConfig[STATE].encryption",
	"machine.systemDiskEncryption.ephemeral", "VolumeConfig[EPHEMERAL].encryption",
).Replace

// inDocuments returns the fields with the encryption of system volumes in its newer form.
func (f fields) inDocuments() fields {
	out := fields{}
	for path, v := range f {
		out[asDocument(path)] = v
	}
	return out
}

// encryptionPath is the encryption of a volume. idPrefix is what Talos puts before the name of a volume.
var (
	encryptionPath = regexp.MustCompile(`^(\w*)VolumeConfig\[([^\]]*)\]\.encryption`)
	idPrefix       = map[string]string{"User": constants.UserVolumePrefix, "Raw": constants.RawVolumePrefix, "Swap": constants.SwapVolumePrefix}
)

// Fit returns the config that a machine can take in place of the one that it runs, and the paths of the wanted one that only a new
// machine gets. If there are any, it keeps all such settings. encrypted says which of its open volumes are so; it is nil if that is
// not known. Error: Internal when a config cannot be read.
func Fit(running, wanted secrets.Value, encrypted map[string]bool) (config secrets.Value, lacks []string, err error) {
	was, will, err := fieldsOfBoth(running, wanted)
	if err != nil {
		return config, nil, err
	}
	for _, c := range configChanges(was, will, "") {
		if replaces(c) && !followsVolume(was.inDocuments(), will.inDocuments(), asDocument(c.Path), encrypted) {
			lacks = append(lacks, c.Path)
		}
	}
	if len(lacks) == 0 {
		return wanted, nil, nil
	}
	config, err = machineconfig.WithMachineSettings(wanted, running)
	return config, lacks, err
}

// replaces reports whether a change is made by replacing machines.
func replaces(c live.ConfigChange) bool {
	return c.Effect == live.ConfigNewMachine && ruleOf(c.Path, "").Why == ""
}

// followsVolume reports whether a path turns the encryption of a volume on or off that is so already, or that of a system volume
// which the running config has failed to open. An older release may have given the node a config that does not fit it.
func followsVolume(was, will fields, path string, encrypted map[string]bool) bool {
	m := encryptionPath.FindStringSubmatch(path)
	if m == nil || encrypted == nil || was.has(m[0]) == will.has(m[0]) {
		return false
	}
	if is, open := encrypted[idPrefix[m[1]]+m[2]]; open {
		return is == will.has(m[0])
	}
	return m[2] == constants.StatePartitionLabel || m[2] == constants.EphemeralPartitionLabel
}
