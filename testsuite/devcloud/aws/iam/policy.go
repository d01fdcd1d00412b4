// Package iam evaluates policies of AWS. Parse refuses the parts of the language that it does not
// model. It also counts which parts of a policy are used.
package iam

import (
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"
)

// Policy is a document.
type Policy struct {
	Version   string
	ID        string `json:"Id"`
	Statement Statements
}

// Statements are one statement or a list of them.
type Statements []Statement

// UnmarshalJSON implements json.Unmarshaler.
func (s *Statements) UnmarshalJSON(b []byte) error {
	if b[0] == '{' {
		b = slices.Concat([]byte("["), b, []byte("]"))
	}
	return strictly(b, (*[]Statement)(s))
}

// Statement is one statement of a policy.
type Statement struct {
	Sid, Effect string
	// Principal is only in the policies of resources.
	Principal   Callers `json:",omitempty"`
	Action      Values  `json:",omitempty"`
	NotAction   Values  `json:",omitempty"`
	Resource    Values  `json:",omitempty"`
	NotResource Values  `json:",omitempty"`
	// Condition maps operators to keys to values: all keys must fit, by any of
	// their values.
	Condition map[string]map[string]Values `json:",omitempty"`
}

// Callers are names by kind: AWS, Service or Federated.
type Callers map[string]Values

// UnmarshalJSON implements json.Unmarshaler.
func (c *Callers) UnmarshalJSON(b []byte) error {
	if string(b) == `"*"` {
		*c = Callers{"AWS": {"*"}}
		return nil
	}
	return json.Unmarshal(b, (*map[string]Values)(c))
}

// Everybody reports whether the callers include those without credentials.
func (c Callers) Everybody() bool { return slices.Contains(c["AWS"], "*") }

// Values are one value or a list of them. Booleans and numbers become texts.
type Values []string

// UnmarshalJSON implements json.Unmarshaler.
func (v *Values) UnmarshalJSON(b []byte) error {
	if b[0] != '[' {
		b = slices.Concat([]byte("["), b, []byte("]"))
	}
	var all []any
	if err := json.Unmarshal(b, &all); err != nil {
		return err
	}
	*v = nil
	for _, one := range all {
		switch one.(type) {
		case string, bool, float64:
			*v = append(*v, fmt.Sprint(one))
		default:
			return fmt.Errorf("%v is no value", one)
		}
	}
	return nil
}

// Effects of statements.
const (
	allow = "Allow"
	deny  = "Deny"
)

func strictly(body []byte, into any) error {
	dec := json.NewDecoder(bytes.NewReader(body))
	dec.DisallowUnknownFields()
	if err := dec.Decode(into); err != nil {
		return err
	}
	if len(bytes.TrimSpace(body[dec.InputOffset():])) > 0 {
		return errors.New("text after the document")
	}
	return nil
}

// Parse reads the policy of an identity, or a permissions boundary.
func Parse(body []byte) (Policy, error) { return parseAs(body, false, true) }

// ParseTrust reads the trust policy of a role, which names principals and no resources.
func ParseTrust(body []byte) (Policy, error) { return parseAs(body, true, false) }

// ParseBucket reads the policy of a bucket, which names principals and resources.
func ParseBucket(body []byte) (Policy, error) { return parseAs(body, true, true) }

func parseAs(body []byte, principals, resources bool) (Policy, error) {
	var p Policy
	if err := strictly(body, &p); err != nil {
		return p, fmt.Errorf("policy: %w", err)
	}
	if p.Version != "2012-10-17" || len(p.Statement) == 0 {
		return p, errors.New("policy: want version 2012-10-17 and statements")
	}
	seen := map[string]bool{}
	for i := range p.Statement {
		s := &p.Statement[i]
		s.Sid = cmp.Or(s.Sid, fmt.Sprintf("statement %d", i+1))
		if seen[s.Sid] {
			return p, fmt.Errorf("policy: two statements are called %s", s.Sid)
		}
		seen[s.Sid] = true
		if err := s.check(principals, resources); err != nil {
			return p, fmt.Errorf("policy: statement %s: %w", s.Sid, err)
		}
	}
	return p, nil
}

