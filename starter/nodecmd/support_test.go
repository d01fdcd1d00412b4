package nodecmd

import (
	"context"
	"os"
	"path/filepath"
	"testing"

	"github.com/ichor-project/ichor/internal/service/ops"
	"github.com/ichor-project/ichor/internal/service/ops/clusterview"
)

func TestOnlyACompleteArchiveHasItsName(t *testing.T) {
	for name, c := range map[string]struct {
		meanwhile func(path string, cancel func()) error
		fails     bool
		left      int
	}{
		"alone":       {func(string, func()) error { return nil }, false, 1},
		"interrupted": {func(_ string, cancel func()) error { cancel(); return nil }, true, 0},
		"overtaken":   {func(path string, _ func()) error { return os.WriteFile(path, nil, 0o600) }, true, 1},
	} {
		t.Run(name, func(t *testing.T) {
			path := filepath.Join(t.TempDir(), "report.zip")
			ctx, cancel := context.WithCancel(t.Context())
			defer cancel()
			b := &bundle{cluster: "demo", via: func(context.Context, ops.Call) error { // while the archive is being written
				if _, err := os.Stat(path); err == nil {
					t.Error("a kill would leave a broken archive")
				}
				if err := c.meanwhile(path, cancel); err != nil {
					t.Error(err)
				}
				return nil
			}}
			err := b.write(ctx, path, clusterview.ClusterStatus{}, nil)
			left, _ := os.ReadDir(filepath.Dir(path))
			written, _ := os.ReadFile(path)
			if (err != nil) != c.fails || len(left) != c.left || (len(written) == 0) != c.fails {
				t.Errorf("error %v, files %v, %d bytes", err, left, len(written))
			}
		})
	}
}
