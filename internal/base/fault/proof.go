package fault

import (
	"fmt"
	"strings"

	"github.com/ichor-project/ichor/internal/base/remedy"
)

// Answer is the answer to a question on which a destructive step depends. The zero value is no answer, so a
// question that was never asked proves nothing.
type Answer int

// Answers.
const (
	// NoAnswer: the system that knows has not answered.
	NoAnswer Answer = iota
	// Yes: the system that knows says that the statement is true.
	Yes
	// No: the system that knows says that the statement is false.
	No
)

// Proof is a statement that must be true before something is deleted, replaced, restored or forgotten, with its
// answer. A time-out, an empty list from an unidentified account, a workflow that does not run and a store that
// cannot be found are NoAnswer, never Yes.
type Proof struct {
	// Statement is part of the message, for example "no control plane has a leader of etcd".
	Statement string
	// Source is the system that answers, for example "demo-cp-a1b2c (192.0.2.10:50000)".
	Source string
	Answer Answer
	// Detail explains an answer that is not Yes. Remedy is the first remedy that it advises; see Advising.
	Detail string
	Remedy remedy.Remedy
}

// Advising returns the proof with a formatted detail, and with the first remedy among the arguments.
func (p Proof) Advising(format string, args ...any) Proof {
	p.Detail, p.Remedy = fmt.Sprintf(format, args...), RemedyAmong(args...)
	return p
}

// Prove returns nil only when every statement was answered with Yes. Every step that
// deletes, replaces, restores or forgets something passes through it; docs/explanation/never-twice.md
// has the list. Errors: Unsafe when a statement is false, or when there is none;
// Unavailable, which may be asked again, when one has no answer.
func Prove(op string, proofs ...Proof) error {
	if len(proofs) == 0 {
		return New(Unsafe, op, "no precondition was verified")
	}
	for _, p := range proofs {
		if p.Answer == No {
			return &Error{Kind: Unsafe, Op: op, Message: "precondition failed: according to " + p.refusal(", it is not true that "), Remedy: p.Remedy}
		}
	}
	for _, p := range proofs {
		if p.Answer != Yes {
			return &Error{Kind: Unavailable, Op: op, Message: p.refusal(" is unreachable, so Ichor cannot verify that "), Remedy: p.Remedy}
		}
	}
	return nil
}

func (p Proof) refusal(text string) string {
	var b strings.Builder
	b.WriteString(p.Source + text + p.Statement)
	if p.Detail != "" {
		b.WriteString(". " + p.Detail)
	}
	return b.String()
}
