package remedy

import (
	"os/exec"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
)

func TestShellGetsTheSameWords(t *testing.T) {
	words := []string{"plain/a-b.yaml", "", "two words", "it's", "$HOME", "`id`", "a;b", "*", "~", `back\slash`, "#", "ä"}
	out, err := exec.CommandContext(t.Context(), "sh", "-c", `printf '%s\n' `+string(command(words...))).Output()
	if err != nil {
		t.Fatal(err)
	}
	if diff := cmp.Diff(words, strings.Split(strings.TrimSuffix(string(out), "\n"), "\n")); diff != "" {
		t.Error(diff)
	}
}
