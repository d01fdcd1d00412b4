package cloudscale

import (
	"context"
	"fmt"
	"net/http"
	"strings"
	"testing"

	"github.com/ichor-project/ichor/internal/cloud"
)

// A comparison that is repeated costs one request. Lists that prove something always cost two.
func TestRequestsOfComparisons(t *testing.T) {
	for name, tc := range map[string]struct {
		older string // the servers with the older keys of tags
		want  []int  // requests of each list
	}{
		"no older servers": {"[]", []int{2, 1, 1, 2, 1}},
		"older servers":    {`[{"uuid":"` + someID + `","tags":{"ichor/cluster":"u1","ichor/machine":"m"}}]`, []int{2, 2, 2, 2, 2}},
	} {
		t.Run(name, func(t *testing.T) {
			requests := 0
			p := open(t, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
				requests++
				if strings.Contains(r.URL.RawQuery, "ichor_") {
					fmt.Fprint(w, "[]")
				} else {
					fmt.Fprint(w, tc.older)
				}
			}))
			compare := cloud.ForComparison(t.Context())
			for i, ctx := range []context.Context{compare, compare, compare, t.Context(), compare} {
				requests = 0
				have, err := p.ListMachines(ctx, listenerOwner)
				if err != nil || len(have) != strings.Count(tc.older, "uuid") {
					t.Errorf("list %d: %v, %v", i, have, err)
				}
				if requests != tc.want[i] {
					t.Errorf("list %d sent %d requests, want %d", i, requests, tc.want[i])
				}
			}
		})
	}
}
