package fleets

import (
	"strings"

	"github.com/ichor-project/ichor/testsuite/advice"
	"github.com/ichor-project/ichor/testsuite/lives"
	"github.com/ichor-project/ichor/testsuite/people"
)

// types runs a command that must exit with a code and print some texts.
func types(p *lives.Laptop, code int, command string, texts ...string) lives.Answer {
	p.S.T.Helper()
	a := p.Run(strings.Fields(command)...)
	for _, text := range append(texts, "") {
		if a.Code != code || !strings.Contains(a.Out+a.ErrOut, text) {
			p.S.T.Fatalf("%s: ichor %s exits with %d, want %d and %q:\n%s%s", p.Name, command, a.Code, code, text, a.Out, a.ErrOut)
		}
	}
	return a
}

func logIn(p *lives.Laptop) *lives.Laptop {
	p.S.T.Helper()
	types(p, 0, "login "+people.URL, "Signed in to "+people.URL+" as "+p.Name+"@example.com")
	return p
}

// person reads the output of a command, and types remedies.
func person(p *lives.Laptop, reads string) advice.Person {
	return advice.Person{
		Sees:  func() string { a := p.Run(strings.Fields(reads)...); return a.Out + a.ErrOut },
		Types: func(words []string) string { return types(p, 0, strings.Join(words[1:], " ")).Out },
	}
}
