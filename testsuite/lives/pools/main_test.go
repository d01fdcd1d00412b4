// Package pools has the stories of clusters on people's own machines, of imports and of exports.
package pools

import (
	"testing"

	"github.com/ichor-project/ichor/testsuite/lives"
)

func TestMain(m *testing.M) { lives.Main(m) }
