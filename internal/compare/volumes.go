package compare

import (
	"regexp"
	"strings"

	"github.com/siderolabs/talos/pkg/machinery/constants"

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

// providerPath is the field that turns on the encryption of a volume. idPrefix is what Talos puts before the name of a volume.
var (
	providerPath = regexp.MustCompile(`^(\w*)VolumeConfig\[([^\]]*)\]\.encryption\.provider$`)
	idPrefix     = map[string]string{"User": constants.UserVolumePrefix, "Raw": constants.RawVolumePrefix, "Swap": constants.SwapVolumePrefix}
)

// EncryptionChanges returns the ids of the volumes that only one of two machine configs encrypts, and whether the second one does.
// User volumes that the second one lacks are left out. Error: Internal when one cannot be read.
func EncryptionChanges(from, to secrets.Value) (map[string]bool, error) {
	was, err := configFields(from)
	if err != nil {
		return nil, err
	}
	will, err := configFields(to)
	if err != nil {
		return nil, err
	}
	was, will = was.inDocuments(), will.inDocuments()
	out := map[string]bool{}
	for _, path := range keys(was, will) {
		if m := providerPath.FindStringSubmatch(path); m != nil && differ(was, will, path) && (m[1] == "" || will.has(documentOf(path))) {
			out[idPrefix[m[1]]+m[2]] = will.at(path) != nil
		}
	}
	return out, nil
}
