package server_test

import (
	"io"
	"net/http"
	"net/http/httptest"
	"testing"
	"testing/synctest"
	"time"

	"github.com/ichor-project/ichor/internal/people/access"
	"github.com/ichor-project/ichor/internal/people/signin"
	"github.com/ichor-project/ichor/internal/service/remote"
	"github.com/ichor-project/ichor/internal/service/server"
	"github.com/ichor-project/ichor/testsuite/people"
)

func TestEndedSignInsWorkOnNoServer(t *testing.T) {
	inWorld(t, func(w *world) {
		other, err := server.New(server.Config{URL: people.URL, Issuer: people.Issuer, ClientID: people.ClientID, Store: w.store})
		w.must(err)
		here := w.member("operator")
		there := people.WithToken(w.t, other, here.Token)
		here.Wants(http.StatusOK, "whoami", `{}`)
		there.Wants(http.StatusOK, "whoami", `{}`)

		body, sender := io.Pipe()
		slow, answer := httptest.NewRequest(http.MethodPost, people.URL+remote.Prefix+"pause", body), httptest.NewRecorder()
		slow.Header.Set("Authorization", "Bearer "+here.Token)
		go w.ServeHTTP(answer, slow)
		synctest.Wait()

		w.member("root").Wants(http.StatusOK, "logout", `{"user": "operator@example.com"}`, `"ended":2`)
		here.Wants(http.StatusUnauthorized, "pause", `{"cluster": "shop"}`)
		there.Wants(http.StatusUnauthorized, "whoami", `{}`)
		_, err = io.WriteString(sender, `{"cluster": "shop"}`)
		w.must(err)
		w.must(sender.Close())
		if synctest.Wait(); answer.Code != http.StatusUnauthorized {
			w.t.Errorf("a request that was complete only after the end gets %d %s", answer.Code, answer.Body)
		}
	})
}

func TestANameSignsOutOnePerson(t *testing.T) {
	inWorld(t, func(w *world) {
		signIn := func(p access.Person) *people.Person {
			p.Issuer = people.Issuer
			s := signin.Session{Person: p, Terminal: true, Expires: time.Now().Add(time.Hour)}
			return people.WithToken(w.t, w, people.Write(w.t, w.store, people.ClientID, s))
		}
		root := w.member("root")
		kim := signIn(access.Person{Subject: "1", Username: "kim", Email: "kim@example.com", EmailVerified: true})
		namesake := signIn(access.Person{Subject: "2", Username: "Kim", Name: "Kim Lee", Email: "kim@example.com"})

		root.Wants(http.StatusConflict, "logout", `{"user": "kim"}`, "sub:2 (Kim, Kim Lee, kim@example.com)", "ichor logout --user kim@example.com")
		kim.Wants(http.StatusOK, "whoami", `{}`)
		root.Wants(http.StatusOK, "logout", `{"user": "kim@example.com"}`, `"ended":1,"users":["kim@example.com"],"others":["sub:2"]`)
		kim.Wants(http.StatusUnauthorized, "whoami", `{}`)
		namesake.Wants(http.StatusOK, "whoami", `{}`)
		root.Wants(http.StatusOK, "logout", `{"user": "kim"}`, `"ended":1,"users":["sub:2"]`)
		root.Wants(http.StatusOK, "audit", `{"action": "sign-out"}`, "all sign-ins of sub:2")
	})
}
