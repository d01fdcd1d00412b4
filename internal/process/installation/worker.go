package installation

import (
	"strings"

	"github.com/ichor-project/ichor/internal/base/build"
)

// Worker is what the identity of a process tells; what it does not is empty.
type Worker struct{ Version, Store string }

// ParseIdentity reads what Identity wrote, also in an older release.
func ParseIdentity(identity string) Worker {
	var w Worker
	identity, w.Store, _ = strings.Cut(identity, storeSeparator)
	_, version, _ := strings.Cut(identity, " ")
	w.Version = build.Number(version)
	return w
}
