package cluster

import "fmt"

// DataDisk is a further disk of each machine of a group on a cloud. It is created and deleted with its machine.
type DataDisk struct {
	// Name is that of its user volume, which Talos mounts at /var/mnt/NAME.
	Name string `json:"name" jsonschema:"maxLength=34,pattern=^[a-z0-9]([-a-z0-9]*[a-z0-9])?$"`
	// SizeGiB is its size.
	SizeGiB int `json:"sizeGiB" jsonschema:"minimum=1,maximum=16384"`
}

// String returns a text such as "longhorn of 100 GiB".
func (d DataDisk) String() string { return fmt.Sprintf("%s of %d GiB", d.Name, d.SizeGiB) }

// SizesOf returns the sizes of data disks in GiB.
func SizesOf(disks []DataDisk) (out []int) {
	for _, d := range disks {
		out = append(out, d.SizeGiB)
	}
	return out
}
