package cluster

import (
	"slices"
	"testing"
)

func TestReceiversAreValidated(t *testing.T) {
	slack := Receiver{Kind: ReceiverSlack, URL: "env:CHAT"}
	many := make([]Receiver, maxReceivers+1)
	for i := range many {
		many[i] = Receiver{Kind: ReceiverWebhook, URL: "env:HOOK_" + string(rune('A'+i))}
	}
	for name, tc := range map[string]struct {
		notify []Receiver
		fields []string
	}{
		"none": {nil, nil},
		"one of each": {[]Receiver{
			slack,
			{Kind: ReceiverPagerDuty, Key: "env:PAGER"},
			{Kind: ReceiverAlertmanager, URL: "env:ALERTS", Key: "env:TOKEN"},
			{Kind: ReceiverWebhook, URL: "env:HOOK", Key: "env:KEY"},
		}, nil},
		"an unknown kind":         {[]Receiver{{Kind: "smoke", URL: "env:X"}}, []string{"spec.notify[0].kind"}},
		"no URL":                  {[]Receiver{slack, {Kind: ReceiverWebhook, Key: "env:KEY"}}, []string{"spec.notify[1].url"}},
		"no key":                  {[]Receiver{{Kind: ReceiverPagerDuty}}, []string{"spec.notify[0].key"}},
		"a key without a meaning": {[]Receiver{{Kind: ReceiverSlack, URL: "env:CHAT", Key: "env:KEY"}}, []string{"spec.notify[0].key"}},
		"twice":                   {[]Receiver{slack, slack}, []string{"spec.notify[1]"}},
		"too many":                {many, []string{"spec.notify"}},
	} {
		t.Run(name, func(t *testing.T) {
			var p Problems
			Spec{Notify: tc.notify}.validateNotify(&p)
			var fields []string
			for _, x := range p {
				fields = append(fields, x.Field)
			}
			if !slices.Equal(fields, tc.fields) {
				t.Errorf("problems of %q, want %q: %v", fields, tc.fields, p)
			}
			for _, r := range tc.notify {
				if back, err := ParseReceiver(r.String()); len(tc.fields) == 0 && (err != nil || back != r) {
					t.Errorf("%s is read as %s, %v", r, back, err)
				}
			}
		})
	}
}
