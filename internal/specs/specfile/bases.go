package specfile

import (
	"context"
	"io"
	"io/fs"

	"github.com/ichor-project/ichor/internal/model/cluster/decode"
	"github.com/ichor-project/ichor/internal/model/cluster/input"
)

// Folder has the files that the file of a cluster can name, by paths relative to it. Standard input and custom resources are in no folder.
type Folder interface {
	fs.FS
	// PathOf returns the path by which people know a file.
	PathOf(name string) string
}

// ReadFile returns a spec, a base or a file of waves. Of one that is too large it returns as much as shows that.
func ReadFile(files fs.FS, name string) ([]byte, error) {
	f, err := files.Open(name)
	if err != nil {
		return nil, err
	}
	defer func() { _ = f.Close() }() // opened for reading
	return io.ReadAll(io.LimitReader(f, decode.MaxDocument+1))
}

// decodeSpec merges a spec with its bases. If the result has no positions, there is nothing more to check.
func decodeSpec(files fs.FS, data []byte) (decode.Merged, input.Problems) {
	if why := decode.ForeignFile(data); why != "" {
		return decode.Merged{}, input.Problems{{Reason: why}}
	}
	var read func(name string) ([]byte, error)
	if folder, ok := files.(Folder); ok {
		read = func(name string) ([]byte, error) { return ReadFile(folder, name) }
	}
	m, problems := decode.DecodeFile(data, read)
	if why := noSpec(m.Cluster, m.Positions); why != "" && (len(m.Positions) > 0 || ownKinds[m.Cluster.Kind] != "") {
		return decode.Merged{}, input.Problems{{Reason: why}}
	}
	return m, problems
}

// Decode merges a spec with the bases among its files, and checks only their syntax, fields and types. Errors are input.Problems.
func Decode(files fs.FS, data []byte) (decode.Merged, error) {
	m, problems := decodeSpec(files, data)
	return m, Locate(files, m, problems).Err()
}

// Locate gives problems of a spec their lines, and the paths of their bases as people know them.
func Locate(files fs.FS, m decode.Merged, p input.Problems) input.Problems {
	out := m.Locate(p)
	for i := range out {
		out[i].File = pathOf(files, out[i].File)
	}
	return out
}

func pathOf(files fs.FS, base string) string {
	if folder, ok := files.(Folder); ok && base != "" {
		return folder.PathOf(base)
	}
	return base
}

// Origins returns the values of a spec with the files that have them, and the warnings of the merge. It reads no document and expands no preset.
// Errors are those of Decode and of the store.
func Origins(ctx context.Context, r Reader, data []byte) ([]decode.Origin, input.Problems, error) {
	m, err := Decode(r.Files, data)
	if err == nil {
		err = r.defaults(ctx, &m.Cluster, m.Positions)
	}
	if err != nil {
		return nil, nil, err
	}
	out := m.Origins()
	for i := range out {
		out[i].File = pathOf(r.Files, out[i].File)
	}
	return out, Locate(r.Files, m, m.Warnings), nil
}
