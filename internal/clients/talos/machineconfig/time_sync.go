package machineconfig

import (
	"github.com/blang/semver/v4"
	"github.com/siderolabs/talos/pkg/machinery/config/config"
	netdoc "github.com/siderolabs/talos/pkg/machinery/config/types/network"
	"github.com/siderolabs/talos/pkg/machinery/constants"

	"github.com/ichor-project/ichor/internal/secrets"
)

// timeSync asks for plain NTP from the server that Talos uses by default. The
// default of Talos 1.14 adds NTS, whose key exchange needs TCP port 4460 and
// holds up the boot where a network blocks it. Older versions do not know the
// switch.
func timeSync(talos semver.Version) config.Document {
	doc := netdoc.NewTimeSyncConfigV1Alpha1()
	doc.TimeNTP = &netdoc.NTPConfig{Servers: []string{constants.DefaultNTPServer}}
	if talos.GE(semver.Version{Major: 1, Minor: 14}) {
		off := false
		doc.TimeNTP.UseNTS = &off
	}
	return doc
}

// UsesDefaultTime reports whether a node with a machine config sets its clock, and has no time server from that config.
// Error: Internal, without content, when the config cannot be read.
func UsesDefaultTime(machineConfig secrets.Value) (bool, error) {
	cfg, err := ReadConfig(machineConfig.Reveal())
	if err != nil {
		return false, err
	}
	t := cfg.NetworkTimeSyncConfig()
	return t == nil || !t.Disabled() && len(t.Servers()) == 0, nil
}
