package fault

import (
	"errors"

	"github.com/ichor-project/ichor/internal/base/remedy"
)

// RemedyOf returns the first remedy in err's chain, or none.
func RemedyOf(err error) remedy.Remedy {
	for {
		f, ok := errors.AsType[*Error](err)
		if !ok {
			return ""
		}
		if f.Remedy != "" {
			return f.Remedy
		}
		err = f.Err
	}
}

// RemedyAmong returns the first remedy among the arguments of a message, or in an error among them.
func RemedyAmong(args ...any) remedy.Remedy {
	for _, arg := range args {
		r, _ := arg.(remedy.Remedy)
		if err, ok := arg.(error); ok {
			r = RemedyOf(err)
		}
		if r != "" {
			return r
		}
	}
	return ""
}

// Details returns the details with which an error is stored in a history: the reason, then the remedy. Empty ones at the end are left out.
func Details(reason Reason, r remedy.Remedy) []any {
	switch {
	case r != "":
		return []any{reason, r}
	case reason != "":
		return []any{reason}
	}
	return nil
}
