package lives

import (
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"go.temporal.io/sdk/client"

	"github.com/ichor-project/ichor/internal/clients/talos/machineconfig"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/secrets"
	"github.com/ichor-project/ichor/testsuite/lives/world"
	"github.com/ichor-project/ichor/workflows/api"
)

const (
	movingURL  = "env:MOVING_URL"
	movingHost = "first.example.com"
	// laterPassword contains the one that wantNoPassword searches.
	laterPassword = databasePassword + "-2"
)

// moving is a cluster with kine whose settings change.
type moving struct {
	*life
	database *world.Database
	// url is the value of the reference, and said all that commands have printed.
	url  string
	said []string
}

// withMovingDatabase tells a story that begins with an empty database, and a file that is not applied yet.
func withMovingDatabase(t *testing.T, f file, story func(*moving)) {
	synctest.Test(t, func(t *testing.T) {
		l := &moving{life: newLife(t, nil)}
		defer func() {
			if t.Failed() {
				t.Log(l.story())
			}
		}()
		l.file, l.database = f, l.world.AddDatabase(movingHost, databasePassword)
		l.refer(movingHost, databasePassword)
		l.useImage("v1")
		story(l)
		l.wantNoPassword(l.said...)
	})
}

func (l *moving) refer(host, password string) {
	l.url = world.DatabaseURL(host, password)
	l.world.SetSecret(movingURL, l.url)
}

func (l *moving) useImage(tag string) {
	l.file.more = "  datastore: kine\n  kine: {url: '" + movingURL + "', image: 'registry.example.com/ichor-kine:" + tag + "'}\n"
}

// text is the newest file, with the contract of its Talos: only that of v1.14 lets keys be rotated.
func (l *moving) text() string {
	return strings.Replace(l.file.String(), "contract: v1.13", "contract: "+cluster.MinorOf(talosVersions[l.file.talos]), 1)
}

// answers runs a command, which has to end with a code and to print some texts.
func (l *moving) answers(code int, command string, texts ...string) {
	l.t.Helper()
	l.say("  ichor %s", command)
	a := l.runWith(l.text(), strings.Fields(command)...)
	if l.said = append(l.said, a.out+a.errOut); a.code != code {
		l.t.Fatalf("ichor %s exits with %d, not %d:\n%s%s", command, a.code, code, a.out, a.errOut)
	}
	l.wantTexts("ichor "+command, a.out+a.errOut, texts...)
}

const (
	applyKine = "apply -f - --yes"
	planKine  = "plan -f -"
)

// refused requires that plan and apply name a cause, and that nothing happens.
func (l *moving) refused(code int, cause ...string) {
	l.t.Helper()
	events, before := len(l.world.Events()), l.record()
	l.answers(code, planKine, cause...)
	l.answers(code, applyKine, cause...)
	now := l.record()
	if len(l.world.Events()) != events || now.SpecDigest != before.SpecDigest || !slices.Equal(now.Pinned.BaseConfig, before.Pinned.BaseConfig) {
		l.t.Fatalf("the record has changed, or a machine: %v", l.world.Events()[events:])
	}
}

// throughTemporal starts ApplyCluster with the newest file, and returns its error.
func (l *moving) throughTemporal(in api.ApplyInput) string {
	l.must(in.UnmarshalJSON([]byte(l.runWith(l.text(), "spec", "publish", "-f", "-").out)))
	opts := client.StartWorkflowOptions{ID: cluster.LifecycleID(demo), TaskQueue: "ichor"}
	run, err := l.client.ExecuteWorkflow(l.t.Context(), opts, api.TypeApplyCluster, in)
	l.must(err)
	return fmt.Sprint(run.Get(l.t.Context(), nil))
}

// having counts the control planes that run, and would boot, with the present URL and an image.
func (l *moving) having(tag string) (n int) {
	want, err := secrets.ParseDatabase(secrets.NewValue([]byte(l.url)), secrets.Value{})
	l.must(err)
	for _, m := range l.machines(planes) {
		k, err := machineconfig.KineOf(secrets.NewValue([]byte(m.Config)))
		l.must(err)
		n += when(m.NextConfig == m.Config && k.Database.Equal(want) && strings.HasSuffix(k.Image, ":"+tag), 1)
	}
	return n
}

// wantMoved requires that since an event only kine was restarted, so often, and on one control plane after the other.
func (l *moving) wantMoved(since, restarts int, tag string) {
	l.t.Helper()
	events := l.world.Events()[since:]
	for i, e := range events {
		if e.Kind != world.Applied || i > 0 && e.At.Sub(events[i-1].At) < 15*time.Second { // a pod's start, and its stable time
			l.t.Fatalf("not one control plane after the other: %v", events)
		}
	}
	if len(events) != restarts || l.having(tag) != l.file.planes || l.unhealthy() != "" {
		l.t.Fatalf("%d control planes have the settings after %v; %s", l.having(tag), events, l.unhealthy())
	}
}

func (l *moving) wantEmptyPlan() {
	l.t.Helper()
	l.answers(0, planKine, "No changes")
	l.answers(0, "status demo --drift")
}

