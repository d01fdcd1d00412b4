package remedy

import "fmt"

// SetInPool changes a setting of a machine in the file of its pool.
func SetInPool(machine, field, value string) Remedy {
	return Remedy(fmt.Sprintf("set %s: %q for %s in the pool", field, value, machine))
}

// BootFrom replaces the Talos on a machine of a pool. An ISO does not start beside an installed Talos.
func BootFrom(machine, iso string, installed bool) Remedy {
	if installed {
		return Remedy("wipe the system disk of " + machine + ", and boot it from " + iso)
	}
	return Remedy("boot " + machine + " from " + iso)
}

// TrustMachine stores the fingerprint that the console of a machine shows in maintenance mode.
func TrustMachine(machine string) Remedy {
	return ichor("machines", "trust", machine+"=FINGERPRINT", "-f", File)
}

// ForgetMachine drops what the store has about a machine that no group has.
func ForgetMachine(machine string) Remedy { return ichor("machines", "forget", machine) }

// AddAdminRange lets a range through the firewall of the nodes.
func AddAdminRange(cidr string) Remedy { return Remedy("add " + cidr + " to spec.network.adminCIDRs") }
