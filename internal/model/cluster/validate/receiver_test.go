package validate

import (
	"slices"
	"testing"

	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/cluster/input"
)

func TestReceiversAreValidated(t *testing.T) {
	slack := cluster.Receiver{Kind: cluster.ReceiverSlack, URL: "env:CHAT"}
	many := make([]cluster.Receiver, maxReceivers+1)
	for i := range many {
		many[i] = cluster.Receiver{Kind: cluster.ReceiverWebhook, URL: "env:HOOK_" + string(rune('A'+i))}
	}
	for name, tc := range map[string]struct {
		notify []cluster.Receiver
		fields []string
	}{
		"none": {nil, nil},
		"one of each": {[]cluster.Receiver{
			slack,
			{Kind: cluster.ReceiverPagerDuty, Key: "env:PAGER"},
			{Kind: cluster.ReceiverAlertmanager, URL: "env:ALERTS", Key: "env:TOKEN"},
			{Kind: cluster.ReceiverWebhook, URL: "env:HOOK", Key: "env:KEY"},
		}, nil},
		"an unknown kind":         {[]cluster.Receiver{{Kind: "smoke", URL: "env:X"}}, []string{"spec.notify[0].kind"}},
		"no URL":                  {[]cluster.Receiver{slack, {Kind: cluster.ReceiverWebhook, Key: "env:KEY"}}, []string{"spec.notify[1].url"}},
		"no key":                  {[]cluster.Receiver{{Kind: cluster.ReceiverPagerDuty}}, []string{"spec.notify[0].key"}},
		"a key without a meaning": {[]cluster.Receiver{{Kind: cluster.ReceiverSlack, URL: "env:CHAT", Key: "env:KEY"}}, []string{"spec.notify[0].key"}},
		"twice":                   {[]cluster.Receiver{slack, slack}, []string{"spec.notify[1]"}},
		"too many":                {many, []string{"spec.notify"}},
	} {
		t.Run(name, func(t *testing.T) {
			var p input.Problems
			checkNotify(cluster.Spec{Notify: tc.notify}, &p)
			var fields []string
			for _, x := range p {
				fields = append(fields, x.Field)
			}
			if !slices.Equal(fields, tc.fields) {
				t.Errorf("problems of %q, want %q: %v", fields, tc.fields, p)
			}
			for _, r := range tc.notify {
				if back, err := cluster.ParseReceiver(r.String()); len(tc.fields) == 0 && (err != nil || back != r) {
					t.Errorf("%s is read as %s, %v", r, back, err)
				}
			}
		})
	}
}
