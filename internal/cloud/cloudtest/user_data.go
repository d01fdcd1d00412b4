package cloudtest

import (
	"strings"
	"testing"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/cloud"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/secrets"
)

func testUserData(t *testing.T, w Cloud) {
	p := w.Open(t)
	if p.Capabilities().Pool { // its machines get their config later
		return
	}
	spec := w.Machine(owner("u1"), "m1")
	for _, size := range []int{0, p.Capabilities().UserDataMax + 1} {
		_, err := p.EnsureMachine(t.Context(),
			cloud.EnsureMachineRequest{Spec: spec, UserData: secrets.NewValue([]byte(strings.Repeat("a", size))), Create: true})
		wantKind(t, err, fault.Invalid)
	}
	if n := w.WriteRequests(); n != 0 {
		t.Errorf("%d writes for invalid user data", n)
	}
	// A cloud may parse user data, so the largest is the usual one with a comment.
	data := w.UserData().RevealString() + "\n#"
	data += strings.Repeat("a", p.Capabilities().UserDataMax-len(data))
	create(t, withUserData{w, secrets.NewValue([]byte(data))}, spec)
}

// withUserData is a Cloud whose machines get other user data.
type withUserData struct {
	Cloud
	data secrets.Value
}

func (c withUserData) UserData() secrets.Value { return c.data }

func testReservedTags(t *testing.T, w Cloud) {
	if settings(t, w).Pool { // its machines have no tags
		return
	}
	spec := w.Machine(owner("u1"), "m1")
	spec.Tags = []cluster.Tag{{Key: cluster.TagMachine, Value: "other"}}
	_, err := ensureMachine(w.Open(t), w, spec)(t.Context(), true)
	wantKind(t, err, fault.Invalid)
	spec.Tags = []cluster.Tag{{Key: "team", Value: "storage"}}
	create(t, w, spec)
}

func testNoSecret(t *testing.T, w Cloud) {
	const canary = "canary-6f1d"
	for _, e := range among(w, LostReply, Dropped, Throttled, Maintenance, ServerError, QuotaFull, ImageMissing, Unauthorized) {
		w.Inject(t, Fault{On: CreateMachine, Effect: e})
		_, err := w.Open(t).EnsureMachine(t.Context(), cloud.EnsureMachineRequest{
			Spec: w.Machine(owner("u1"), "m-"+strings.ReplaceAll(string(e), " ", "-")), UserData: secrets.NewValue([]byte("machine: " + canary)), Create: true,
		})
		if err == nil {
			t.Errorf("%s: no error", e)
		} else if strings.Contains(err.Error(), canary) {
			t.Errorf("%s: the error repeats the user data", e)
		}
		w.Heal()
	}
}
