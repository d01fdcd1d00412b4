package settings

import (
	"errors"
	"flag"
	"io"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
)

// values has a setting of each kind.
type values struct {
	Text           string
	List           []string
	Bool           bool
	Duration, Zone time.Duration
	Off            time.Duration
	Number         float64
	Count          int
}

func parse(env map[string]string, out io.Writer, args ...string) (values, error) {
	v := values{Text: "a", Duration: time.Minute, Off: time.Hour, Number: 1.5, Count: 1}
	s := New("test", func(name string) string { return env[name] }, out)
	s.Variables = map[string]string{"text": "ICHOR_OTHER"}
	s.Text("text", &v.Text, "any text")
	s.List("list", &v.List, "some texts")
	s.Bool("bool", &v.Bool, "true or false")
	s.Duration("duration", &v.Duration, "a time")
	s.DurationOf("of-zone", &v.Zone, "a time", "the zone's")
	s.DurationOrOff("or-off", &v.Off, "a time or none")
	s.Number("number", &v.Number, "a number")
	s.Count("count", &v.Count, 1, "a whole number")
	err := s.Parse(args)
	return v, err
}

func TestFlagsWinOverVariables(t *testing.T) {
	env := map[string]string{
		"ICHOR_TEXT": "unused", "ICHOR_OTHER": "b", "ICHOR_LIST": "x,y", "ICHOR_BOOL": "true", "ICHOR_DURATION": "2s", "ICHOR_OF_ZONE": "3s",
		"ICHOR_OR_OFF": "off", "ICHOR_NUMBER": "2", "ICHOR_COUNT": "7",
	}
	got, err := parse(env, io.Discard)
	want := values{Text: "b", List: []string{"x", "y"}, Bool: true, Duration: 2 * time.Second, Zone: 3 * time.Second, Number: 2, Count: 7}
	if diff := cmp.Diff(want, got); diff != "" || err != nil {
		t.Errorf("variables: %v (-want +got):\n%s", err, diff)
	}
	got, err = parse(env, io.Discard, "--text", "c", "--list", "z", "--list", "u, z", "--bool=false", "--duration=4s", "--or-off=5s", "--count", "1")
	want = values{Text: "c", List: []string{"z", "u"}, Duration: 4 * time.Second, Zone: 3 * time.Second, Off: 5 * time.Second, Number: 2, Count: 1}
	if diff := cmp.Diff(want, got); diff != "" || err != nil {
		t.Errorf("flags: %v (-want +got):\n%s", err, diff)
	}
	if got, err = parse(nil, io.Discard, "--or-off", "0s"); err != nil || got.Off != 0 {
		t.Errorf("off: %s, %v", got.Off, err)
	}
}

func TestEveryProblemAtOnce(t *testing.T) {
	env := map[string]string{
		"ICHOR_BOOL": "perhaps", "ICHOR_DURATION": "0s", "ICHOR_OF_ZONE": "soon", "ICHOR_OR_OFF": "-1s", "ICHOR_NUMBER": "NaN",
		"ICHOR_COUNT": "0",
	}
	_, err := parse(env, io.Discard, "stray", "--count", "2")
	if err == nil {
		t.Fatal("bad values were accepted")
	}
	for name := range env {
		if !strings.Contains(err.Error(), name+": ") {
			t.Errorf("the error does not name %s: %v", name, err)
		}
	}
	if !strings.Contains(err.Error(), `"stray" is not a flag`) {
		t.Error(err)
	}
}

func TestHelpAndVersion(t *testing.T) {
	var out strings.Builder
	if _, err := parse(map[string]string{"ICHOR_DURATION": "soon"}, &out, "--help"); !errors.Is(err, flag.ErrHelp) {
		t.Error(err)
	}
	for _, want := range []string{"any text [ICHOR_OTHER] (default a)", "a time [ICHOR_DURATION] (default 1m0s)", "[ICHOR_OF_ZONE] (default the zone's)"} {
		if !strings.Contains(out.String(), want) {
			t.Errorf("the help lacks %q:\n%s", want, out.String())
		}
	}
	if _, err := parse(nil, io.Discard, "--version"); !errors.Is(err, ErrVersion) {
		t.Error(err)
	}
}
