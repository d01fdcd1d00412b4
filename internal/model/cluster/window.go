package cluster

import (
	"encoding/json"
	"strings"
)

// Window is a maintenance window.
type Window struct {
	// Days are "mon" … "sun"; none means every day.
	Days []string `json:"days,omitempty"`
	// Start is the time at which it opens, for example "22:00".
	Start string `json:"start"`
	// Length is how long it is open on the clocks of its time zone, for example "6h".
	Length Duration `json:"length" jsonschema:"type=string"`
	// TimeZone is an IANA name, for example "Europe/Zurich"; default UTC.
	TimeZone string `json:"timeZone,omitempty"`
}

// MarshalJSON writes the time zone as part of the start, "22:00 Europe/Zurich". Older workers would drop a field of its own, and take the
// window for one in UTC. This start they keep as it is, and refuse to upgrade by it.
func (w Window) MarshalJSON() ([]byte, error) {
	type plain Window
	if w.TimeZone != "" {
		w.Start, w.TimeZone = w.Start+" "+w.TimeZone, ""
	}
	return json.Marshal(plain(w))
}

// UnmarshalJSON reads both forms.
func (w *Window) UnmarshalJSON(b []byte) error {
	type plain Window
	*w = Window{}
	err := json.Unmarshal(b, (*plain)(w))
	w.SplitStart()
	return err
}

// SplitStart takes the time zone out of the start. With two zones, the start stays invalid.
func (w *Window) SplitStart() {
	if start, zone, has := strings.Cut(w.Start, " "); has && w.TimeZone == "" {
		w.Start, w.TimeZone = start, zone
	}
}
