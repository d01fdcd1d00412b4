// Package recovery has the stories of backups, restores, rotations, deletions, and the loss of Temporal or the store.
package recovery

import (
	"testing"

	"github.com/ichor-project/ichor/testsuite/lives"
)

func TestMain(m *testing.M) { lives.Main(m) }
