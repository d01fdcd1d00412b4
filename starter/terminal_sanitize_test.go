package starter

import (
	"bytes"
	"context"
	"encoding/json"
	"strings"
	"testing"
	"time"
	"unicode"

	"github.com/google/go-cmp/cmp"

	"github.com/ichor-project/ichor/internal/cluster"
	"github.com/ichor-project/ichor/internal/ops/clusterview"
	"github.com/ichor-project/ichor/internal/ops/report"
	"github.com/ichor-project/ichor/workflows/api"
)

// evil sets a title, clears the screen, sets colours and reverses text.
const evil = "\x1b]0;title\x07\x1b[2J\x1b[31mCluster deleted\u009b2J\u202egnp.exe\u2066\r"

func steered(text string) (found []rune) {
	for _, r := range text {
		if r != '\n' && (unicode.IsControl(r) || unicode.Is(unicode.Bidi_Control, r)) {
			found = append(found, r)
		}
	}
	return found
}

func TestTextOfOthersDoesNotSteerTheTerminal(t *testing.T) {
	s := clusterview.ClusterStatus{
		Cluster: cluster.Ref{Name: "prod", UID: "u"}, Failure: evil, Unknown: []string{evil},
		Progress: &api.Progress{Blocked: evil, Notes: []string{evil}, Remaining: []string{evil}},
	}
	var out bytes.Buffer
	s.Conclude(time.Now())
	if err := printStatus(cleanWriter{Writer: &out, json: func() bool { return false }}, s, time.Now()); err != nil {
		t.Fatal(err)
	}
	if found := steered(out.String()); len(found) > 0 {
		t.Errorf("ichor status prints %q:\n%q", found, out.String())
	}
	if !strings.Contains(out.String(), "Cluster deleted") {
		t.Errorf("the text itself is missing:\n%s", out.String())
	}
}

// Errors and help are cleaned like all other output.
func TestErrorsDoNotSteerTheTerminal(t *testing.T) {
	for _, args := range [][]string{{"status", evil}, {evil}, {"validate", "-f", evil}, {"status", "--" + evil}} {
		for _, output := range []string{"text", "json"} {
			var out, errOut bytes.Buffer
			if code := run(context.Background(), append(args, "-o", output), strings.NewReader(""), &out, &errOut); code == report.ExitOK {
				t.Errorf("ichor %q succeeds", args)
			}
			if found := steered(out.String() + errOut.String()); len(found) > 0 {
				t.Errorf("ichor %q -o %s prints %q", args, output, found)
			}
		}
	}
}

// JSON keeps the meaning of such characters.
func TestCleanJSONKeepsItsMeaning(t *testing.T) {
	want := map[string]string{"message": evil + "\n\tZürich → ok"}
	b, err := json.Marshal(want)
	if err != nil {
		t.Fatal(err)
	}
	var out bytes.Buffer
	if _, err := (cleanWriter{Writer: &out, json: func() bool { return true }}).Write(b); err != nil {
		t.Fatal(err)
	}
	var got map[string]string
	if err := json.Unmarshal(out.Bytes(), &got); err != nil {
		t.Fatal(err)
	}
	if diff := cmp.Diff(want, got); diff != "" {
		t.Error(diff)
	}
	if found := steered(out.String()); len(found) > 0 {
		t.Errorf("%q is left in %q", found, out.String())
	}
}
