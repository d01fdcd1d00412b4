package cluster

import (
	"fmt"
	"slices"
	"strings"

	"github.com/ichor-project/ichor/internal/model/cluster/input"
)

// Receiver gets messages about a cluster: what needs a person, and when it is over.
type Receiver struct {
	// Kind is "webhook", "slack", "alertmanager" or "pagerduty".
	Kind string `json:"kind" jsonschema:"enum=webhook,enum=slack,enum=alertmanager,enum=pagerduty"`
	// URL is a reference (env:, file:, kube:, store:) to the URL, which the worker
	// resolves. PagerDuty has a default.
	URL string `json:"url,omitempty"`
	// Key is a reference to the integration key of PagerDuty, to the key that signs the
	// messages of a webhook, or to a bearer token of Alertmanager.
	Key string `json:"key,omitempty"`
}

// Kinds of receivers.
const (
	ReceiverWebhook      = "webhook"
	ReceiverSlack        = "slack"
	ReceiverAlertmanager = "alertmanager"
	ReceiverPagerDuty    = "pagerduty"
)

// String writes a receiver as the worker's setting has it. The references in it are no secrets.
func (r Receiver) String() string {
	out := r.Kind
	if r.URL != "" {
		out += " url=" + r.URL
	}
	if r.Key != "" {
		out += " key=" + r.Key
	}
	return out
}

// ParseReceiver reads the form of String.
func ParseReceiver(text string) (Receiver, error) {
	words := strings.Fields(text)
	if len(words) == 0 {
		return Receiver{}, fmt.Errorf("is empty; write for example: slack url=env:SLACK_URL")
	}
	r := Receiver{Kind: words[0]}
	for _, word := range words[1:] {
		name, ref, _ := strings.Cut(word, "=")
		switch {
		case name == "url" && ref != "" && r.URL == "":
			r.URL = ref
		case name == "key" && ref != "" && r.Key == "":
			r.Key = ref
		default: // not repeated, since it may be a secret
			return r, fmt.Errorf("receiver %q takes url=REFERENCE and key=REFERENCE, each once", r.Kind)
		}
	}
	var p input.Problems
	r.Validate("receiver", &p)
	return r, p.Err()
}

// Validate checks a receiver. Package check checks its references.
func (r Receiver) Validate(field string, p *input.Problems) {
	kinds := []string{ReceiverWebhook, ReceiverSlack, ReceiverAlertmanager, ReceiverPagerDuty}
	switch {
	case !slices.Contains(kinds, r.Kind):
		p.Add(field+".kind", "must be webhook, slack, alertmanager or pagerduty")
	case r.Kind == ReceiverPagerDuty && r.Key == "":
		p.Add(field+".key", "is required: a reference to the integration key of PagerDuty, such as env:PAGERDUTY_KEY")
	case r.Kind != ReceiverPagerDuty && r.URL == "":
		p.Add(field+".url", "is required: a reference to the URL, such as env:SLACK_URL, never the URL itself")
	case r.Kind == ReceiverSlack && r.Key != "":
		p.Add(field+".key", "is not used: the URL of a Slack webhook contains its key")
	}
}
