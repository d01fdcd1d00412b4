//go:build slim

package gitsource

import (
	"testing"

	"github.com/ichor-project/ichor/internal/base/fault"
)

// make test-slow runs this test with the tag.
func TestWithoutGit(t *testing.T) {
	if _, err := (Branch{}).Head(t.Context()); !fault.Is(err, fault.Invalid) {
		t.Errorf("Head: %v", err)
	}
	if _, err := (Branch{}).Read(t.Context()); !fault.Is(err, fault.Invalid) {
		t.Errorf("Read: %v", err)
	}
}
