package fault

import (
	"errors"
)

// MessageOf returns the message of an error without the attempted operation.
func MessageOf(err error) string {
	if f, ok := errors.AsType[*Error](err); ok && f.Message != "" {
		return f.Message
	}
	return err.Error()
}
