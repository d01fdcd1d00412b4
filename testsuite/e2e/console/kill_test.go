//go:build systems

package console

import (
	"io"
	"net/http"
	"strings"
	"time"

	"github.com/ichor-project/ichor/internal/people/access"
	"github.com/ichor-project/ichor/internal/people/audit"
	"github.com/ichor-project/ichor/internal/people/signin"
	"github.com/ichor-project/ichor/internal/service/remote"
	"github.com/ichor-project/ichor/testsuite/dex"
	"github.com/ichor-project/ichor/testsuite/people"
)

// killAfterEntry kills the server while a request for one more node waits for a worker. The request is then repeated twice.
func (w *world) killAfterEntry() {
	store, nodes := w.Store(), len(w.NodesOf(shop, "general"))
	person := access.Person{Issuer: w.issuer.Issuer, Subject: "ada", Email: admin, EmailVerified: true, Groups: []string{"platform"}}
	token := people.Write(w.T, store, dex.ClientID, signin.Session{Person: person, Expires: time.Now().Add(signin.Lifetime), Terminal: true})
	entries := func() []audit.Entry {
		page, err := audit.New(store, nil, time.Now).Read(w.T.Context(), audit.Query{Visible: func(e audit.Entry) bool { return e.RequestID == "killed" }})
		w.must(err)
		return page.Entries
	}
	const request = `{"group": "shop/general", "by": 1, "requestID": "killed"}`

	w.KillWorker()
	first := make(chan string, 1)
	go func() { first <- w.call(token, "scale", request) }()
	w.Until("the request has its entry", func() bool { return len(entries()) > 0 })
	w.must(w.server.Kill())
	w.want("the first answer", <-first, "no answer")
	w.startServer()
	p := w.visit(admin, "/audit?cluster=shop")
	p.WaitUntil(`/scale[^]*Unknown/.test(document.querySelector("main tbody tr")?.innerText)`)
	w.picture(p, "audit-unknown")

	w.StartWorker()
	answer := w.call(token, "scale", request)
	w.want("the second answer", answer, "200 OK")
	w.want("the third answer", w.call(token, "scale", request), answer)
	if all := entries(); len(all) != 1 || all[0].Outcome != audit.Done {
		w.T.Errorf("the entries of the request are %+v", all)
	}
	for _, g := range w.Groups(shop) {
		if g.Group == "general" && g.Target != nodes+1 {
			w.T.Errorf("the group wants %d nodes, after %d", g.Target, nodes)
		}
	}
}

// call returns the status and the body of the API's answer.
func (w *world) call(token, name, request string) string {
	r, err := http.NewRequestWithContext(w.T.Context(), http.MethodPost, w.url+remote.Prefix+name, strings.NewReader(request))
	if err != nil {
		return err.Error()
	}
	r.Close = true
	r.Header.Set("Authorization", "Bearer "+token)
	answer, err := http.DefaultClient.Do(r)
	if err != nil {
		return "no answer: " + err.Error()
	}
	defer func() { _ = answer.Body.Close() }()
	body, _ := io.ReadAll(answer.Body) // a part fails the comparison
	return answer.Status + " " + string(body)
}
