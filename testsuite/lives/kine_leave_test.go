package lives

import (
	"maps"
	"slices"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/ichor-project/ichor/internal/base/remedy"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/testsuite/advice"
	"github.com/ichor-project/ichor/testsuite/lives/world"
)

// unconfirmed is the exit code of a command that would ask in a terminal.
const unconfirmed = 2

// leaving is a cluster with kine that people delete or release. said has what its commands have printed.
type leaving struct {
	*life
	database *world.Database
	spec     string
	said     []string
}

func beforeLeaving(t *testing.T, story func(*leaving)) {
	synctest.Test(t, func(t *testing.T) {
		l := &leaving{life: newLife(t, nil)}
		l.spec = file{planes: 1, max: 3}.String() + "  datastore: kine\n  kine:\n    url: env:KINE_URL\n    image: registry.example.com/ichor-kine:v1\n"
		l.database = l.world.AddDatabase("db.example.com", databasePassword)
		l.world.SetSecret("env:KINE_URL", world.DatabaseURL("db.example.com", databasePassword))
		l.types(0, "apply -f - --yes")
		story(l)
		l.wantNoPassword(l.said...)
	})
}

// types wants an exit code and some texts of a command, and returns its output.
func (l *leaving) types(code int, command string, texts ...string) string {
	l.t.Helper()
	a := l.runWith(l.spec, strings.Fields(command)...)
	out := a.out + a.errOut
	if l.said = append(l.said, out); a.code != code || slices.ContainsFunc(texts, func(text string) bool { return !strings.Contains(out, text) }) {
		l.t.Fatalf("ichor %s exits with %d, want %d and %q:\n%s", command, a.code, code, texts, out)
	}
	return out
}

func TestTheRowsOutliveTheirCluster(t *testing.T) {
	beforeLeaving(t, func(l *leaving) {
		const stay, taken = "objects stay in the database at env:KINE_URL", `belongs to cluster "demo"`
		ref := l.record().Ref
		l.types(0, "backup demo")
		l.database.SetObject(lastObject, true) // no backup has it

		l.types(unconfirmed, "delete demo", stay)
		l.types(0, "delete demo --yes", stay, string(remedy.Recover(demo)))
		l.types(exitInvalid, "apply -f - --yes", taken)
		if l.database.Owner() != ref || len(l.world.Machines()) > 0 {
			l.t.Fatalf("the database belongs to %v, and there are %d machines", l.database.Owner(), len(l.world.Machines()))
		}
		l.types(0, "recover demo --yes")
		if _, has := l.world.Objects(demo)[lastObject]; !has {
			l.t.Fatal("the recovered cluster lacks the last write")
		}

		result := l.types(0, "delete demo --yes")
		advice.Follow(l.t, advice.Person{
			Sees: func() string {
				a := l.runWith(l.spec, "plan", "-f", "-")
				return result + a.out + a.errOut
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
	e := export{Folder: t.TempDir()} // talosctl runs after the story, in real time
	beforeLeaving(t, func(l *leaving) {
		l.refusesTypedURL()
		l.types(unconfirmed, "export demo --unmanage", "cannot be imported again")
		l.types(0, "export demo --unmanage --yes --out "+e.Folder, "Talos' etcd snapshots hold no objects")
		page, plane := e.read(l.t, "README.md"), l.machines(planes)[0]
		texts := map[string]string{"the config": e.read(l.t, "nodes/"+plane.Name+".yaml"), "the patch": e.read(l.t, "patches/role/controlplane.yaml")}
		for name, text := range texts {
			for _, part := range []string{"egress-selector-config-file", "ichor-kine/keys.pem", "KINE_SEALED_URL", "--cluster-uid=" + l.record().Ref.UID} {
				if !strings.Contains(text, part) {
					l.t.Errorf("%s lacks %s", name, part)
				}
			}
		}
		if !strings.Contains(page, "--url-file") || !strings.Contains(page, "hold no objects") || strings.Contains(page, "PRIVATE KEY") ||
			strings.Contains(page, "Not confirmed") {
			l.t.Errorf("the page is:\n%s", page)
		}
		l.said = append(slices.AppendSeq(l.said, maps.Values(texts)), page)
	})
	if !t.Failed() {
		t.Run("real talosctl", func(t *testing.T) { e.wantRegenerated(t, 5) })
	}
}

// refusesTypedURL gives commands and a source a spec with the URL in place of its reference.
func (l *leaving) refusesTypedURL() {
	good := l.spec
	l.spec = strings.Replace(good, "env:KINE_URL", world.DatabaseURL("db.example.com", databasePassword), 1)
	for _, command := range []string{"validate -f -", "plan -f - -o json", "apply -f - --yes", "spec publish -f -"} {
		l.types(exitInvalid, command, cluster.KineURLField, "is not a reference")
	}
	l.world.Repository(fleet).Commit(map[string]string{"demo.yaml": l.spec})
	l.addSource(fleet, "--adopt", demo)
	l.await("the source refuses it", func() bool {
		shown := l.run("source", "show", fleet, "-o", "json").out
		l.said = append(l.said, shown)
		return strings.Contains(shown, cluster.KineURLField)
	})
	l.types(0, "source remove "+fleet)
	l.spec = good
}
