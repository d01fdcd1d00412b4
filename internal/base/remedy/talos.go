package remedy

import (
	"fmt"
	"strings"
)

// The functions of this file take the address of a node, since the talosconfig of a cluster selects none.

func talosctl(address string, words ...string) Remedy {
	return "talosctl " + command("-n", address) + " " + command(words...)
}

// inTurn joins commands so that each runs only if the one before has succeeded.
func inTurn(commands ...Remedy) Remedy {
	texts := make([]string, len(commands))
	for i, c := range commands {
		texts[i] = string(c)
	}
	return Remedy(strings.Join(texts, " && "))
}

// KernelLog shows what a node does while it boots, and why it cannot pull an image.
func KernelLog(address string) Remedy { return talosctl(address, "dmesg") }

// InstallerLog shows the output of an installer that has failed.
func InstallerLog(address string) Remedy { return talosctl(address, "logs", "machined") }

// Services shows which services of a node do not run, and what they wait for.
func Services(address string) Remedy { return talosctl(address, "services") }

// RestartKubelet lets a node register again after its Node object was deleted.
func RestartKubelet(address string) Remedy { return talosctl(address, "service", "kubelet", "restart") }

// UpgradeSigned takes a node with Secure Boot through signed installers, in their order.
func UpgradeSigned(address string, images ...string) Remedy {
	var steps []Remedy
	for _, image := range images {
		steps = append(steps, talosctl(address, "upgrade", "--image", image))
	}
	return inTurn(steps...)
}

// RemoveEtcdMember removes a member whose machine is gone. The address is that of a member that stays.
func RemoveEtcdMember(address string, id uint64) Remedy {
	return talosctl(address, "etcd", "remove-member", fmt.Sprintf("%016x", id))
}

// FreeEtcdSpace ends the alarm NOSPACE. Each control plane has its own database, and talosctl defragments one at a time. Without addresses it has
// the placeholder Node.
func FreeEtcdSpace(addresses ...string) Remedy {
	if len(addresses) == 0 {
		addresses = []string{Node}
	}
	var steps []Remedy
	for _, a := range addresses {
		steps = append(steps, talosctl(a, "etcd", "defrag"))
	}
	return inTurn(append(steps, DisarmEtcd(addresses[0]))...)
}

// DisarmEtcd clears all alarms of etcd.
func DisarmEtcd(address string) Remedy { return talosctl(address, "etcd", "alarm", "disarm") }

// WipeEtcd empties a control plane that has only a part of a snapshot. It keeps its machine config.
func WipeEtcd(address string) Remedy {
	return talosctl(address, "reset", "--system-labels-to-wipe", "EPHEMERAL", "--graceful=false", "--reboot")
}
