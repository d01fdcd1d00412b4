package check_test

import (
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/ichor-project/ichor/internal/specs/check"
)

func TestObjects(t *testing.T) {
	objects, err := check.Objects([]byte(`# first
apiVersion: apps/v1
kind: Deployment
metadata: {name: web, namespace: shop}
---
---
apiVersion: v1
kind: List
items:
- &one {apiVersion: v1, kind: ConfigMap, metadata: {name: a}}
- {apiVersion: v1, kind: ConfigMapList, items: [{apiVersion: v1, kind: ConfigMap, metadata: {name: b}}, *one]}
`))
	if err != nil {
		t.Fatal(err)
	}
	var got []string
	for _, o := range objects {
		got = append(got, o.APIVersion+" "+o.String())
	}
	if diff := cmp.Diff([]string{"apps/v1 Deployment shop/web", "v1 ConfigMap a", "v1 ConfigMap b", "v1 ConfigMap a"}, got); diff != "" {
		t.Errorf("(-want +got):\n%s", diff)
	}
	if _, err := check.Objects([]byte("a: {" + canary)); err == nil || strings.Contains(err.Error(), canary) {
		t.Errorf("no YAML: %v", err)
	}
}
