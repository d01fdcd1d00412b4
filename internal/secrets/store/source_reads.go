package store

import (
	"context"
	"encoding/json"

	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/gitops"
)

// readsFolder has what reading each spec of a source has found. It only saves work: its objects may be deleted at any time.
const readsFolder = "reads"

// SpecRead is the result of reading the file of a spec, with all on which it depends.
type SpecRead struct {
	// Files are the ids of the contents of the files that were opened, by their paths; empty for one that is missing.
	Files map[string]string `json:"files"`
	// Cluster is the name whose record was read. Inputs is the digest of that record and of the reader's settings.
	Cluster string          `json:"cluster,omitempty"`
	Inputs  string          `json:"inputs"`
	Result  json.RawMessage `json:"result"`
}

func readKey(src gitops.GitSource, file string) string {
	return ownKey(src, readsFolder, cluster.Digest([]byte(file)))
}

// Read returns what was kept of reading a file. Errors: NotFound, and Invalid if it is damaged.
func (s Sources) Read(ctx context.Context, src gitops.GitSource, file string) (SpecRead, error) {
	return readJSON[SpecRead](ctx, s.store, readKey(src, file))
}

// PutRead keeps the result of reading a file, in place of an older one.
func (s Sources) PutRead(ctx context.Context, src gitops.GitSource, file string, r SpecRead) error {
	return s.writeJSON(ctx, readKey(src, file), r)
}

// PruneReads deletes the results of all files but some. Safe to repeat.
func (s Sources) PruneReads(ctx context.Context, src gitops.GitSource, keep []string) error {
	kept := map[string]bool{}
	for _, file := range keep {
		kept[readKey(src, file)] = true
	}
	keys, err := s.store.List(ctx, ownKey(src, readsFolder))
	for i := 0; i < len(keys) && err == nil; i++ {
		if !kept[keys[i]] {
			err = s.store.DeleteObject(ctx, keys[i])
		}
	}
	return err
}
