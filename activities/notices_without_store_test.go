package activities

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/ichor-project/ichor/internal/cluster"
	"github.com/ichor-project/ichor/internal/fault"
	"github.com/ichor-project/ichor/internal/secrets"
)

// failingRecords is a store whose records cannot be read. Without an error it never answers.
type failingRecords struct {
	Store
	err error
}

func (s failingRecords) Record(ctx context.Context, name string) (cluster.Record, int64, error) {
	if s.err == nil {
		return silentRecords{}.Record(ctx, name)
	}
	return cluster.Record{}, 0, s.err
}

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
				w := &Watch{Kube: &KubeClients{Store: failingRecords{err: cause}}, Timing: DefaultTiming()}
				var got NodesSeen
				watch := func(known NodesSeen) error {
					return execute(t, nil, func(ctx context.Context) (err error) {
						ctx, cancel := context.WithTimeout(ctx, time.Minute)
						defer cancel()
						got, err = w.WatchNodes(ctx, WatchNodesInput{Cluster: testRef, Kube: KubeTarget{Ref: testRef}, Nodes: []string{"a"}, Known: known})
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
				wantType(t, watch(got), fault.NotYet)
			})
		})
	}
}

func TestReceiversWithoutTheStore(t *testing.T) {
	own := []cluster.Receiver{{Kind: cluster.ReceiverSlack, URL: "env:OWN"}}
	for kind, want := range map[fault.Kind]FindReceiversResult{
		fault.Unauthorized: {Receivers: own, Unread: "list: no"},
		fault.Unavailable:  {}, // the next attempt may find those of the spec
	} {
		n := &Notices{Store: noticeRecords{err: fault.New(kind, "list", "no")}, Receivers: own}
		var got FindReceiversResult
		err := (&groupFixture{}).run(t, func(ctx context.Context) (err error) {
			got, err = n.FindReceivers(ctx, FindReceiversInput{Cluster: "demo", Anyway: true})
			return err
		})
		if diff := cmp.Diff(want, got); diff != "" || (err == nil) != (want.Unread != "") {
			t.Errorf("%s: %v\n%s", kind, err, diff)
		}
	}
}

// failingSecrets has a value for each reference until it gets an error.
type failingSecrets struct{ err error }

func (s *failingSecrets) Resolve(ctx context.Context, ref secrets.Ref) (secrets.Value, error) {
	if s.err != nil {
		return secrets.Value{}, s.err
	}
	return namedSecrets("specs").Resolve(ctx, ref)
}

// A receiver whose URL is in the store gets messages while that is away, and none once the URL was removed.
func TestReferencesOfReceiversAreRemembered(t *testing.T) {
	to, from, posted := cluster.Receiver{Kind: cluster.ReceiverSlack, URL: "store:secrets/chat"}, &failingSecrets{}, ""
	n := &Notices{Secrets: from, Now: func() time.Time { return noticed }, Post: func(_ context.Context, url string, _ map[string]string, _ []byte) error {
		posted = url
		return nil
	}}
	wantType(t, (&groupFixture{}).run(t, func(ctx context.Context) error {
		remember(ctx, n, []cluster.Receiver{to})
		return nil
	}), "")
	for _, step := range []struct{ store, want fault.Kind }{
		{fault.Unavailable, ""}, {fault.Unauthorized, ""}, {fault.NotFound, fault.NotFound}, {fault.Unavailable, fault.Unavailable},
	} {
		from.err, posted = fault.New(step.store, "read", "no"), ""
		wantType(t, (&groupFixture{}).run(t, func(ctx context.Context) error {
			return n.SendNotice(ctx, SendNoticeInput{Receiver: to, Message: blockedMessage()})
		}), step.want)
		if (posted == "https://specs.example.com/secrets/chat") != (step.want == "") {
			t.Errorf("%s: sent to %q", step.store, posted)
		}
	}
}
