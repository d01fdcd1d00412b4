package server

import (
	"testing"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/secrets/store"
)

// A damaged record has no labels. One for which the store has not answered may have any.
func TestDirectoryNeedsAnAnswerForEachRecord(t *testing.T) {
	for kind, fails := range map[fault.Kind]bool{fault.Unavailable: true, fault.RateLimited: true, fault.Invalid: false} {
		_, err := directoryOf([]store.Summary{{Ref: cluster.Ref{Name: "shop"}, Err: fault.New(kind, "read", "no")}}, nil)
		if (err != nil) != fails {
			t.Errorf("a record with the error %s gives %v", kind, err)
		}
	}
}
