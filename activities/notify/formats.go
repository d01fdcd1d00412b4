package notify

import (
	"crypto/hmac"
	"crypto/sha256"
	"encoding/base64"
	"encoding/json"
	"net/url"
	"strconv"
	"strings"
	"time"

	"github.com/ichor-project/ichor/activities/wire"
	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/base/remedy"
	"github.com/ichor-project/ichor/internal/model/cluster"
)

// delivery is a message on its way to a receiver, with the resolved URL and key.
type delivery struct {
	wire.NoticeMessage
	url, key string
	// now is the time by the clock of Alertmanager, and for other receivers by that of the worker.
	now time.Time
	// again says that an earlier attempt may have delivered it.
	again bool
}

// request writes the message as the receiver wants it.
func (d delivery) request(kind string) (PostRequest, error) {
	switch kind {
	case cluster.ReceiverSlack:
		return d.slack()
	case cluster.ReceiverAlertmanager:
		return d.alertmanager()
	case cluster.ReceiverPagerDuty:
		return d.pagerDuty()
	case cluster.ReceiverWebhook:
		return d.webhook()
	}
	return PostRequest{}, fault.New(fault.Invalid, "build a notification", "this version of Ichor does not support this kind of receiver")
}

// encoded returns a request with a JSON document.
func (d delivery) encoded(to string, document any) (PostRequest, error) {
	body, err := json.Marshal(document)
	return PostRequest{URL: to, Body: body}, fault.Wrap(fault.Internal, "build a notification", err)
}

// NoticeDocument is what a webhook gets. Chats show the field text.
type NoticeDocument struct {
	Text    string `json:"text"`
	ID      string `json:"id"`
	Cluster string `json:"cluster"`
	// State is "begun" or "over".
	State string             `json:"state"`
	Type  cluster.NoticeType `json:"type"`
	// Info says that there is nothing to do.
	Info    bool          `json:"info,omitempty"`
	What    string        `json:"what"`
	Impact  string        `json:"means,omitempty"`
	Do      remedy.Remedy `json:"do,omitempty"`
	Outcome string        `json:"outcome,omitempty"`
	Since   time.Time     `json:"since"`
	Ended   time.Time     `json:"ended,omitzero"`
}

// Values of NoticeDocument.State.
const (
	NoticeBegun = "begun"
	NoticeOver  = "over"
)

// webhook is a document that is signed if there is a key, as the Standard Webhooks specification 1.0 says: its id is the same
// in every repetition.
func (d delivery) webhook() (PostRequest, error) {
	doc := NoticeDocument{
		Text: d.text(), ID: d.ID, Cluster: d.Cluster, State: NoticeBegun, Type: d.Type, Info: d.Info, What: d.What, Impact: d.Impact, Do: d.Do,
		Outcome: d.Outcome, Since: d.Since, Ended: d.Ended,
	}
	if d.over() {
		doc.State = NoticeOver
	}
	r, err := d.encoded(d.url, doc)
	if err != nil {
		return r, err
	}
	id, at := d.ID+"/"+doc.State, strconv.FormatInt(d.now.Unix(), 10)
	r.headers = map[string]string{"webhook-id": id, "webhook-timestamp": at}
	if d.key != "" {
		signature, err := signed(d.key, id+"."+at+".", r.Body)
		if err != nil {
			return r, err
		}
		r.headers["webhook-signature"] = signature
	}
	return r, nil
}

// signed returns the signature of a document. A key that begins with whsec_ is base64, as tools for this specification write
// it; any other is used as it is.
func signed(key, prefix string, body []byte) (string, error) {
	secret := []byte(key)
	if encoded, ok := strings.CutPrefix(key, "whsec_"); ok {
		var err error
		if secret, err = base64.StdEncoding.DecodeString(encoded); err != nil {
			return "", fault.New(fault.Invalid, "sign a notification", "the key starts with whsec_, but the rest is not base64")
		}
	}
	h := hmac.New(sha256.New, secret)
	h.Write([]byte(prefix)) // never fails
	h.Write(body)
	return "v1," + base64.StdEncoding.EncodeToString(h.Sum(nil)), nil
}

// slackText limits a message. Slack truncates longer ones.
const slackText = 4000

// slackEscapes are the characters that Slack would read as links and mentions.
var slackEscapes = strings.NewReplacer("&", "&amp;", "<", "&lt;", ">", "&gt;")

