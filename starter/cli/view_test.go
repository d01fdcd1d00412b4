package cli

import (
	"bytes"
	"encoding/json"
	"strings"
	"testing"

	"github.com/ichor-project/ichor/starter/show"
	"github.com/ichor-project/ichor/testsuite/fixture/clitest"
)

func TestLineViewSpeaksJSON(t *testing.T) {
	var out bytes.Buffer
	v := &lineView{out: &out, json: true}
	v.progress(clitest.Sample())
	v.notice("no worker answers")
	lines := strings.Split(strings.TrimSpace(out.String()), "\n")
	if len(lines) != 8 {
		t.Fatalf("%d lines, want 8:\n%s", len(lines), out.String())
	}
	for _, l := range lines {
		var e show.Event
		if err := json.Unmarshal([]byte(l), &e); err != nil || e.Event == "" || e.Time.IsZero() {
			t.Errorf("%q: %+v, %v", l, e, err)
		}
	}
}