func TestKineIsCheckedBeforeACreation(t *testing.T) {
	withMovingDatabase(t, file{planes: 1, max: 3}, func(l *moving) {
		for cause, url := range map[string]string{
			"password authentication failed": world.DatabaseURL(movingHost, laterPassword),
			"does not answer":                world.DatabaseURL("nowhere.example.com", databasePassword),
			"must have the form":             databasePassword,
		} {
			l.world.SetSecret(movingURL, url)
			l.answers(1, "doctor -f -", cluster.KineURLField, cause)
			l.refused(exitInvalid, cluster.KineURLField, cause)
			if got := l.throughTemporal(api.ApplyInput{}); !strings.Contains(got, cluster.KineURLField+": ") || !strings.Contains(got, cause) ||
				strings.Contains(got, "may stay") || len(l.world.Events()) > 0 {
				l.t.Fatalf("after %v, the run ends with: %s", l.world.Events(), got)
			}
		}
		l.refer(movingHost, databasePassword)

		cancelCreation := func(meanwhile func()) {
			l.answers(0, applyKine+" --detach")
			l.soon("a machine is created", func() bool { return len(l.world.Machines()) > 0 })
			if meanwhile(); l.database.Owner() != l.record().Ref {
				l.t.Fatalf("the database belongs to %v", l.database.Owner())
			}
			l.ichor("cancel", demo, "--detach")
			l.await("the rollback ends", l.idle)
		}
		l.say("A creation is cancelled.")
		l.losingResults([]string{"ProbeDatabase", "ClaimDatabase", "DropTables"}, func() { cancelCreation(func() {}) })
		if owner := l.database.Owner(); owner != (cluster.Ref{}) {
			l.t.Fatalf("the database still belongs to %v", owner)
		}

		l.say("The next one is rolled back while the database is away.")
		cancelCreation(func() { l.database.SetAway(true) })
		l.wantTexts("the outcome", fmt.Sprint(l.lastEvent(l.latest())), "its tables may stay in the database", l.database.Owner().UID)
		l.database.SetAway(false)
		l.refused(exitInvalid, `belongs to cluster "demo"`)
		owner := l.database.Owner()
		if got := l.throughTemporal(api.ApplyInput{}); !strings.Contains(got, "belongs to cluster") || l.database.Owner() != owner {
			l.t.Fatalf("the database belongs to %v after: %s", l.database.Owner(), got)
		}
	})
}

func TestKineGetsANewURL(t *testing.T) {
	withMovingDatabase(t, file{planes: 3, max: 3, waits: forApproval}, func(l *moving) {
		l.answers(0, applyKine)
		l.answers(0, "doctor", "database of cluster demo")
		for _, story := range []func(){l.losesItsPassword, l.getsAnotherName, l.movesToACopy} {
			story()
			l.wantEmptyPlan()
		}
	})
}

func (l *moving) losesItsPassword() {
	l.say("The password changes, which takes the API down. The cure needs no approval.")
	since := len(l.world.Events())
	l.database.SetPassword(laterPassword)
	l.refused(exitConflict, cluster.KineURLField, "password authentication failed")
	for _, command := range []string{"upgrade demo --talos " + talosVersions[1], "rotate demo --yes", "replace demo " + l.names(planes)[0]} {
		l.answers(exitConflict, command, "the database first.example.com:5432/kubernetes refuses")
	}
	l.refer(movingHost, laterPassword)
	l.answers(0, planKine, cluster.KineURLField, "with other credentials", l.names(planes)[2])
	l.wantTexts("the run", l.throughTemporal(api.ApplyInput{DriftOnly: true}), "drift correction does not change nodes")
	l.losingResults([]string{"CompareDatabase", "RecordDatabase", "RestartKine", "WaitKine"}, func() {
		l.answers(0, applyKine, "kine has new settings on "+l.names(planes)[0])
	})
	l.wantMoved(since, 3, "v1")
}

func (l *moving) getsAnotherName() {
	l.say("The database gets a second name. The change is approved, cancelled and applied again; then the first name stops working.")
	since, before := len(l.world.Events()), l.record().Pinned.BaseConfig
	l.database.AnswerAt("second.example.com")
	l.refer("second.example.com", laterPassword)
	l.answers(1, "status demo --drift", "to second.example.com:5432/kubernetes")
	l.answers(0, applyKine+" --detach")
	l.pass(5 * time.Minute)
	if l.progress().Asks != "new settings of kine" || len(l.world.Events()) != since || !slices.Equal(l.record().Pinned.BaseConfig, before) {
		l.t.Fatalf("the run asks for %q after %v", l.progress().Asks, l.world.Events()[since:])
	}
	l.ichor("approve", demo)
	l.soon("a control plane has it", func() bool { return len(l.world.Events()) > since })
	l.cancel()
	l.answers(0, planKine, l.names(planes)[2])
	l.answers(0, applyKine+" --detach")
	l.pass(3 * time.Minute)
	if l.having("v1") != 1 {
		l.t.Fatalf("without an approval: %v", l.world.Events()[since:])
	}
	l.world.AddDatabase(movingHost, "").SetAway(true)
	l.succeeds()
	l.wantMoved(since, 3, "v1")
}

