package main

import (
	"strings"

	"github.com/sirupsen/logrus"
)

// withoutObjects drops the lines in which kine logs a failed write with its value. ordered.Append logs the key and the error.
type withoutObjects struct{ logrus.Formatter }

func (f withoutObjects) Format(e *logrus.Entry) ([]byte, error) {
	if hasObject(e.Message) {
		return nil, nil
	}
	return f.Formatter.Format(e)
}

// Vendor text: the lines of kine's pkg/server/kv.go have no fields.
func hasObject(line string) bool {
	return strings.HasPrefix(line, "error in txn ") || strings.HasPrefix(line, "error in put ")
}
