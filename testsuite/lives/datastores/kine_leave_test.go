package datastores

import (
	"maps"
	"slices"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/ichor-project/ichor/internal/base/remedy"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/testsuite/advice"
	"github.com/ichor-project/ichor/testsuite/lives"
	"github.com/ichor-project/ichor/testsuite/lives/world"
	"github.com/ichor-project/ichor/testsuite/tool"
)

// unconfirmed is the exit code of a command that would ask in a terminal.
const unconfirmed = 2

// leaving is a cluster with kine that people delete or release. said has what its commands have printed.
type leaving struct {
	*lives.Life
	database *world.Database
	spec     string
	said     []string
}

func beforeLeaving(t *testing.T, story func(*leaving)) {
	synctest.Test(t, func(t *testing.T) {
		l := &leaving{Life: lives.NewLife(t, nil)}
		l.spec = lives.File{Planes: 1, Max: 3}.String() + "  datastore: kine\n  kine:\n    url: env:KINE_URL\n    image: registry.example.com/ichor-kine:v1\n"
		l.database = l.World.AddDatabase("db.example.com", lives.DatabasePassword)
		l.World.SetSecret("env:KINE_URL", world.DatabaseURL("db.example.com", lives.DatabasePassword))
		l.types(0, "apply -f - --yes")
		story(l)
		wantNoPassword(l.Life, l.said...)
	})
}

// types wants an exit code and some texts of a command, and returns its output.
func (l *leaving) types(code int, command string, texts ...string) string {
	l.T.Helper()
	a := l.RunWith(l.spec, strings.Fields(command)...)
	out := a.Out + a.ErrOut
	if l.said = append(l.said, out); a.Code != code || slices.ContainsFunc(texts, func(text string) bool { return !strings.Contains(out, text) }) {
		l.T.Fatalf("ichor %s exits with %d, want %d and %q:\n%s", command, a.Code, code, texts, out)
	}
	return out
}

func TestTheRowsOutliveTheirCluster(t *testing.T) {
	beforeLeaving(t, func(l *leaving) {
		const stay, taken = "objects stay in the database at env:KINE_URL", `belongs to cluster "demo"`
		ref := l.Record().Ref
		l.types(0, "backup demo")
		l.database.SetObject(lives.LastObject, true) // no backup has it

		l.types(unconfirmed, "delete demo", stay)
		l.types(0, "delete demo --yes", stay, string(remedy.Recover(lives.Demo)))
		l.types(lives.ExitInvalid, "apply -f - --yes", taken)
		if l.database.Owner() != ref || len(l.World.Machines()) > 0 {
			l.T.Fatalf("the database belongs to %v, and there are %d machines", l.database.Owner(), len(l.World.Machines()))
		}
		l.types(0, "recover demo --yes")
		if _, has := l.World.Objects(lives.Demo)[lives.LastObject]; !has {
			l.T.Fatal("the recovered cluster lacks the last write")
		}

		result := l.types(0, "delete demo --yes")
		advice.Follow(l.T, advice.Person{
			Sees: func() string {
				a := l.RunWith(l.spec, "plan", "-f", "-")
				return result + a.Out + a.ErrOut
			},
			Types: func(words []string) string {
				if slices.Contains(words, l.database.Owner().UID) {
					l.database.Erase()
				}
				return ""
			},
		}, taken, remedy.DropTables(ref.UID))
	})
}

func TestAnExportKeepsKine(t *testing.T) {
	e := lives.Export{Folder: t.TempDir()} // talosctl runs after the story, in real time
	beforeLeaving(t, func(l *leaving) {
		l.refusesTypedURL()
		l.types(unconfirmed, "export demo --unmanage", "cannot be imported again")
		l.types(0, "export demo --unmanage --yes --out "+e.Folder, "Talos' etcd snapshots hold no objects")
		page, plane := e.Read(l.T, "README.md"), l.Machines(lives.Planes)[0]
		texts := map[string]string{"the config": e.Read(l.T, "nodes/"+plane.Name+".yaml"), "the patch": e.Read(l.T, "patches/role/controlplane.yaml")}
		for name, text := range texts {
			for _, part := range []string{"egress-selector-config-file", "ichor-kine/keys.pem", "KINE_SEALED_URL", "--cluster-uid=" + l.Record().Ref.UID} {
				if !strings.Contains(text, part) {
					l.T.Errorf("%s lacks %s", name, part)
				}
			}
		}
		if !strings.Contains(page, "--url-file") || !strings.Contains(page, "hold no objects") || strings.Contains(page, "PRIVATE KEY") ||
			strings.Contains(page, "Not confirmed") {
			l.T.Errorf("the page is:\n%s", page)
		}
		l.said = append(slices.AppendSeq(l.said, maps.Values(texts)), page)
	})
	if tool.Talosctl && !t.Failed() {
		t.Run("real talosctl", func(t *testing.T) { e.WantRegenerated(t, 5) })
	}
}

// refusesTypedURL gives commands and a source a spec with the URL in place of its reference.
func (l *leaving) refusesTypedURL() {
	good := l.spec
	l.spec = strings.Replace(good, "env:KINE_URL", world.DatabaseURL("db.example.com", lives.DatabasePassword), 1)
	for _, command := range []string{"validate -f -", "plan -f - -o json", "apply -f - --yes", "spec publish -f -"} {
		l.types(lives.ExitInvalid, command, cluster.KineURLField, "is not a reference")
	}
	l.World.Repository(lives.Fleet).Commit(map[string]string{"demo.yaml": l.spec})
	l.AddSource(lives.Fleet, "--adopt", lives.Demo)
	l.Await("the source refuses it", func() bool {
		shown := l.Run("source", "show", lives.Fleet, "-o", "json").Out
		l.said = append(l.said, shown)
		return strings.Contains(shown, cluster.KineURLField)
	})
	l.types(0, "source remove "+lives.Fleet)
	l.spec = good
}
