package cluster

import (
	"maps"
	"math"
	"regexp"
	"slices"
	"strconv"
	"strings"
)

// Amount is how much a node has of a resource: bytes of huge pages, or a number of devices.
type Amount struct {
	Name  string `json:"name"`
	Value int64  `json:"value"`
}

// HugePagesPrefix begins the names of huge pages in Kubernetes, which end with the size of a page.
const HugePagesPrefix = "hugepages-"

// HugePages returns the name of the resource for pages of a size in bytes, for example hugepages-2Mi.
func HugePages(size int64) string {
	unit := ""
	for _, next := range []string{"Ki", "Mi", "Gi", "Ti"} {
		if size%1024 == 0 {
			size, unit = size/1024, next
		}
	}
	return HugePagesPrefix + strconv.FormatInt(size, 10) + unit
}

// IsHugePages reports whether the resource is a part of the node's memory.
func (a Amount) IsHugePages() bool { return strings.HasPrefix(a.Name, HugePagesPrefix) }

// Amounts returns the resources of a valid group, sorted by name.
func (g NodeGroup) Amounts() []Amount {
	var out []Amount
	for _, name := range slices.Sorted(maps.Keys(g.Resources)) {
		value, _ := ParseQuantity(g.Resources[name])
		out = append(out, Amount{Name: name, Value: value})
	}
	return out
}

var (
	quantity      = regexp.MustCompile(`^([0-9]+)(|[kMGT]|[KMGT]i)$`)
	quantityUnits = map[string]int64{"": 1, "k": 1e3, "M": 1e6, "G": 1e9, "T": 1e12, "Ki": 1 << 10, "Mi": 1 << 20, "Gi": 1 << 30, "Ti": 1 << 40}
)

// ParseQuantity reads a whole quantity of Kubernetes.
func ParseQuantity(s string) (int64, bool) {
	m := quantity.FindStringSubmatch(s)
	if m == nil {
		return 0, false
	}
	n, err := strconv.ParseInt(m[1], 10, 64)
	unit := quantityUnits[m[2]]
	return n * unit, err == nil && n <= math.MaxInt64>>10/unit // with room for sums
}
