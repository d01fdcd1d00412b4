package adapter

import (
	"errors"
	"fmt"
	"io/fs"

	"github.com/ichor-project/ichor/internal/clients/gitsource"
	"github.com/ichor-project/ichor/internal/model/gitops"
	"github.com/ichor-project/ichor/internal/specs/specfile"
)

// readWaves returns the waves of a source in a commit, or why there are none although the source names a file.
func readWaves(src gitops.GitSource, files gitsource.Files) (waves *gitops.Waves, problem string) {
	if src.Waves == "" {
		return nil, ""
	}
	data, err := readFile(files, src.Waves)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, src.Waves + ": the commit has no such file; the path is from the root of the repository"
	}
	if unread, ok := errors.AsType[*fs.PathError](err); ok {
		err = unread.Err
	}
	var w gitops.Waves
	if err == nil {
		w, err = specfile.Reader{Policy: &specfile.Policy{References: src.References, URLs: src.URLs}}.Waves(data)
	}
	if err != nil {
		return nil, fmt.Sprintf("%s: %v", src.Waves, err)
	}
	return &w, ""
}
