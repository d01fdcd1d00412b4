package plan

import (
	"strings"
	"testing"

	"github.com/ichor-project/ichor/internal/cluster"
)

func TestRefusedKubernetesNamesTheVersionToWrite(t *testing.T) {
	was, want := cluster.Spec{}, cluster.Spec{}
	was.Kubernetes.Version, want.Kubernetes.Version = "v1.35.3", "v1.35.2"
	if got := ChangedFields(was, want, nil); len(got) != 1 || !strings.Contains(got[0].Note, "write v1.35.3 into spec.kubernetes.version") {
		t.Errorf("%+v", got)
	}
}
