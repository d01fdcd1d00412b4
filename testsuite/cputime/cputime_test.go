package cputime

import (
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"testing"

	"github.com/google/go-cmp/cmp"
)

func TestShares(t *testing.T) {
	t.Parallel()
	for name, tc := range map[string]struct {
		notes string
		want  []string
	}{
		"no programs": {"", nil},
		"children count once": {
			`"devcloud" "kube-apiserver" 30` + "\n" + `"devcloud" "kube-apiserver" 20` + "\n" + `"tests" "devcloud" 60` + "\n" + `"tests" "temporal" 25` + "\n",
			[]string{"kube-apiserver 50 s (2×)", "temporal 25 s (1×)", "tests 15 s", "devcloud 10 s (1×)"},
		},
		"a line that was cut off": {`"tests" "ichor" 40` + "\n" + `"tests" "tem`, []string{"tests 60 s", "ichor 40 s (1×)"}},
	} {
		if diff := cmp.Diff(tc.want, Shares(100, tc.notes)); diff != "" {
			t.Errorf("%s (-want +got):\n%s", name, diff)
		}
	}
}

func TestNote(t *testing.T) {
	file := filepath.Join(t.TempDir(), "times")
	t.Setenv(Variable, file)
	cmd := exec.CommandContext(t.Context(), "true")
	if err := errors.Join(os.WriteFile(file, nil, 0o600), cmd.Run()); err != nil {
		t.Fatal(err)
	}
	Note(cmd.Path, cmd.ProcessState)
	Note("never-started", nil)
	notes, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	if diff := cmp.Diff([]string{"tests 100 s", "true 0 s (1×)"}, Shares(100, string(notes))); diff != "" {
		t.Errorf("(-want +got):\n%s", diff)
	}
}
