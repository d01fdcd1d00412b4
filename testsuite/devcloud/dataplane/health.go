package dataplane

import (
	"encoding/json"
	"maps"
	"net/http"
	"net/http/httptest"
)

// report is what an amphora tells Octavia's health manager.
func (p *Plane) report(member string, up bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.health[member] = map[bool]string{true: "ONLINE", false: "ERROR"}[up]
}

// withHealth serves a list of members with the results of their checks. A local OpenStack has no health manager, so its members stay OFFLINE.
func (p *Plane) withHealth(apis http.Handler, rw http.ResponseWriter, r *http.Request) {
	r.Header.Del("Accept-Encoding")
	answer := httptest.NewRecorder()
	apis.ServeHTTP(answer, r)
	body := answer.Body.Bytes()
	var page struct {
		Members []map[string]any `json:"members"`
		Links   json.RawMessage  `json:"members_links,omitempty"`
	}
	if answer.Code == http.StatusOK && json.Unmarshal(body, &page) == nil {
		p.mu.Lock()
		for _, m := range page.Members {
			if id, _ := m["id"].(string); p.health[id] != "" {
				m["operating_status"] = p.health[id]
			}
		}
		p.mu.Unlock()
		body, _ = json.Marshal(page) // it was JSON
	}
	maps.Copy(rw.Header(), answer.Header())
	rw.Header().Del("Content-Length")
	rw.WriteHeader(answer.Code)
	_, _ = rw.Write(body) // fails if the client has gone
}
