package upgradeplan

import (
	"fmt"

	"github.com/ichor-project/ichor/internal/model/cluster"
)

// etcdMinors are the minors of etcd 3 that the minors of Talos 1 contain. Patch releases of Talos do not
// change them.
//
// Source: DefaultEtcdVersion in pkg/machinery/constants of each release.
var etcdMinors = map[int]int{10: 5, 11: 6, 12: 6, 13: 6, 14: 7}

const firstTalos, lastTalos = 10, 14

// etcdOf returns the minor of etcd 3 in a minor of Talos 1. For a newer Talos than the known ones it is
// the last known one, which may refuse a rollback that would work.
func etcdOf(talos int) int { return etcdMinors[min(max(talos, firstTalos), lastTalos)] }

// EtcdOf returns the minor of etcd in a version of Talos, such as 3.7 for v1.14.1; empty for what is no version.
func EtcdOf(talos string) string {
	v, ok := cluster.ParseVersion(talos)
	if !ok {
		return ""
	}
	return fmt.Sprintf("3.%d", etcdOf(int(v.Minor)))
}

// EtcdReadableAfterRollback reports whether a control plane can read its etcd data after it has booted
// its other slot, and why not. etcd refuses data of a newer minor than its own.
//
// runs is the running version of Talos. other is the version in the other slot; empty when it is not
// known, and then it counts as one minor older. storage is the version of the data; empty when etcd does
// not report it, and then it is that of the running Talos.
func EtcdReadableAfterRollback(runs, other, storage string) (bool, string) {
	now, ok := cluster.ParseVersion(runs)
	if !ok {
		return false, fmt.Sprintf("%q is not a version of Talos, so the version of etcd in the other slot is not known", runs)
	}
	before := int(now.Minor) - 1
	if other != "" {
		v, ok := cluster.ParseVersion(other)
		if !ok {
			return false, fmt.Sprintf("%q is not a version of Talos; write it as v1.14.0", other)
		}
		before = int(v.Minor)
	}
	data := etcdOf(int(now.Minor))
	if v, ok := cluster.ParseVersion(storage); ok {
		data = int(v.Minor)
	}
	if have := etcdOf(before); have < data {
		return false, fmt.Sprintf("the data of etcd has version 3.%d, which etcd 3.%[3]d of Talos 1.%[2]d cannot read", data, before, have)
	}
	return true, ""
}
