package notify

import (
	"context"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/secrets"
	"github.com/ichor-project/ichor/testsuite/fixture"
)

func TestReceiversWithoutTheStore(t *testing.T) {
	own := []cluster.Receiver{{Kind: cluster.ReceiverSlack, URL: "env:OWN"}}
	for kind, want := range map[fault.Kind]FindReceiversResult{
		fault.Unauthorized: {Receivers: own, Unread: "list: no"},
		fault.Unavailable:  {}, // the next attempt may find those of the spec
	} {
		n := &Notices{Store: noticeRecords{err: fault.New(kind, "list", "no")}, Receivers: own}
		var got FindReceiversResult
		err := fixture.Run(t, func(ctx context.Context) (err error) {
			got, err = n.FindReceivers(ctx, FindReceiversInput{Cluster: "demo", IgnoreStoreError: true})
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
	fixture.WantType(t, fixture.Run(t, func(ctx context.Context) error {
		Remember(ctx, n, []cluster.Receiver{to})
		return nil
	}), "")
	for _, step := range []struct{ store, want fault.Kind }{
		{fault.Unavailable, ""}, {fault.Unauthorized, ""}, {fault.NotFound, fault.NotFound}, {fault.Unavailable, fault.Unavailable},
	} {
		from.err, posted = fault.New(step.store, "read", "no"), ""
		fixture.WantType(t, fixture.Run(t, func(ctx context.Context) error {
			return n.SendNotice(ctx, SendNoticeInput{Receiver: to, Message: blockedMessage()})
		}), step.want)
		if (posted == "https://specs.example.com/secrets/chat") != (step.want == "") {
			t.Errorf("%s: sent to %q", step.store, posted)
		}
	}
}
