// Package datastores has the stories of clusters with kine and SQLite, and of restores that all datastores share.
package datastores

import (
	"testing"

	"github.com/ichor-project/ichor/testsuite/lives"
)

func TestMain(m *testing.M) { lives.Main(m) }
