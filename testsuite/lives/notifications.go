package lives

import (
	"encoding/json"
	"net/http"
	"slices"
	"sync"
	"time"

	"github.com/ichor-project/ichor/activities/notify"
)

// webhook takes the place of the network, and has the type and state of each message.
type webhook struct {
	Mu  sync.Mutex
	Got []string
}

func (w *webhook) RoundTrip(r *http.Request) (*http.Response, error) {
	defer r.Body.Close()
	var m notify.NoticeDocument
	if err := json.NewDecoder(r.Body).Decode(&m); err != nil {
		return nil, err
	}
	w.Mu.Lock()
	defer w.Mu.Unlock()
	w.Got = append(w.Got, string(m.Type)+" "+m.State)
	return &http.Response{StatusCode: http.StatusOK, Body: http.NoBody}, nil
}

// Notify gives the cluster's spec a receiver. The result lets time pass, and requires exactly these new messages.
func (l *Life) Notify() (told func(time.Duration, ...string)) {
	w, network := &webhook{}, http.DefaultTransport
	http.DefaultTransport = w
	l.T.Cleanup(func() { http.DefaultTransport = network })
	if a := l.RunWith(l.File.String()+"  notify: [{kind: webhook, url: 'env:HOOK'}]\n", "apply", "-f", "-", "--yes"); a.Code != 0 {
		l.T.Fatal(a.Out, a.ErrOut)
	}
	l.Pass(3 * time.Minute)
	return func(d time.Duration, want ...string) {
		l.T.Helper()
		l.Pass(d)
		w.Mu.Lock()
		defer w.Mu.Unlock()
		if !slices.Equal(w.Got, want) {
			l.T.Fatalf("the messages are %q, want %q", w.Got, want)
		}
		w.Got = nil
	}
}
