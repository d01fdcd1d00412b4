//go:build slim

package adapter

import (
	"testing"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/secrets"
)

// make test-slow runs this test with the tag.
func TestWithoutSQLite(t *testing.T) {
	if _, err := (Replicas{}).Open(secrets.Database{}, "uid"); !fault.Is(err, fault.Invalid) {
		t.Errorf("Open: %v", err)
	}
}