// slack is a message of an incoming webhook. Slack has no ids by which it could recognise a repeated one.
func (d delivery) slack() (PostRequest, error) {
	text := d.text()
	if d.again {
		text = "(Sent again, because Slack's response was lost.) " + text
	}
	return d.encoded(d.url, struct {
		Text   string `json:"text"`
		Mrkdwn bool   `json:"mrkdwn"` // names have underscores and asterisks
	}{slackEscapes.Replace(shortened(text, slackText)), false})
}

// AlertEvery is the time between two posts of an alert that stands. Prometheus does it more often; people should not wait longer
// for an alert after Alertmanager has started anew.
const AlertEvery = 5 * time.Minute

// alertLife is how long an alert lasts after a post, so that it ends by itself when nothing is left to end it. Prometheus, too,
// takes four intervals. Without an end it would depend on the resolve_timeout of Alertmanager.
const alertLife = 4 * AlertEvery

// alert is a postableAlert of the Alertmanager API v2.
type alert struct {
	Labels      map[string]string `json:"labels"`
	Annotations map[string]string `json:"annotations"`
	StartsAt    time.Time         `json:"startsAt"`
	EndsAt      time.Time         `json:"endsAt"`
}

// alertmanager is a list with one alert. The same labels identify it when it ends. The URL is that of the server.
// Neither its beginning nor its real end is later than now: Alertmanager ignores an end in its future if it has a later one.
func (d delivery) alertmanager() (PostRequest, error) {
	base, err := url.Parse(d.url)
	if err != nil {
		return PostRequest{}, fault.New(fault.Invalid, "build an alert", "the URL of Alertmanager is not valid")
	}
	severity := "critical"
	if d.Info {
		severity = "info"
	}
	a := alert{
		Labels: map[string]string{
			"alertname": "Ichor" + string(d.Type), "cluster": d.Cluster, "subject": d.Subject, "severity": severity, "notice": d.ID,
		},
		Annotations: map[string]string{"summary": d.What},
		StartsAt:    notAfter(d.Since, d.now), EndsAt: d.now.Add(alertLife),
	}
	for name, text := range map[string]string{"description": d.Impact, "command": string(d.Do), "outcome": d.Outcome} {
		if text != "" {
			a.Annotations[name] = text
		}
	}
	if d.over() {
		a.EndsAt = notAfter(d.Ended, d.now)
	}
	const api = "/api/v2/alerts"
	if !strings.HasSuffix(base.Path, api) {
		base = base.JoinPath(api)
	}
	r, err := d.encoded(base.String(), []alert{a})
	if d.key != "" {
		r.headers = map[string]string{"Authorization": "Bearer " + d.key}
	}
	return r, err
}

func notAfter(a, b time.Time) time.Time {
	if b.Before(a) {
		return b
	}
	return a
}

// Limits of PagerDuty's Events API v2, and its address.
const (
	pagerDutySummary = 1024
	pagerDutyURL     = "https://events.pagerduty.com/v2/enqueue"
)

// pagerDutyEvent is an event of the Events API v2.
type pagerDutyEvent struct {
	RoutingKey string            `json:"routing_key"`
	Action     string            `json:"event_action"`
	DedupKey   string            `json:"dedup_key"`
	Client     string            `json:"client,omitempty"`
	Payload    *pagerDutyPayload `json:"payload,omitempty"`
}

type pagerDutyPayload struct {
	Summary   string            `json:"summary"`
	Source    string            `json:"source"`
	Severity  string            `json:"severity"`
	Timestamp time.Time         `json:"timestamp"`
	Component string            `json:"component,omitempty"`
	Class     string            `json:"class,omitempty"`
	Details   map[string]string `json:"custom_details,omitempty"`
}

// pagerDuty opens an incident, or resolves the one with the same key.
func (d delivery) pagerDuty() (PostRequest, error) {
	e := pagerDutyEvent{RoutingKey: d.key, Action: "resolve", DedupKey: "ichor/" + d.ID}
	if !d.over() {
		e.Action, e.Client = "trigger", "Ichor"
		e.Payload = &pagerDutyPayload{
			Summary: shortened(d.headline(), pagerDutySummary), Source: d.Cluster, Severity: "critical", Timestamp: d.Since,
			Component: d.Subject, Class: string(d.Type), Details: map[string]string{"meaning": d.Impact, "command": string(d.Do)},
		}
	}
	to := pagerDutyURL
	if d.url != "" {
		to = d.url
	}
	return d.encoded(to, e)
}
