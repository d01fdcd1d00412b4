//go:build systems

package pool

import (
	"encoding/json"
	"fmt"
	"path/filepath"

	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/testsuite/canary"
	"github.com/ichor-project/ichor/testsuite/e2e"
	"github.com/ichor-project/ichor/testsuite/promise"
)

// passwords is a patch with one for a registry, and one in a file.
func (s *story) passwords() []byte {
	return fmt.Appendf(nil, `apiVersion: v1alpha1
kind: RegistryAuthConfig
name: registry.example.com
username: me
password: %s
---
apiVersion: v1alpha1
kind: EtcFileConfig
name: login
mode: 0o600
contents: %s
`, s.secrets.Plant("the password of a registry"), s.secrets.Plant("a file of a machine"))
}

func (s *story) inlineManifest() []byte {
	return fmt.Appendf(nil, `apiVersion: v1alpha1
kind: KubeInlineManifestConfig
name: login
manifest: '{apiVersion: v1, kind: ConfigMap, metadata: {name: login, namespace: default}, data: {password: %s}}'
`, s.secrets.Plant("an inline manifest"))
}

// release leaves a cluster of which Ichor knows nothing.
func (s *story) release() {
	var exported struct{ Nodes []struct{ Config string } }
	s.must(json.Unmarshal([]byte(s.Ichor(e2e.OK, nil, "export", name, "--out", "preview", "-o", "json").Stdout), &exported))
	if got := fmt.Sprint(exported.Nodes); got != "[{confirmed} {confirmed} {confirmed} {confirmed}]" {
		s.T.Errorf("the configs of the nodes are %s", got)
	}
	s.Ichor(e2e.OK, []string{"Exported"}, "export", name, "--out", "exported", "--unmanage", "--yes")
	s.Ichor(e2e.OK, nil, "delete", name, "--forget", "--yes")
}

// importAgain has only the exported talosconfig.
func (s *story) importAgain() {
	const login, spec = "--talosconfig=exported/talosconfig", "imported/cluster.yaml"
	s.Ichor(e2e.OK, []string{"4 nodes", "Withheld"}, "import", name, login, "--out", "imported")
	files, found, err := s.secrets.ScanDir(filepath.Join(s.Dir(), "imported"), nil)
	if s.must(err); files < 3 {
		s.T.Errorf("the folder has %d files", files)
	}
	if err := canary.Error(found); err != nil {
		promise.Secret.Errorf(s.T, "the description: %v", err)
	}
	s.Ichor(e2e.OK, []string{"is imported"}, "import", "-f", spec, login)
	s.WantReady(name, map[string]int{cluster.ControlPlaneGroup: 3, "workers": 1})
	s.Ichor(e2e.OK, []string{"No changes"}, "plan", "-f", spec)
	s.Ichor(e2e.OK, nil, "status", name, "--drift")
	s.wantMembers(4)
}
