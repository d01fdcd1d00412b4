// Package upgrades has the stories of upgrades, of their limits and approvals, and of taking them back.
package upgrades

import (
	"testing"

	"github.com/ichor-project/ichor/testsuite/lives"
)

func TestMain(m *testing.M) { lives.Main(m) }