func (l *moving) movesToACopy() {
	l.say("The database is copied, and one control plane does not answer.")
	l.world.AddDatabase("empty.example.com", laterPassword)
	l.refer("empty.example.com", laterPassword)
	l.refused(exitConflict, "does not have the objects")
	l.database.CopyTo("copy.example.com")
	l.refer("copy.example.com", laterPassword)
	l.refused(exitConflict, "stop second.example.com:5432/kubernetes first")

	since, silent := len(l.world.Events()), l.machines(planes)[0]
	l.database.SetAway(true)
	l.world.Unroute(silent.Public)
	l.answers(exitConflict, applyKine, "kine has new settings on", silent.Name)
	if l.having("v1") != 2 || l.world.Objects(demo)["ConfigMap default/settings"] == nil {
		l.t.Fatalf("%d control planes have the URL", l.having("v1"))
	}
	l.world.Unroute("")
	l.answers(0, "upgrade demo", "kine has new settings on "+silent.Name)
	l.says("kine has new settings on "+silent.Name, "status", demo)
	l.wantMoved(since, 3, "v1")
}

func TestABrokenImageOfKineIsReverted(t *testing.T) {
	for _, count := range []int{1, 3} {
		withMovingDatabase(t, file{planes: count, max: 3}, func(l *moving) {
			l.answers(0, applyKine)
			since := len(l.world.Events())
			l.useImage(world.MissingTag)
			l.answers(0, planKine, "spec.kine.image", "restart kine one after the other")
			if count == 1 {
				l.answers(exitConflict, applyKine+" --single-control-plane=false", "allow this with --single-control-plane")
			} else {
				l.answers(1, applyKine, "ImagePullBackOff", "revert the change")
			}
			l.answers(0, applyKine+" --detach")
			l.await("the run is blocked", func() bool { return l.progress().Blocked != "" })
			if got := l.having(world.MissingTag); got != 1 {
				l.t.Fatalf("%d control planes have the broken image", got)
			}
			l.useImage("v1")
			l.answers(0, applyKine, "Canceling", "kine has new settings on")
			l.wantMoved(since, 2, "v1")
			l.wantEmptyPlan()
		})
	}
}

func TestKineOutlastsOtherChanges(t *testing.T) {
	withMovingDatabase(t, file{planes: 1, max: 3, talos: 2}, func(l *moving) {
		l.answers(0, applyKine)
		l.say("A new image comes with a patch, while the node has a staged config with the former image.")
		m := l.machines(planes)[0]
		bundle, err := l.world.Observed().GetObject(l.t.Context(), l.record().Pinned.Bundle)
		l.must(err)
		staged := strings.Replace(m.Config, `"262144"`, `"1"`, 1)
		l.must(l.world.Talos().Apply(l.t.Context(), bundle, m.Public, secrets.NewValue([]byte(staged)), true))
		l.file.sysctl++
		l.useImage("v2")
		l.answers(0, applyKine, "kine has new settings on", "3 nodes got a new machine config")

		l.answers(0, "rotate demo aggregator-ca encryption-key --yes", "has new secrets", "the password of the database")
		if l.having("v2") != 1 || l.unhealthy() != "" {
			l.t.Fatalf("%d control planes have the image; %s", l.having("v2"), l.unhealthy())
		}
		l.wantEmptyPlan()

		kine := l.file.more
		l.addSource(fleet, "--adopt", demo, "--allow", movingURL)
		for field, f := range map[string]func(*file){
			"spec.datastore": func(f *file) { f.more = "" },
			"egress-selector-c": func(f *file) {
				f.network = "{apiVersion: v1alpha1, kind: KubeAPIServerConfig, extraArgs: {egress-selector-config-file: /other}}"
			},
		} {
			l.file.more, l.file.network = kine, ""
			f(&l.file)
			l.refused(exitInvalid, field)
			l.world.Repository(fleet).Commit(map[string]string{"demo.yaml": l.text()})
			l.pass(2 * readEvery)
			l.says(field, "source", "show", fleet)
		}
		l.file.more, l.file.network = "", ""
		l.wantTexts("the run", l.throughTemporal(api.ApplyInput{}), "spec.datastore", "objects do not move between datastores")
		if !l.record().Spec.RunsKine() || l.having("v2") != 1 {
			l.t.Fatal("the cluster has lost its datastore")
		}
	})
}

func TestAMachinesOwnPatchKeepsKine(t *testing.T) {
	withMovingDatabase(t, file{planes: 1, max: 3, pool: true}, func(l *moving) {
		l.t.Chdir(l.t.TempDir())
		l.providePool()
		l.answers(0, applyKine)
		name := "name: " + l.names(planes)[0] + "\n"
		patch := "    patches: [{inline: 'cluster: {apiServer: {extraArgs: {egress-selector-config-file: /other}}}'}]\n"
		l.must(os.WriteFile(poolFile, []byte(strings.Replace(l.poolText, name, name+patch, 1)), 0o600))
		l.refused(exitInvalid, "egress-selector-config-file")
	})
}
