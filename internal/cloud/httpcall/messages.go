package httpcall

import (
	"context"
	"encoding/json"
	"errors"

	"github.com/ichor-project/ichor/internal/base/fault"
)

// maxMessage is the maximum number of characters of a message, so that lists and histories stay
// readable.
const maxMessage = 300

// Clip shortens a message of the cloud.
func Clip(s string) string { return fault.ClipRunes(s, maxMessage) }

// Reason returns a short reason for a failed request where it is the same for all APIs. ok is false
// for other errors.
func Reason(err error) (reason string, ok bool) {
	switch {
	case errors.Is(err, context.DeadlineExceeded):
		return "no answer in time", true
	case errors.Is(err, context.Canceled):
		return "cancelled", true
	}
	var syntax *json.SyntaxError
	var kind *json.UnmarshalTypeError
	if errors.As(err, &syntax) || errors.As(err, &kind) {
		return "the answer is not the expected JSON", true
	}
	return "", false
}

// Describe returns a short text for an error without an answer.
func Describe(err error) string {
	if reason, ok := Reason(err); ok {
		return reason
	}
	return Clip(err.Error())
}
