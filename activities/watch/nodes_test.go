package watch

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/ichor-project/ichor/activities"
	"github.com/ichor-project/ichor/activities/wire"
	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/testsuite/fixture"
)

// However the store fails, the watch reports that, and keeps what is known.
func TestWatchNodesReportsTheStore(t *testing.T) {
	known := NodesSeen{Down: []string{"a"}, Receivers: []cluster.Receiver{{Kind: cluster.ReceiverSlack, URL: "env:CHAT"}}}
	for name, cause := range map[string]error{
		"away": fault.New(fault.Unavailable, "list", "no route"), "refuses": fault.New(fault.Unauthorized, "list", "the key has expired"),
		"without the record": fault.New(fault.NotFound, "read", "no such cluster"), "damaged": fault.New(fault.Invalid, "read", "not a record"),
		"never answers": nil,
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				w := &Watch{Kube: &activities.KubeClients{Store: fixture.Records{Err: cause, Silent: cause == nil}}, Timing: wire.DefaultTiming()}
				var got NodesSeen
				watch := func(known NodesSeen) error {
					return fixture.Execute(t, nil, func(ctx context.Context) (err error) {
						ctx, cancel := context.WithTimeout(ctx, time.Minute)
						defer cancel()
						got, err = w.WatchNodes(ctx,
							WatchNodesInput{Cluster: fixture.Ref, Kube: wire.KubeTarget{Ref: fixture.Ref}, Nodes: []string{"a"}, Known: known})
						return err
					})
				}
				if err := watch(known); err != nil || got.Store == "" {
					t.Fatalf("%+v, %v", got, err)
				}
				want := known
				want.Silent, want.Store = true, got.Store
				if diff := cmp.Diff(want, got); diff != "" {
					t.Error(diff)
				}
				fixture.WantType(t, watch(got), fault.NotYet)
			})
		})
	}
}
