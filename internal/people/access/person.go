// Package access decides what people may do through the server: the access file, roles and actions. Decisions have no side effects.
package access

import "strings"

// LocalIssuer is the issuer of the local person. Those of OIDC are URLs, so none has this name.
const LocalIssuer = "local"

// subjectPrefix marks a user that is named by subject instead of e-mail address.
const subjectPrefix = "sub:"

// Person is who has signed in. Issuer and Subject identify them; the rest is what the issuer said at that time.
type Person struct {
	Issuer  string `json:"issuer"`
	Subject string `json:"subject"`
	// Name is for display only: many issuers let people choose it.
	Name          string   `json:"name,omitempty"`
	Email         string   `json:"email,omitempty"`
	EmailVerified bool     `json:"emailVerified,omitempty"`
	Groups        []string `json:"groups,omitempty"`
}

// Local is the person who has direct access to the store, by the name of their account. They are an administrator of all clusters.
func Local(account string) Person {
	return Person{Issuer: LocalIssuer, Subject: account, Name: account}
}

// ID is equal for two values exactly if they are the same person.
func (p Person) ID() string { return p.Issuer + "#" + p.Subject }

// User names the person in grants, runs, certificates and the trail: the verified e-mail address, or else sub:SUBJECT.
func (p Person) User() string {
	switch {
	case p.Issuer == LocalIssuer:
		return p.Subject
	case p.EmailVerified && isAddress(p.Email):
		return lowerASCII(p.Email)
	}
	return subjectPrefix + p.Subject
}

// Is reports whether a user, as people write it, names this person. An address must be verified, and its case is ignored.
func (p Person) Is(user string) bool {
	if subject, ok := strings.CutPrefix(user, subjectPrefix); ok {
		return subject != "" && subject == p.Subject
	}
	return user != "" && (user == p.User() || isAddress(user) && lowerASCII(user) == p.User())
}

func isAddress(s string) bool {
	name, domain, _ := strings.Cut(s, "@")
	return name != "" && domain != "" && !strings.ContainsAny(name+domain, "@ ,;:<>*")
}

// lowerASCII leaves other letters alone: by Unicode's rules, the Kelvin sign would become the k of another person's address.
func lowerASCII(s string) string {
	out := []byte(s)
	for i, c := range out {
		if c >= 'A' && c <= 'Z' {
			out[i] += 'a' - 'A'
		}
	}
	return string(out)
}
