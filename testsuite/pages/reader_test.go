package pages

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
)

// page has ~ for a backtick.
const page = `# Scale

~~~yaml
# demo.yaml
name: demo
max: 3
~~~

~~~diff
# demo.yaml
 name: demo
-max: 3
+max: 5
~~~

~~~console
$ export GROUP=general
$ tool scale \
    192.168.1.11
Scaling general at 192.168.1.11 to max: 5
     1.0s  machines: done in 1.0s
    12.5s  nodes: done in 2m3s
…

NODE                READY  SINCE
demo-general-k3vxa  yes    2026-01-02 03:04:05
…
Request …
~~~
`

// tool prints other names, times and widths than the page, and its progress in another order.
const tool = `#!/bin/sh
[ "$1" = scale ] || exit 2
echo "waiting: the API does not answer"
echo "Scaling $GROUP at $2 to $(grep max demo.yaml)"
cat <<END
   107.3s  nodes: done in 107.3s
   107.4s  node demo-general-zzzzz: ready
   108.0s  machines: done in 0.2s

NODE  READY  SINCE
demo-general-zzzzz  yes  2031-12-31 23:59:59
demo-general-yyyyy  no
Request 17
END
`

// follow returns the page as it is afterwards.
func follow(t *testing.T, text string, update bool) (string, error) {
	t.Helper()
	dir := t.TempDir()
	path := filepath.Join(dir, "page.md")
	for name, body := range map[string]string{"page.md": strings.ReplaceAll(text, "~", "`"), "tool.sh": tool} {
		if err := os.WriteFile(filepath.Join(dir, name), []byte(body), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	r := Reader{
		Dir: dir, Env: []string{"PATH=" + os.Getenv("PATH")}, Update: update, Logf: t.Logf,
		Local: [][2]string{{"192.168.1.", "127.77.0."}, {"tool scale", "sh tool.sh scale"}},
		After: map[string]func(){"export GROUP=general": func() {}},
	}
	followed := r.Follow(t.Context(), path)
	after, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	return strings.ReplaceAll(string(after), "`", "~"), followed
}

func TestATruePagePasses(t *testing.T) {
	for _, update := range []bool{false, true} {
		if after, err := follow(t, page, update); err != nil || after != page {
			t.Errorf("update %t: %v\n%s", update, err, after)
		}
	}
}

func TestAChangedPageFails(t *testing.T) {
	for name, tc := range map[string]struct{ from, to, want string }{
		"a command that fails":       {"tool scale", "sh tool.sh grow", "page.md:19: sh tool.sh grow"},
		"a failure before a success": {"$ export", "$ false && true\n$ export", "exit status 1"},
		"an argument":                {"    192.168.1.11", "    192.168.1.12", "should show\nScaling general at 192.168.1.12"},
		"an address of another host": {"    192.168.1.11", "    192.0.2.1", "no loopback address for 192.0.2.1"},
		"a command that is awaited":  {"GROUP=general", "GROUP=batch", `lacks the command "export GROUP=general"`},
		"a word of the output":       {"yes    2026", "no     2026", "should show"},
		"a number of the output":     {"to max: 5", "to max: 6", "should show"},
		"the group of a node":        {"demo-general-k3vxa", "demo-batch-k3vxa", "should show"},
		"a progress line":            {"nodes: done", "nodes: failed", "should show"},
		"a line more":                {"Request …", "Request …\nDone.", "should show"},
		"a line less":                {"…\nRequest", "Request", "demo-general-yyyyy"},
		"an edit":                    {"+max: 5", "+max: 4", "should show"},
		"an edit of a missing line":  {"-max: 3", "-max: 2", "found them 0 times"},
		"a file that differs":        {"~~~console", "~~~yaml\n# demo.yaml\n…\nmax: 3\n~~~\n~~~console", "should show\n…\nmax: 5"},
		"a block that would not run": {"~~~console", "~~~sh", "page.md:16: want a console block"},
	} {
		t.Run(name, func(t *testing.T) {
			text := strings.Replace(page, tc.from, tc.to, 1)
			if after, err := follow(t, text, false); err == nil || !strings.Contains(err.Error(), tc.want) || after != text {
				t.Errorf("want an error with %q, and the same page; got %v\n%s", tc.want, err, after)
			}
		})
	}
}

func TestUpdateReplacesOnlyWhatDiffers(t *testing.T) {
	outdated := strings.NewReplacer("GROUP=general\n", "GROUP=general\nOne.\nTwo.\n", "Scaling", "Growing", "Request …", "Answer 1")
	got, err := follow(t, outdated.Replace(page), true)
	if diff := cmp.Diff(strings.Replace(page, "Request …", "Request 17", 1), got); diff != "" || err != nil {
		t.Errorf("%v (-want +got):\n%s", err, diff)
	}
}
