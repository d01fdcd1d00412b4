package cli

import (
	"bytes"
	"encoding/json"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/ichor-project/ichor/testsuite/fixture/clitest"
)

// JSON keeps the meaning of such characters.
func TestCleanJSONKeepsItsMeaning(t *testing.T) {
	want := map[string]string{"message": clitest.Evil + "\n\tZürich → ok"}
	b, err := json.Marshal(want)
	if err != nil {
		t.Fatal(err)
	}
	var out bytes.Buffer
	if _, err := (CleanWriter{Writer: &out, IsJSON: func() bool { return true }}).Write(b); err != nil {
		t.Fatal(err)
	}
	var got map[string]string
	if err := json.Unmarshal(out.Bytes(), &got); err != nil {
		t.Fatal(err)
	}
	if diff := cmp.Diff(want, got); diff != "" {
		t.Error(diff)
	}
	if found := clitest.Steered(out.String()); len(found) > 0 {
		t.Errorf("%q is left in %q", found, out.String())
	}
}
