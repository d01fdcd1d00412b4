package lives

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/ichor-project/ichor/internal/base/remedy"
	"github.com/ichor-project/ichor/testsuite/advice"
	"github.com/ichor-project/ichor/testsuite/lives/world"
)

// Foreign is a story about a cluster that talosctl has made.
type Foreign struct {
	*Pool
	Talosconfig func(role string) []byte
	// Login is the file of the talosconfig, and folder the one with the newest description.
	Login, Folder string
	// Before is the number of events before Ichor came.
	Before int
}

func PlainPatch(world.Box, bool) string { return "machine: {sysctls: {vm.swappiness: '10'}}" }

// OnForeign tells a story about a cluster of some nodes, which runs a version of Talos.
func OnForeign(t *testing.T, c world.Foreign, nodes int, version string, story func(*Foreign)) {
	OnPool(t, PoolCluster{}, nil, func(p *Pool) {
		c.Kubernetes, c.Endpoint, c.Boxes = "1.35.2", "https://10.0.0.200:6443", Boxes(nodes)
		for i := range c.Boxes {
			c.Boxes[i].Talos = version
		}
		f := &Foreign{Pool: p, Talosconfig: p.World.AddForeign(c), Login: filepath.Join(p.T.TempDir(), "talosconfig")}
		f.LogIn("os:admin")
		f.Imports, f.Before = p.World.Reader(), len(p.World.Events())
		story(f)
	})
}

func (f *Foreign) LogIn(role string) { f.Must(os.WriteFile(f.Login, f.Talosconfig(role), 0o600)) }
func (f *Foreign) File() string      { return filepath.Join(f.Folder, "cluster.yaml") }
func (f *Foreign) Second() string    { return "import -f " + f.File() + " --talosconfig " + f.Login }

// First returns the first step, with a new folder.
func (f *Foreign) First(name string) string {
	f.Folder = f.T.TempDir()
	return "import " + name + " --talosconfig " + f.Login + " --out " + f.Folder
}

func (f *Foreign) Edit(name, from, to string) {
	f.T.Helper()
	path := filepath.Join(f.Folder, name)
	text, err := os.ReadFile(path)
	f.Must(err)
	f.WantTexts(name, string(text), from)
	f.Must(os.WriteFile(path, []byte(strings.Replace(string(text), from, to, 1)), 0o600))
}

// Person repeats a command, and types those of ichor with the placeholders filled in.
func (f *Foreign) Person(command func() string) advice.Person {
	return advice.Person{
		Sees: func() string {
			a := f.Run(strings.Fields(command())...)
			return a.Out + a.ErrOut
		},
		Types: func(words []string) string {
			if slices.Contains(words, "DIR") {
				f.Folder = f.T.TempDir()
			}
			if words[1] == "delete" {
				words = append(words, "--yes")
			}
			f.Does(strings.NewReplacer(remedy.File, f.File(), remedy.TalosconfigFile, f.Login, "DIR", f.Folder).Replace(strings.Join(words[1:], " ")))
			return ""
		},
	}
}
