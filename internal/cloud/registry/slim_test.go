//go:build slim

package registry

import (
	"strings"
	"testing"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/model/cluster"
)

// make test-slow runs this test with the tag.
func TestWithoutAWS(t *testing.T) {
	r := New(Options{Secrets: values{"env:A": "token-a"}})
	if _, _, err := r.Open(t.Context(), cluster.Cloud{Provider: "cloudscale", Zone: "lpg1", Credentials: "env:A"}); err != nil {
		t.Errorf("the other cloud: %v", err)
	}
	_, _, err := r.Open(t.Context(), cluster.Cloud{Provider: "aws", Zone: "eu-central-1a", Credentials: "chain:"})
	if !fault.Is(err, fault.Invalid) || !strings.Contains(err.Error(), "built without aws") {
		t.Errorf("aws: %v (%s)", err, fault.KindOf(err))
	}
}
