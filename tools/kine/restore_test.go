package main

import (
	"context"
	"os"
	"strconv"
	"testing"
	"time"
)

// The database of a restored cluster can be restored again.
func TestRevisionIsRaisedTwice(t *testing.T) {
	t.Chdir(t.TempDir())
	for _, raised := range []int64{0, 1_000_000, 2_000_000} {
		t.Run(strconv.FormatInt(raised, 10), func(t *testing.T) {
			if raised > 0 {
				if err := os.WriteFile("compacted", strconv.AppendInt(nil, raised, 10), 0o600); err != nil {
					t.Fatal(err)
				}
			}
			ctx, cancel := context.WithTimeout(t.Context(), 5*time.Minute)
			defer cancel()
			got, err := startKine(t).Get(ctx, "/registry/health")
			if err != nil || got.Header.Revision < raised {
				t.Fatalf("%v, %v", got, err)
			}
		})
	}
}
