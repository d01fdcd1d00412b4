package server

import (
	"errors"
	"maps"
	"regexp"
	"slices"
	"strings"

	"github.com/ichor-project/ichor/internal/base/remedy"
	"github.com/ichor-project/ichor/internal/service/ops/report"
)

// hiddenName takes the place of a hidden cluster's name in a text.
const hiddenName = "[hidden]"

const aName = `[A-Za-z0-9]+(?:-+[A-Za-z0-9]+)*`

var (
	word = regexp.MustCompile(aName)
	// naming finds the places at which Ichor puts the name of a cluster into a text. Elsewhere a word is only a word, although a cluster may
	// be called the same. Its only group that is not empty has the names.
	naming = regexp.MustCompile(strings.Join([]string{
		`\b(?:[Cc]luster|canary|gate of|failureBudget is \d+;) "?(` + aName + `)`,
		`\b[Cc]lusters (` + aName + `(?:, ` + aName + `)*)`,
		`\bichor (?:(?:fleet|source|machines) )?[a-z-]+ ((?:[^\s;,]+[ ,])*[^\s;,]+)`, // the arguments of a command
		`((?:[\w.-]*/)+[\w.-]*|[\w-]+\.ya?ml)`,                                       // files, keys, groups and ids of workflows
		`\b([a-z0-9]+(?:-+[a-z0-9]+){2,})`,                                           // nodes and machines: CLUSTER-GROUP-ID
	}, "|"))
)

// isText tells texts for people from names, by the name of their field. A request must send PendingApproval back as it was.
func isText(field, value string) bool {
	return field != "PendingApproval" && (strings.ContainsAny(value, " \n") || slices.Contains([]string{"Reason", "Detail", "Subject", "Note"}, field))
}

// sparing returns a filter that leaves the names in a value alone. Those of a request are no news to its sender, and hiding them would prove
// that such a cluster exists. Those of an answer, such as a wave, stay readable although a hidden cluster is called the same.
func (f filter) sparing(value any) filter {
	if len(f.hidden) == 0 {
		return f
	}
	spared := map[string]bool{}
	maps.Copy(spared, f.spared)
	rewritten(value, func(field, s string) string {
		if !isText(field, s) {
			for name := range strings.SplitSeq(s, "/") {
				spared[name] = true
			}
		}
		return s
	})
	f.spared = spared
	return f
}

// text replaces the names of hidden clusters, and those of their nodes, which begin with them.
func (f filter) text(s string) string {
	for _, reason := range f.halts {
		s = strings.ReplaceAll(s, reason, hiddenHalt)
	}
	if len(f.hidden) == 0 || !slices.ContainsFunc(strings.FieldsFunc(s, outsideOfNames), f.isHidden) { // naming is slow
		return s
	}
	return naming.ReplaceAllStringFunc(s, func(place string) string {
		names := strings.Join(naming.FindStringSubmatch(place)[1:], "")
		return strings.TrimSuffix(place, names) + f.names(names)
	})
}

func outsideOfNames(r rune) bool { return r != '-' && (r < 'a' || r > 'z') && (r < '0' || r > '9') }

// isHidden reports whether a word is the name of a hidden cluster, or begins with one. The longest name that is known decides.
func (f filter) isHidden(w string) bool {
	for w = strings.TrimLeft(w, "-"); w != "" && !f.spared[w]; w = w[:max(strings.LastIndexByte(w, '-'), 0)] {
		if hidden, known := f.hidden[w]; known {
			return hidden
		}
	}
	return false
}

// names is text for a list in which every word may be a name.
func (f filter) names(s string) string {
	return word.ReplaceAllStringFunc(s, func(w string) string {
		if f.isHidden(w) {
			return hiddenName
		}
		return w
	})
}

// scrub returns a copy of a value whose texts name no hidden cluster.
func scrub[A any](f filter, value A) A {
	if len(f.hidden) == 0 {
		return value
	}
	f = f.sparing(value)
	return rewritten(value, func(field, s string) string {
		if isText(field, s) {
			return f.text(s)
		}
		return s
	})
}

// ofList leaves out the warnings of a list that may be about hidden clusters.
func (f filter) ofList(w report.Warned) report.Warned {
	w.Notices = without(w.Notices, func(one report.Warning) bool { return f.names(one.Text) != one.Text })
	return w
}

// failure is scrub for an error.
func (f filter) failure(err error) error {
	if _, own := errors.AsType[statusError](err); own || err == nil {
		return err
	}
	failure := report.FailureOf(err)
	if len(f.whomToAsk(remedy.Remedy(failure.Message))) > 0 {
		failure = new(*failure)
		failure.Message = f.fit(failure.Message)
	} else if len(f.hidden) == 0 {
		return err
	}
	return scrub(f, failure)
}
