package machineconfig

import (
	"maps"
	"regexp"
	"slices"
	"strconv"
	"strings"

	coreconfig "github.com/siderolabs/talos/pkg/machinery/config"
	"github.com/siderolabs/talos/pkg/machinery/kernel"

	"github.com/ichor-project/ichor/internal/model/cluster"
)

// defaultHugePageKiB is the size of the pages that a sysctl counts in Talos' kernels.
const defaultHugePageKiB = 2048

// hugePagesFile matches the files that set a number of huge pages: for the default size, for one size, and for one size
// on one NUMA node (Linux, admin-guide/mm/hugetlbpage).
var hugePagesFile = regexp.MustCompile(
	`^/(?:proc/sys/vm|sys/(?:kernel/mm|devices/system/node/(node[0-9]+))/hugepages/hugepages-([1-9][0-9]{0,7})kB)/nr_hugepages(?:_mempolicy)?$`)

// hugePages returns the huge pages that a config reserves, by size. The kernel arguments of machine.install do not count: a
// new machine boots its image as it is, and only an installation writes them.
func hugePages(cfg coreconfig.Provider) []cluster.Amount {
	whole, byNode := map[int64]int64{}, map[int64]int64{}
	for kind, params := range map[string]map[string]string{kernel.Sysctl: cfg.SysctlConfig(), kernel.Sysfs: cfg.SysfsConfig()} {
		for key, value := range params {
			m := hugePagesFile.FindStringSubmatch((&kernel.Param{Key: kind + "." + key}).Path())
			pages, err := strconv.ParseUint(strings.TrimSpace(value), 0, 24)
			if m == nil || err != nil {
				continue
			}
			size, err := strconv.ParseInt(m[2], 10, 64)
			if err != nil {
				size = defaultHugePageKiB
			}
			if m[1] != "" {
				byNode[size] += int64(pages)
			}
			whole[size] = max(whole[size], byNode[size], int64(pages))
		}
	}
	var out []cluster.Amount
	for _, size := range slices.Sorted(maps.Keys(whole)) {
		out = append(out, cluster.Amount{Name: cluster.HugePages(size << 10), Value: whole[size] * size << 10})
	}
	return out
}
