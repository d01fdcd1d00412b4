package workflows

import (
	"context"
	"testing"

	"go.temporal.io/sdk/testsuite"

	"github.com/ichor-project/ichor/activities/backup"
	"github.com/ichor-project/ichor/activities/rotate"
	"github.com/ichor-project/ichor/internal/model/cluster"
)

// came returns the result of a workflow, which must have ended.
func came[T any](t *testing.T, env *testsuite.TestWorkflowEnvironment) (out T, err error) {
	t.Helper()
	if !env.IsWorkflowCompleted() {
		t.Fatal("it did not end")
	}
	if err = env.GetWorkflowError(); err == nil {
		if gerr := env.GetWorkflowResult(&out); gerr != nil {
			t.Fatal(gerr)
		}
	}
	return out, err
}

// testAddon is a rendered addon.
func testAddon(name, digest string) cluster.Addon {
	return cluster.Addon{Name: name, Rendered: cluster.Rendering{From: digest, Manifest: cluster.Source{Ref: name, SHA256: digest}}}
}

func anyBackup(context.Context, backup.TakeBackupInput) (backup.TakeBackupResult, error) {
	return backup.TakeBackupResult{}, nil
}

func soundBackup(context.Context, backup.CheckBackupInput) (backup.CheckBackupResult, error) {
	return backup.CheckBackupResult{}, nil
}

func noTokens(context.Context, rotate.RevokeAgainInput) ([]string, error) { return nil, nil }
