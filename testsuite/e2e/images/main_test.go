//go:build systems

// Package images imports disk images of the real size. Each test names its cloud, so the package needs only one run.
package images

import (
	"testing"

	"github.com/ichor-project/ichor/testsuite/e2e"
)

func TestMain(m *testing.M) { e2e.Main(m) }