func (s *Statement) check(principals, resources bool) error {
	switch {
	case s.Effect != allow && s.Effect != deny:
		return fmt.Errorf("effect %q", s.Effect)
	case (len(s.Action) == 0) == (len(s.NotAction) == 0):
		return errors.New("needs either Action or NotAction")
	case resources && (len(s.Resource) == 0) == (len(s.NotResource) == 0):
		return errors.New("needs either Resource or NotResource")
	case !resources && len(s.Resource)+len(s.NotResource) > 0:
		return errors.New("has the prohibited field Resource")
	case principals && len(s.Principal) == 0:
		return errors.New("needs a Principal")
	case !principals && len(s.Principal) > 0:
		return errors.New("has the prohibited field Principal")
	}
	for name := range s.Condition {
		if _, ok := operatorOf(name); !ok {
			return fmt.Errorf("the operator %s is not modelled", name)
		}
	}
	return nil
}

// Join returns the rights of an identity that has all the policies. A statement whose name is taken gets the number of its policy.
func Join(all ...Policy) Policy {
	out, seen := Policy{Version: "2012-10-17"}, map[string]bool{}
	for n, p := range all {
		for _, s := range p.Statement {
			if seen[s.Sid] {
				s.Sid += fmt.Sprintf(" of policy %d", n+1)
			}
			seen[s.Sid] = true
			out.Statement = append(out.Statement, s)
		}
	}
	return out
}

// Caller is who asks, for the policy of a resource. The zero value has no credentials.
type Caller struct{ Kind, Name string }

// Need is a right that a request needs. A request needs one for each resource that it reads,
// changes or creates.
type Need struct {
	Action   string // such as "ec2:RunInstances"
	Resource string // an ARN, or "*" for actions that know no resources
	// Context has the values of condition keys.
	Context map[string][]string
	// Missing says that the resource does not exist. Conditions on its tags are taken for met,
	// so that the service answers that it is missing.
	Missing bool
	// Unknown says that IAM has no entity of this name, and so knows neither a path nor tags. A narrow policy
	// cannot allow the request, so Usage does not count its refusal.
	Unknown bool
	Caller  Caller
}

// fits reports whether a statement applies to a need, and returns its pattern for the
// resource.
func (s *Statement) fits(n Need) (pattern string, ok bool) {
	action := func(a string) bool { return like(strings.ToLower(a), strings.ToLower(n.Action)) }
	resource := func(r string) bool {
		r, ok := n.expand(r)
		return ok && matchARN(r, n.Resource)
	}
	i := slices.IndexFunc(s.Resource, resource)
	switch {
	case len(s.Action) > 0 && !slices.ContainsFunc(s.Action, action), slices.ContainsFunc(s.NotAction, action),
		len(s.Resource) > 0 && i < 0, slices.ContainsFunc(s.NotResource, resource),
		len(s.Principal) > 0 && !s.Principal.Everybody() && !slices.Contains(s.Principal[n.Caller.Kind], n.Caller.Name):
		return "", false
	}
	for op, keys := range s.Condition {
		for key, want := range keys {
			if n.Missing && strings.Contains(key, resourceTag) {
				if s.Effect == deny {
					return "", false
				}
			} else if !n.meets(op, key, want) {
				return "", false
			}
		}
	}
	if i < 0 {
		return "", true
	}
	return s.Resource[i], true
}

// matchARN compares part by part: no wildcard reaches over a colon of the first
// five parts.
func matchARN(pattern, arn string) bool {
	if pattern == "*" || arn == "*" {
		return pattern == "*"
	}
	want, have := strings.SplitN(pattern, ":", 6), strings.SplitN(arn, ":", 6)
	return slices.EqualFunc(want, have, like)
}

// like matches a text with a pattern of * and ?.
func like(pattern, text string) bool {
	for pattern != "" {
		switch {
		case pattern[0] == '*':
			for i := range len(text) + 1 {
				if like(pattern[1:], text[i:]) {
					return true
				}
			}
			return false
		case text == "" || pattern[0] != '?' && pattern[0] != text[0]:
			return false
		}
		pattern, text = pattern[1:], text[1:]
	}
	return text == ""
}
