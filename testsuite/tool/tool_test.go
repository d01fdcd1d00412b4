package tool

import (
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
)

func TestAProgramIsMadeOnce(t *testing.T) {
	root := t.TempDir()
	const rules = "bin/tools/good: FORCE\n\techo begun >>$@\n\techo complete >>$@\nFORCE:\n"
	if err := os.WriteFile(filepath.Join(root, "Makefile"), []byte(rules), 0o600); err != nil {
		t.Fatal(err)
	}
	var callers sync.WaitGroup
	for range 8 {
		callers.Go(func() {
			err := get(t.Context(), root+"/bin/tools/good")
			if got, _ := os.ReadFile(root + "/bin/tools/good"); err != nil || string(got) != "begun\ncomplete\n" {
				t.Errorf("the program is %q, with the error %v", got, err)
			}
		})
	}
	callers.Wait()
	if err := get(t.Context(), root+"/bin/tools/unknown"); err == nil || !strings.Contains(err.Error(), "bin/tools/unknown") {
		t.Errorf("a program without a rule has the error %v", err)
	}
}
