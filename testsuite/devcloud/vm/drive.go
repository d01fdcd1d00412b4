package vm

import (
	"encoding/json"
	"errors"
	"net"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/ichor-project/ichor/testsuite/proc"
)

// writeDrive fills the folder that the machine sees as the config drive of OpenStack.
func (m *machine) writeDrive() error {
	var links, networks []object
	for _, c := range m.cards() {
		links = append(links, object{"id": c.tap, "type": "phy", "ethernet_mac_address": c.mac, "mtu": 1500})
		network := object{
			"id": c.tap, "link": c.tap, "type": "ipv4",
			"ip_address": c.address.Addr(), "netmask": net.IP(net.CIDRMask(c.address.Bits(), 32)),
		}
		if c.address.Contains(Gateway) {
			network["gateway"] = Gateway
		}
		networks = append(networks, network)
	}
	// Nothing answers at that name server, but without one Talos would choose its own.
	network, err := json.Marshal(object{"links": links, "networks": networks, "services": []object{{"type": "dns", "address": Gateway}}})
	if err != nil {
		return err
	}
	meta, err := json.Marshal(object{"hostname": m.server.Name, "uuid": m.server.UUID})
	if err != nil {
		return err
	}
	latest := filepath.Join(m.file(drive), "openstack", "latest")
	return errors.Join(
		os.MkdirAll(latest, 0o700),
		os.WriteFile(filepath.Join(latest, "meta_data.json"), meta, 0o600),
		os.WriteFile(filepath.Join(latest, "network_data.json"), network, 0o600),
		os.WriteFile(filepath.Join(latest, "user_data"), m.server.UserData, 0o600),
	)
}

// driveWait is how long a controller may miss the config drive before it counts as lost. The next step follows within
// a second where the processor is not emulated.
const driveWait = 45 * time.Second

// watchDrive works around a fault in Talos 1.13.5. Two of its controllers read the config drive: one for the network,
// one for the machine config. Each asks for a volume, and both name it alike (ReadFromVolume in its
// platform/internal/blockutils). If the second asks while the first puts the volume away, it waits for ever.
func (m *machine) watchDrive(qemu *proc.Process) {
	for fine := time.Now(); ; {
		select {
		case <-qemu.Done():
			return
		case <-time.After(2 * time.Second):
		}
		boot := lastBoot(strings.Join(m.Log(), "\n"))
		switch {
		case strings.Contains(boot, "service[kubelet](Running)"):
			return
		case !driveMissed(boot):
			fine = time.Now()
		case time.Since(fine) > driveWait:
			m.host.log.Warn("reset a machine that waits for its config drive", "server", m.server.Name)
			m.restart(qemu)
			return
		}
	}
}

// lastBoot returns the end of a console, from the last start of the firmware.
func lastBoot(console string) string {
	return console[max(0, strings.LastIndex(console, "BdsDxe: starting")):]
}

// driveMissed says whether Talos looks for its machine config, but only one controller has had the config drive, and
// has put it away.
func driveMissed(boot string) bool {
	return strings.Contains(boot, "] downloading config {") && strings.Count(boot, "found config disk (config-drive)") == 1 &&
		strings.Contains(boot, `"volume": "platform/config-2/config", "phase": "ready -> closed"`)
}
