// Package changes has the stories of creations, and changes of a spec, of node groups and of their machines.
package changes

import (
	"testing"

	"github.com/ichor-project/ichor/testsuite/lives"
)

func TestMain(m *testing.M) { lives.Main(m) }
