package preset

import (
	"archive/tar"
	"bytes"
	"compress/gzip"
	"embed"
	"errors"
	"io/fs"
	"strings"

	"github.com/ichor-project/ichor/internal/model/cluster"
)

//go:embed charts
var charts embed.FS

// builtIn and the name of a folder of charts take the place of a chart's file.
const builtIn = "ichor:"

// Autoscaler is the preset whose pod a worker serves.
const Autoscaler = "cluster-autoscaler"

// IsBuiltIn reports whether a chart is in this program.
func IsBuiltIn(c cluster.Chart) bool { return strings.HasPrefix(c.File, builtIn) }

// Archive returns a built-in chart. It is not compressed, so that its digest does not depend on the version of Go.
func Archive(c cluster.Chart) ([]byte, error) {
	var out bytes.Buffer
	packed, err := gzip.NewWriterLevel(&out, gzip.NoCompression)
	if err != nil {
		return nil, err
	}
	files := tar.NewWriter(packed)
	err = fs.WalkDir(charts, "charts/"+strings.TrimPrefix(c.File, builtIn), func(name string, e fs.DirEntry, err error) error {
		if err != nil || e.IsDir() {
			return err
		}
		body, unread := charts.ReadFile(name)
		unnamed := files.WriteHeader(&tar.Header{Name: strings.TrimPrefix(name, "charts/"), Mode: 0o644, Size: int64(len(body))})
		_, unwritten := files.Write(body)
		return errors.Join(unread, unnamed, unwritten)
	})
	err = errors.Join(err, files.Close(), packed.Close())
	return out.Bytes(), err
}
