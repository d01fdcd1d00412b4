// Package fleets has the stories of Git sources, waves, the server, the console and the audit trail.
package fleets

import (
	"testing"

	"github.com/ichor-project/ichor/testsuite/lives"
)

func TestMain(m *testing.M) { lives.Main(m) }
