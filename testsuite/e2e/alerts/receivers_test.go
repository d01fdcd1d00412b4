//go:build systems

package alerts

import (
	"cmp"
	"crypto/hmac"
	"crypto/sha256"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"
)

// Keys of the receivers.
const (
	pagerKey = "R0UT1NGKEY"
	hookKey  = "whsec_MfKQ9r8GKYqrTwjUPD8ILPZIo2LaLaSw"
)

var errWrong = errors.New("this is not what belongs here")

// incident is a problem as a receiver knows it.
type incident struct {
	// text has what people read.
	text string
	open bool
	// repeated counts the requests that said what was known already.
	repeated int
}

// receivers are a webhook, Slack, Alertmanager and PagerDuty on loopback. Each refuses what the real one refuses, and recognises
// a repeated message as that does.
type receivers struct {
	mu        sync.Mutex
	incidents map[string]map[string]*incident // by receiver and id
	// chat has the messages of Slack, which has no ids.
	chat    []string
	refused []string
	// hold, if set, is called with each message to the webhook before it is answered.
	hold func(incidentID string)
	urls map[string]string
}

func startReceivers(t *testing.T) *receivers {
	t.Helper()
	r := &receivers{incidents: map[string]map[string]*incident{"webhook": {}, "alertmanager": {}, "pagerduty": {}}, urls: map[string]string{}}
	for kind, accept := range map[string]func(*http.Request, []byte) error{
		"webhook": r.webhook, "slack": r.slack, "alertmanager": r.alertmanager, "pagerduty": r.pagerDuty,
	} {
		s := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, req *http.Request) {
			body, err := io.ReadAll(req.Body)
			if err == nil && (req.Method != http.MethodPost || req.Header.Get("Content-Type") != "application/json") {
				err = errors.New("not a POST of JSON")
			}
			if err == nil {
				err = accept(req, body)
			}
			if err == nil {
				return
			}
			r.mu.Lock()
			defer r.mu.Unlock()
			r.refused = append(r.refused, fmt.Sprintf("%s: %v: %s", kind, err, body))
			http.Error(w, err.Error(), http.StatusBadRequest)
		}))
		t.Cleanup(s.Close)
		r.urls[kind] = s.URL
	}
	return r
}

// settings are those of a worker whose messages go to the receivers.
func (r *receivers) settings() map[string]string {
	return map[string]string{
		"ICHOR_NOTIFY": "slack url=env:CHAT_URL, alertmanager url=env:ALERTS_URL, pagerduty url=env:PAGER_URL key=env:PAGER_KEY, " +
			"webhook url=env:HOOK_URL key=env:HOOK_KEY",
		"CHAT_URL": r.urls["slack"], "ALERTS_URL": r.urls["alertmanager"], "PAGER_URL": r.urls["pagerduty"] + "/v2/enqueue", "PAGER_KEY": pagerKey,
		"HOOK_URL": r.urls["webhook"], "HOOK_KEY": hookKey,
	}
}

// note records the state of an incident.
func (r *receivers) note(kind, id, text string, open bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	switch i := r.incidents[kind][id]; {
	case i == nil:
		r.incidents[kind][id] = &incident{text: text, open: open}
	case i.open == open:
		i.repeated++
	default:
		i.open = open
	}
}

