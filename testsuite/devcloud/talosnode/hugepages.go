package talosnode

import (
	"fmt"
	"strconv"

	kernelparam "github.com/siderolabs/talos/pkg/machinery/kernel"
)

// hugePages are the pages that the kernel reserves when Talos has written the config's sysctls and sysfs, by their size
// in KiB. A machine has one NUMA node.
func hugePages(config *nodeConfig) map[int64]int64 {
	written := map[string]string{}
	for key, value := range config.provider.SysctlConfig() {
		written[(&kernelparam.Param{Key: kernelparam.Sysctl + "." + key}).Path()] = value
	}

	for key, value := range config.provider.SysfsConfig() {
		written[(&kernelparam.Param{Key: kernelparam.Sysfs + "." + key}).Path()] = value
	}

	var out map[int64]int64

	read := func(size int64, file string) {
		if pages, err := strconv.ParseInt(written[file], 10, 64); err == nil {
			if out == nil {
				out = map[int64]int64{}
			}

			out[size] = pages
		}
	}

	read(2<<10, "/proc/sys/vm/nr_hugepages")

	for _, size := range []int64{64, 2 << 10, 32 << 10, 1 << 20} {
		for _, folder := range []string{"/sys/kernel/mm", "/sys/devices/system/node/node0"} {
			read(size, fmt.Sprintf("%s/hugepages/hugepages-%dkB/nr_hugepages", folder, size))
		}
	}

	return out
}
