//go:build systems

package apply

import (
	"os"
	"path/filepath"
	"strings"

	"github.com/ichor-project/ichor/testsuite/e2e"
)

// otherCredentials gives a cluster another reference for credentials, creates a machine with them, and takes them back.
func otherCredentials(e *e2e.Edited) {
	s, spec := e.System, e.Cluster
	reference, settings := s.Provider.SecondCredentials(func(string) string { return "renewed-for-" + changed })
	if err := s.Provider.Accept(s.T.Context(), s.Stack, settings); err != nil {
		s.T.Fatal(err)
	}
	file := filepath.Join(s.Dir(), "renewed")
	if err := os.WriteFile(file, []byte(settings[strings.TrimPrefix(reference, "env:")]), 0o600); err != nil {
		s.T.Fatal(err)
	}
	group, other := changed+"/"+spec.Spec.NodeGroups[0].Name, e2e.Copied(spec)
	other.Spec.Cloud.Credentials = "file:" + file
	before := s.MachinesOf(changed)
	s.Ichor(e2e.OK, []string{"spec.cloud.credentials is file:", "until the run has ended"}, "apply", "-f", s.Write(other), "--yes")
	s.Ichor(e2e.OK, []string{"2 of 2 ready"}, "scale", group, "--to", "2", "--wait")
	s.WantNodes(changed, 3)
	s.Ichor(e2e.OK, []string{"1 of 1 ready"}, "scale", group, "--to", "1", "--wait")
	s.Ichor(e2e.OK, nil, "apply", "-f", s.Write(spec), "--yes")
	for node, m := range s.MachinesOf(changed) {
		if before[node].ID != m.ID {
			s.T.Errorf("%s is a new machine", node)
		}
	}
}
