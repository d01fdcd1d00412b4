package lives

import (
	"encoding/json"
	"os"
	"strconv"
	"testing"
)

// SizeFrom returns the number that testsuite/bench has put into a variable, or else the usual one.
func SizeFrom(t *testing.T, variable string, usual int) int {
	t.Helper()
	text := os.Getenv(variable)
	if text == "" {
		return usual
	}
	n, err := strconv.Atoi(text)
	if err != nil {
		t.Fatalf("%s: %v", variable, err)
	}
	return n
}

// WriteFigures hands a result to testsuite/bench, if that has named a file in FIGURES.
func WriteFigures(t *testing.T, figures any) {
	t.Helper()
	path := os.Getenv("FIGURES")
	if path == "" {
		return
	}
	data, err := json.Marshal(figures)
	if err == nil {
		err = os.WriteFile(path, data, 0o600)
	}
	if err != nil {
		t.Fatal(err)
	}
}
