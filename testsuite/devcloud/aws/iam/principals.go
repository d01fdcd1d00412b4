package iam

import (
	"fmt"
	"maps"
	"slices"
	"sync"
)

// Principals are the access keys that a policy limits. Other keys may do everything. It is
// safe for concurrent use.
type Principals struct {
	mu  sync.Mutex
	all map[string]*principal // by access key
}

type principal struct {
	name    string
	rights  func() Rights
	calls   map[string]int
	uses    map[use]int
	refused map[string]int
}

// use is a part of a statement that allowed a request.
type use struct{ sid, part, value string }

// Rights are what limits an identity.
type Rights struct {
	Policy Policy
	// Boundary, if any, must allow a request, too.
	Boundary *Policy
	// Withheld is a policy that the identity lacks on purpose. Usage does not count the refusal of what it allows.
	Withheld Policy
	// Context has the condition keys that all requests of the identity have.
	Context map[string][]string
	// Unlisted leaves the identity out of Usage.
	Unlisted bool
}

// Allows reports whether the identity has the right to what is needed.
func (r Rights) Allows(n Need) bool { return len(r.allows(n)) > 0 }

func (r Rights) allows(n Need) []use {
	n = r.complete(n)
	if r.Boundary != nil && !r.Boundary.Allows(n) {
		return nil
	}
	return r.Policy.allows(n)
}

func (r Rights) complete(n Need) Need {
	all := map[string][]string{}
	maps.Copy(all, r.Context)
	maps.Copy(all, n.Context)
	n.Context = all
	return n
}

// Limit lets the owner of a key do what a policy allows, and nothing else.
func (p *Principals) Limit(key, name string, policy Policy) {
	p.Follow(key, name, func() Rights { return Rights{Policy: policy} })
}

// Follow is Limit for rights that change: each request asks for them.
func (p *Principals) Follow(key, name string, rights func() Rights) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.all == nil {
		p.all = map[string]*principal{}
	}
	p.all[key] = &principal{name: name, rights: rights, calls: map[string]int{}, uses: map[use]int{}, refused: map[string]int{}}
}

// Denial is a right that a caller does not have.
type Denial struct {
	Name string // of the caller
	Need
}

func (d *Denial) Error() string {
	return fmt.Sprintf("User: %s is not authorized to perform: %s on resource: %s because no identity-based policy allows the %s action",
		d.Name, d.Action, d.Resource, d.Action)
}

// Check returns a *Denial if a request needs what the owner of a key may not do. It counts the
// used parts of policies only for allowed requests.
func (p *Principals) Check(key string, needs []Need) error {
	p.mu.Lock()
	defer p.mu.Unlock()
	who, ok := p.all[key]
	if !ok {
		return nil
	}
	var used []use
	rights := who.rights()
	for _, n := range needs {
		by := rights.allows(n)
		if len(by) == 0 {
			if !n.Unknown && !rights.Withheld.Allows(rights.complete(n)) {
				who.refused[n.Action+" on "+n.Resource]++
			}
			return &Denial{who.name, n}
		}
		used = append(used, by...)
	}
	for _, n := range needs {
		who.calls[n.Action]++
	}
	for _, u := range used {
		who.uses[u]++
	}
	return nil
}

// Allows reports whether a policy gives the right to what is needed.
func (p Policy) Allows(n Need) bool { return len(p.allows(n)) > 0 }

// allows returns the parts of all statements that allow what is needed; nothing
// means that it is not allowed.
func (p Policy) allows(n Need) []use {
	var out []use
	for _, s := range p.Statement {
		pattern, ok := s.fits(n)
		switch {
		case !ok:
			continue
		case s.Effect == deny:
			return nil
		}
		for _, a := range s.Action {
			if like(a, n.Action) {
				out = append(out, use{s.Sid, "action", a})
			}
		}
		out = append(out, use{s.Sid, "resource", pattern})
		for op, keys := range s.Condition {
			for key, want := range keys {
				for _, w := range want {
					if n.meets(op, key, []string{w}) {
						out = append(out, use{s.Sid, op + " " + key, w})
					}
				}
			}
		}
	}
	return out
}

// Usage reports how the policy of one principal was used.
type Usage struct {
	Principal string `json:"principal"`
	// Calls counts the rights that were used, by action.
	Calls map[string]int `json:"calls"`
	// Refused counts rights that were missing.
	Refused map[string]int `json:"refused"`
	// Unused are the parts of the policy that have not allowed anything yet:
	// actions, resources and values of conditions, each with its statement.
	Unused []string `json:"unused"`
}

// Usage returns the usage of all principals, sorted by name.
func (p *Principals) Usage() []Usage {
	p.mu.Lock()
	defer p.mu.Unlock()
	out := []Usage{}
	for _, who := range p.all {
		rights := who.rights()
		if rights.Unlisted {
			continue
		}
		u := Usage{Principal: who.name, Calls: maps.Clone(who.calls), Refused: maps.Clone(who.refused), Unused: []string{}}
		for _, s := range rights.Policy.Statement {
			for _, part := range s.parts() {
				if s.Effect == allow && who.uses[part] == 0 {
					u.Unused = append(u.Unused, fmt.Sprintf("%s: %s %s", part.sid, part.part, part.value))
				}
			}
		}
		slices.Sort(u.Unused)
		out = append(out, u)
	}
	slices.SortFunc(out, func(a, b Usage) int {
		if a.Principal < b.Principal {
			return -1
		}
		return 1
	})
	return out
}

// parts returns all parts of a statement whose use is counted.
func (s *Statement) parts() []use {
	var out []use
	for _, a := range s.Action {
		out = append(out, use{s.Sid, "action", a})
	}
	for _, r := range s.Resource {
		out = append(out, use{s.Sid, "resource", r})
	}
	for op, keys := range s.Condition {
		for key, want := range keys {
			for _, w := range want {
				out = append(out, use{s.Sid, op + " " + key, w})
			}
		}
	}
	return out
}
