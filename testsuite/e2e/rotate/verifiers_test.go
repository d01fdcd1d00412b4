//go:build systems

package rotate

import (
	"path/filepath"

	"github.com/ichor-project/ichor/internal/base/remedy"
	"github.com/ichor-project/ichor/testsuite/advice"
	"github.com/ichor-project/ichor/testsuite/e2e"
)

// pauseForVerifiers replaces the service account key with a pause, in which the advised command shows both keys.
func pauseForVerifiers(s *e2e.System, name string) {
	s.T.Helper()
	file := filepath.Join(s.Dir(), "verifiers.kubeconfig")
	s.Ichor(e2e.OK, nil, "kubeconfig", name, "--write", file)
	s.Ichor(e2e.OK, nil, "rotate", name, "service-account-key", "--pause-before-signing", "--old-tokens", "1s", "--yes", "--detach")
	advice.Look(s.T, advice.Person{
		Sees: func() string {
			r, _ := s.Stack.Ichor(s.T.Context(), "status", name) // a failure shows nothing, and is asked again
			return r.Stdout
		},
		Types: advice.Programs(s.T, s.T.TempDir(), "KUBECONFIG="+file), Waits: s.Until,
	}, "give both keys", remedy.SigningKeys(), `},{"use":"sig"`)
	s.Ichor(e2e.OK, nil, "resume", name)
	s.Ichor(e2e.OK, nil, "watch", name)
}
