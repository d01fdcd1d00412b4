package localcmd

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/spf13/pflag"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/process/local"
)

func TestUpNoticesACopiedFolder(t *testing.T) {
	home := t.TempDir()
	original, moved, copied := t.TempDir(), filepath.Join(home, "moved"), t.TempDir()
	saved := local.Config{Store: "file://" + home + "/store"}
	want := func(what, folder string, adopt, refused, forgets bool) local.Config {
		t.Helper()
		c := saved
		err := (&upCommand{folder: local.Folder(folder), adoptStore: adopt, flags: new(pflag.FlagSet)}).checkFolder(t.Context(), &c, true)
		_, kept := os.Stat(filepath.Join(folder, "temporal.db.incomplete"))
		if refused != fault.Is(err, fault.Conflict) || !refused && err != nil || forgets != (kept == nil) {
			t.Errorf("%s: %v; its Temporal is emptied: %t", what, err, kept == nil)
		}
		return c
	}
	saved = want("the folder of an older release", original, false, false, false)
	if err := os.Rename(original, moved); err != nil {
		t.Fatal(err)
	}
	want("a moved one", moved, false, false, false)
	want("a copy", copied, false, true, false)
	want("an adopted copy", copied, true, false, true)
}
