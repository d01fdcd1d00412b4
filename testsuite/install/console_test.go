//go:build systems

package install

import (
	"io"
	"net/http"
	"net/http/cookiejar"
	"regexp"
	"strings"

	"github.com/ichor-project/ichor/internal/base/remedy"
	"github.com/ichor-project/ichor/testsuite/advice"
	"github.com/ichor-project/ichor/testsuite/stack"
)

var consoleLink = regexp.MustCompile(`http://127\.0\.0\.1:\d+/auth/link\?code=[\w.]+`)

// open returns the page to which the link in an output leads a new browser.
func (u *user) open(output string) string {
	u.t.Helper()
	link := consoleLink.FindString(output)
	jar, err := cookiejar.New(nil)
	if link == "" || err != nil {
		u.t.Fatalf("no link to the console (%v) in:\n%s", err, output)
	}
	resp, err := (&http.Client{Jar: jar, Timeout: stack.Patience}).Get(link)
	if err != nil {
		u.t.Fatal(err)
	}
	defer resp.Body.Close()
	page, err := io.ReadAll(resp.Body)
	if err != nil {
		u.t.Fatal(err)
	}
	return string(page)
}

// signsIn requires that the link in an output works.
func (u *user) signsIn(output string) {
	u.t.Helper()
	if page := u.open(output); !strings.Contains(page, "Sign out") {
		u.t.Fatalf("the link does not sign in, but leads to:\n%s", page)
	}
}

// followUsedLink opens the link of ichor up twice.
func (u *user) followUsedLink(output string) {
	u.t.Helper()
	u.signsIn(output)
	advice.Follow(u.t, advice.Person{
		Sees: func() string { return u.open(output) },
		Types: func(words []string) string {
			output = u.ichor(0, "", words[1:]...)
			return output
		},
	}, "has been used", remedy.OpenConsole())
}
