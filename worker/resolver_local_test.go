package worker

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/secrets"
)

func TestSpecsReachOnlyWhatTheOwnerOfIchorUpAllows(t *testing.T) {
	home := t.TempDir()
	t.Setenv("ICHOR_LOCAL_CONFIG", filepath.Join(home, "local.json"))
	t.Setenv("KUBECONFIG", "")
	r := newResolver(config{SecretFiles: filepath.Join(home, "token")}, nil)
	for name, want := range map[string]fault.Kind{"token": "", "key": fault.Unsafe} {
		if err := os.WriteFile(filepath.Join(home, name), []byte("a"), 0o600); err != nil {
			t.Fatal(err)
		}
		if _, err := r.Resolve(t.Context(), secrets.Ref("file:"+filepath.Join(home, name))); fault.KindOf(err) != want {
			t.Errorf("%s: %v", name, err)
		}
	}
	if _, err := r.Resolve(t.Context(), "kube:default/a#b"); err == nil || !strings.Contains(err.Error(), "ichor up --env KUBECONFIG") {
		t.Errorf("the owner's kubeconfig is used: %v", err)
	}
}
