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

// hugePagesPrefix begins the names of huge pages in Kubernetes, which end with the size of a page.
const hugePagesPrefix = "hugepages-"

// HugePages returns the name of the resource for pages of a size in bytes, for example hugepages-2Mi.
func HugePages(size int64) string {
	unit := ""
	for _, next := range []string{"Ki", "Mi", "Gi", "Ti"} {
		if size%1024 == 0 {
			size, unit = size/1024, next
		}
	}
	return hugePagesPrefix + strconv.FormatInt(size, 10) + unit
}

// IsHugePages reports whether the resource is a part of the node's memory.
func (a Amount) IsHugePages() bool { return strings.HasPrefix(a.Name, hugePagesPrefix) }

// Amounts returns the resources of a valid group, sorted by name.
func (g NodeGroup) Amounts() []Amount {
	var out []Amount
	for _, name := range slices.Sorted(maps.Keys(g.Resources)) {
		value, _ := readQuantity(g.Resources[name])
		out = append(out, Amount{Name: name, Value: value})
	}
	return out
}

var (
	quantity      = regexp.MustCompile(`^([0-9]+)(|[kMGT]|[KMGT]i)$`)
	quantityUnits = map[string]int64{"": 1, "k": 1e3, "M": 1e6, "G": 1e9, "T": 1e12, "Ki": 1 << 10, "Mi": 1 << 20, "Gi": 1 << 30, "Ti": 1 << 40}
)

// readQuantity reads a whole quantity of Kubernetes.
func readQuantity(s string) (int64, bool) {
	m := quantity.FindStringSubmatch(s)
	if m == nil {
		return 0, false
	}
	n, err := strconv.ParseInt(m[1], 10, 64)
	unit := quantityUnits[m[2]]
	return n * unit, err == nil && n <= math.MaxInt64>>10/unit // with room for sums
}

// validateResources allows what Kubernetes calls extended resources, and huge pages.
func validateResources(field string, resources map[string]string, p *Problems) {
	for _, name := range slices.Sorted(maps.Keys(resources)) {
		at := JoinField(field, name)
		value, whole := readQuantity(resources[name])
		text, huge := strings.CutPrefix(name, hugePagesPrefix)
		page, sized := readQuantity(text)
		domain, _, named := strings.Cut(name, "/")
		switch {
		case badQualifiedName(name) != "":
			p.Add(at, "%s", badQualifiedName(name))
		case huge && (!sized || page < 1024 || page&(page-1) != 0 || HugePages(page) != name):
			p.Add(at, "does not name a page size; write hugepages-2Mi or hugepages-1Gi")
		case !huge && (!named || strings.HasSuffix("."+domain, ".kubernetes.io")):
			p.Add(at, "must be huge pages, or have a domain other than kubernetes.io, as example.com/device has; "+
				"CPU, memory, storage and pods follow from flavor, disk and patches")
		case !whole:
			p.Add(at, "must be a whole number with an optional unit, for example 4 or 2Gi")
		case huge && value%page != 0:
			p.Add(at, "must be the memory of all pages, a multiple of %s", text)
		}
	}
}
