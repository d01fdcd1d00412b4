package iam

import (
	"regexp"
	"slices"
	"strconv"
	"strings"
)

// operator is that of a condition (IAM user guide, condition operators and multivalued context keys).
type operator struct {
	// match compares a value of the document with one of the request; nil for Null.
	match                       func(want, have string) bool
	negated, ifExists, all, any bool
}

func equal(want, have string) bool { return want == have }

var operators = map[string]operator{
	"Null":                      {},
	"Bool":                      {match: strings.EqualFold},
	"StringEquals":              {match: equal},
	"StringNotEquals":           {match: equal, negated: true},
	"StringEqualsIgnoreCase":    {match: strings.EqualFold},
	"StringNotEqualsIgnoreCase": {match: strings.EqualFold, negated: true},
	"StringLike":                {match: like},
	"StringNotLike":             {match: like, negated: true},
	"ArnEquals":                 {match: matchARN},
	"ArnLike":                   {match: matchARN},
	"ArnNotEquals":              {match: matchARN, negated: true},
	"ArnNotLike":                {match: matchARN, negated: true},
}

func operatorOf(name string) (operator, bool) {
	name, all := strings.CutPrefix(name, "ForAllValues:")
	name, anyOf := strings.CutPrefix(name, "ForAnyValue:")
	name, ifExists := strings.CutSuffix(name, "IfExists")
	op, ok := operators[name]
	op.all, op.any, op.ifExists = all, anyOf, ifExists
	return op, ok && (op.match != nil || !all && !anyOf && !ifExists)
}

// meets reports whether a request meets the condition on one key.
func (n Need) meets(name, key string, want []string) bool {
	op, _ := operatorOf(name) // Parse has checked it
	have := n.values(key)
	passes := func(h string) bool {
		return op.negated != slices.ContainsFunc(want, func(w string) bool {
			w, ok := n.expand(w)
			return ok && op.match(w, h)
		})
	}
	switch {
	case op.match == nil:
		return slices.Contains(want, strconv.FormatBool(len(have) == 0))
	case len(have) == 0 && op.ifExists:
		return true
	case op.all, op.negated && !op.any: // also without a value
		return !slices.ContainsFunc(have, func(h string) bool { return !passes(h) })
	}
	return slices.ContainsFunc(have, passes)
}

// resourceTag follows "aws" or the name of the service in the condition keys for the tags of existing resources.
const resourceTag = ":ResourceTag/"

// values returns those of a condition key, whose case does not matter.
func (n Need) values(key string) (out []string) {
	alias := key
	if service, tag, ok := strings.Cut(key, resourceTag); ok && strings.HasPrefix(n.Action, service+":") {
		alias = "aws" + resourceTag + tag
	}
	for k, v := range n.Context {
		if strings.EqualFold(k, key) || strings.EqualFold(k, alias) {
			out = append(out, v...)
		}
	}
	return out
}

var variable = regexp.MustCompile(`\$\{[^}]+\}`)

// expand replaces policy variables; false if the request has not exactly one value for each.
func (n Need) expand(text string) (out string, ok bool) {
	if !strings.Contains(text, "${") {
		return text, true
	}
	ok = true
	out = variable.ReplaceAllStringFunc(text, func(v string) string {
		have := n.values(v[2 : len(v)-1])
		ok = ok && len(have) == 1
		return strings.Join(have, "")
	})
	return out, ok
}