// slack takes the payload of an incoming webhook.
func (r *receivers) slack(_ *http.Request, body []byte) error {
	var m struct{ Text string }
	if err := json.Unmarshal(body, &m); err != nil || m.Text == "" {
		return errors.New("invalid_payload")
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	r.chat = append(r.chat, m.Text)
	return nil
}

var labelName = regexp.MustCompile(`^[a-zA-Z_][a-zA-Z0-9_]*$`)

// alertmanager checks alerts as Alertmanager does: model.Alert.Validate of github.com/prometheus/common, and the schema
// postableAlerts of its API v2. The labels identify an alert.
func (r *receivers) alertmanager(req *http.Request, body []byte) error {
	var alerts []struct {
		Labels, Annotations map[string]string
		StartsAt, EndsAt    time.Time
		GeneratorURL        string
	}
	dec := json.NewDecoder(strings.NewReader(string(body)))
	dec.DisallowUnknownFields()
	if err := dec.Decode(&alerts); err != nil || req.URL.Path != "/api/v2/alerts" {
		return fmt.Errorf("%s: %w", req.URL.Path, cmp.Or(err, errWrong))
	}
	for _, a := range alerts {
		if a.StartsAt.IsZero() || a.EndsAt.Before(a.StartsAt) || a.Labels["alertname"] == "" {
			return errors.New("start time, end time or name is wrong")
		}
		var id []string
		for name, value := range a.Labels {
			if !labelName.MatchString(name) {
				return fmt.Errorf("invalid label %s", name)
			}
			id = append(id, name+"="+value)
		}
		slices.Sort(id)
		r.note("alertmanager", strings.Join(id, ","), a.Annotations["summary"]+" "+a.Annotations["command"], a.EndsAt.After(time.Now()))
	}
	return nil
}

// pagerDuty checks events as the documentation of the Events API v2 says.
func (r *receivers) pagerDuty(req *http.Request, body []byte) error {
	var e struct {
		RoutingKey  string `json:"routing_key"`
		EventAction string `json:"event_action"`
		DedupKey    string `json:"dedup_key"`
		Payload     struct {
			Summary, Source, Severity string
			Details                   map[string]string `json:"custom_details"`
		}
	}
	err := json.Unmarshal(body, &e)
	p := e.Payload
	switch {
	case err != nil || req.URL.Path != "/v2/enqueue":
		return fmt.Errorf("%s: %w", req.URL.Path, cmp.Or(err, errWrong))
	case e.RoutingKey != pagerKey:
		return errors.New("invalid routing key")
	case e.DedupKey == "" || len(e.DedupKey) > 255:
		return errors.New("invalid dedup_key")
	case e.EventAction == "resolve":
		r.note("pagerduty", e.DedupKey, "", false)
		return nil
	case e.EventAction != "trigger" || p.Summary == "" || len(p.Summary) > 1024 || p.Source == "" ||
		!slices.Contains([]string{"critical", "error", "warning", "info"}, p.Severity):
		return errors.New("invalid event")
	}
	r.note("pagerduty", e.DedupKey, p.Summary+" "+p.Details["command"], true)
	return nil
}

// webhook checks the signature as the Standard Webhooks specification says.
func (r *receivers) webhook(req *http.Request, body []byte) error {
	id, at := req.Header.Get("webhook-id"), req.Header.Get("webhook-timestamp")
	key, err := base64.StdEncoding.DecodeString(strings.TrimPrefix(hookKey, "whsec_"))
	if err != nil {
		return err
	}
	sum := hmac.New(sha256.New, key)
	fmt.Fprintf(sum, "%s.%s.%s", id, at, body)
	if want := "v1," + base64.StdEncoding.EncodeToString(sum.Sum(nil)); req.Header.Get("webhook-signature") != want {
		return errors.New("the signature is wrong")
	}
	if _, err := strconv.ParseInt(at, 10, 64); err != nil {
		return err
	}
	var m struct{ ID, Text, State string }
	if err := json.Unmarshal(body, &m); err != nil || !strings.HasPrefix(id, m.ID) {
		return fmt.Errorf("id %s: %w", id, cmp.Or(err, errWrong))
	}
	r.mu.Lock()
	hold := r.hold
	r.mu.Unlock()
	if hold != nil {
		hold(m.ID)
	}
	r.note("webhook", m.ID, m.Text, m.State == "begun")
	return nil
}

// find returns the incidents of a receiver whose text has some words.
func (r *receivers) find(kind, words string) []incident {
	r.mu.Lock()
	defer r.mu.Unlock()
	var out []incident
	for _, i := range r.incidents[kind] {
		if strings.Contains(i.text, words) {
			out = append(out, *i)
		}
	}
	return out
}

// said counts the messages of the chat with some words.
func (r *receivers) said(words ...string) int {
	r.mu.Lock()
	defer r.mu.Unlock()
	n := 0
	for _, text := range r.chat {
		if !slices.ContainsFunc(words, func(w string) bool { return !strings.Contains(text, w) }) {
			n++
		}
	}
	return n
}
