package adapter

import (
	"fmt"
	"io/fs"

	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/cluster/decode"
	"github.com/ichor-project/ichor/internal/model/cluster/input"
	"github.com/ichor-project/ichor/internal/specs/specfile"
)

// basesDigest returns source.SpecFile.Bases for a valid spec.
func basesDigest(folder fs.FS, data []byte) string {
	var digests []byte
	read := func(name string) ([]byte, error) {
		text, err := specfile.ReadFile(folder, name)
		digests = append(digests, cluster.Digest(text)...)
		return text, err
	}
	m, _ := decode.DecodeFile(data, read)
	if len(digests) == 0 {
		return ""
	}
	named := func(field, file string) {
		if file != "" && m.Locate(input.Problems{{Field: field + ".file"}})[0].File != "" {
			text, _ := fs.ReadFile(folder, file) // the check of the spec has read it
			digests = append(digests, cluster.Digest(text)...)
		}
	}
	for _, s := range m.Cluster.Sources() {
		named(s.Field, s.Source.File)
	}
	for i, a := range m.Cluster.Spec.Addons {
		named(fmt.Sprintf("spec.addons[%d].chart", i), a.Chart.File)
	}
	return cluster.Digest(digests)[:16]
}
