package main

import (
	"io"
	"strings"
	"testing"
	"testing/synctest"
)

func TestScreen(t *testing.T) { synctest.Test(t, testScreen) }

func testScreen(t *testing.T) {
	for _, tc := range []struct {
		name    string
		redraws bool
		want    string
	}{
		{"a terminal", true, "\r\x1b[K1%\r\x1b[K2%\r\x1b[Kan error\n\r\x1b[K3%\r\x1b[K"},
		{"a file", false, "1%\nan error\n"}, // the others follow too soon
	} {
		var out strings.Builder
		s := screen{out: &out, redraws: tc.redraws}
		s.update("1%")
		s.update("2%")
		s.say("an error")
		s.update("3%")
		s.clear()
		s.clear()
		if got := out.String(); got != tc.want {
			t.Errorf("%s shows %q, want %q", tc.name, got, tc.want)
		}
	}
}

// An error of the compiler is printed whole, and a package is not.
func TestOutputOfMake(t *testing.T) { synctest.Test(t, testOutputOfMake) }

func testOutputOfMake(t *testing.T) {
	var out strings.Builder
	b := build{progress: &progress{cores: 2}, screen: screen{out: &out}}
	b.screen.update("") // so that no progress is due
	output := &lines{take: b.line}
	for _, part := range []string{"  build   ichor\nexample.com/a\n# example", ".com/a\na.go:7:2: undefined: x\n", "make: *** Error 1\n"} {
		if _, err := io.WriteString(output, part); err != nil {
			t.Fatal(err)
		}
	}
	if want := "\n# example.com/a\na.go:7:2: undefined: x\nmake: *** Error 1\n"; out.String() != want || b.program != "ichor" {
		t.Errorf("%s is built, and the screen shows %q, want %q", b.program, out.String(), want)
	}
}
