package plancmd

import (
	"io"
	"os"
	"path/filepath"
	"testing"

	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/starter/cli"
)

// The spec lacks a group while it is being removed, so only a strategy can change the options of its drain.
func TestStrategyNamesAGroupThatIsBeingRemoved(t *testing.T) {
	flags := StrategyFlags{StrategyFile: filepath.Join(t.TempDir(), "strategy.yaml"), changed: func(string) bool { return false }}
	if err := os.WriteFile(flags.StrategyFile, []byte("groups:\n  - group: batch\n    force: true\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	for group, taken := range map[string]bool{"batch": true, "other": false} {
		rec := cluster.Record{GroupWorkflows: []string{cluster.GroupID("demo", group)}}
		_, err := flags.Strategy(cli.NewApp(cli.Systems{}, nil, io.Discard, io.Discard), cluster.Spec{}, func() cluster.Record { return rec })
		if (err == nil) != taken {
			t.Errorf("the record has %s: %v", group, err)
		}
	}
}
