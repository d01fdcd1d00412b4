package datastores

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
	"github.com/ichor-project/ichor/testsuite/lives"
	"github.com/ichor-project/ichor/testsuite/lives/world"
	"github.com/ichor-project/ichor/workflows/api"
)

// moving is a cluster with kine whose settings change.
type moving struct {
	*lives.Life
	database *world.Database
	// url is the value of the reference, and said all that commands have printed.
	url  string
	said []string
}

// withMovingDatabase tells a story that begins with an empty database, and a file that is not applied yet.
func withMovingDatabase(t *testing.T, f lives.File, story func(*moving)) {
	synctest.Test(t, func(t *testing.T) {
		l := &moving{Life: lives.NewLife(t, nil)}
		defer l.LogStory()
		l.File, l.database = f, l.World.AddDatabase(lives.MovingHost, lives.DatabasePassword)
		l.refer(lives.MovingHost, lives.DatabasePassword)
		l.useImage("v1")
		story(l)
		wantNoPassword(l.Life, l.said...)
	})
}

func (l *moving) refer(host, password string) {
	l.url = world.DatabaseURL(host, password)
	l.World.SetSecret(lives.MovingURL, l.url)
}

func (l *moving) useImage(tag string) {
	l.File.More = "  datastore: kine\n  kine: {url: '" + lives.MovingURL + "', image: 'registry.example.com/ichor-kine:" + tag + "'}\n"
}

// text is the newest file, with the contract of its Talos: only that of v1.14 lets keys be rotated.
func (l *moving) text() string {
	return strings.Replace(l.File.String(), "contract: v1.13", "contract: "+cluster.MinorOf(lives.TalosVersions[l.File.Talos]), 1)
}

// answers runs a command, which has to end with a code and to print some texts.
func (l *moving) answers(code int, command string, texts ...string) {
	l.T.Helper()
	l.Say("  ichor %s", command)
	a := l.RunWith(l.text(), strings.Fields(command)...)
	if l.said = append(l.said, a.Out+a.ErrOut); a.Code != code {
		l.T.Fatalf("ichor %s exits with %d, not %d:\n%s%s", command, a.Code, code, a.Out, a.ErrOut)
	}
	l.WantTexts("ichor "+command, a.Out+a.ErrOut, texts...)
}

const (
	applyKine = "apply -f - --yes"
	planKine  = "plan -f -"
)

// refused requires that plan and apply name a cause, and that nothing happens.
func (l *moving) refused(code int, cause ...string) {
	l.T.Helper()
	events, before := len(l.World.Events()), l.Record()
	l.answers(code, planKine, cause...)
	l.answers(code, applyKine, cause...)
	now := l.Record()
	if len(l.World.Events()) != events || now.SpecDigest != before.SpecDigest || !slices.Equal(now.Pinned.BaseConfig, before.Pinned.BaseConfig) {
		l.T.Fatalf("the record has changed, or a machine: %v", l.World.Events()[events:])
	}
}

// throughTemporal starts ApplyCluster with the newest file, and returns its error.
func (l *moving) throughTemporal(in api.ApplyInput) string {
	l.Must(in.UnmarshalJSON([]byte(l.RunWith(l.text(), "spec", "publish", "-f", "-").Out)))
	opts := client.StartWorkflowOptions{ID: cluster.LifecycleID(lives.Demo), TaskQueue: "ichor"}
	run, err := l.Client.ExecuteWorkflow(l.T.Context(), opts, api.TypeApplyCluster, in)
	l.Must(err)
	return fmt.Sprint(run.Get(l.T.Context(), nil))
}

// having counts the control planes that run, and would boot, with the present URL and an image.
func (l *moving) having(tag string) (n int) {
	want, err := secrets.ParseDatabase(secrets.NewValue([]byte(l.url)), secrets.Value{})
	l.Must(err)
	for _, m := range l.Machines(lives.Planes) {
		k, err := machineconfig.KineOf(secrets.NewValue([]byte(m.Config)))
		l.Must(err)
		n += lives.When(m.NextConfig == m.Config && k.Database.Equal(want) && strings.HasSuffix(k.Image, ":"+tag), 1)
	}
	return n
}

// wantMoved requires that since an event only kine was restarted, so often, and on one control plane after the other.
func (l *moving) wantMoved(since, restarts int, tag string) {
	l.T.Helper()
	events := l.World.Events()[since:]
	for i, e := range events {
		if e.Kind != world.Applied || i > 0 && e.At.Sub(events[i-1].At) < 15*time.Second { // a pod's start, and its stable time
			l.T.Fatalf("not one control plane after the other: %v", events)
		}
	}
	if len(events) != restarts || l.having(tag) != l.File.Planes || l.Unhealthy() != "" {
		l.T.Fatalf("%d control planes have the settings after %v; %s", l.having(tag), events, l.Unhealthy())
	}
}

func (l *moving) wantEmptyPlan() {
	l.T.Helper()
	l.answers(0, planKine, "No changes")
	l.answers(0, "status demo --drift")
}

func TestKineIsCheckedBeforeACreation(t *testing.T) {
	withMovingDatabase(t, lives.File{Planes: 1, Max: 3}, func(l *moving) {
		for cause, url := range map[string]string{
			"password authentication failed": world.DatabaseURL(lives.MovingHost, lives.LaterPassword),
			"does not answer":                world.DatabaseURL("nowhere.example.com", lives.DatabasePassword),
			"must have the form":             lives.DatabasePassword,
		} {
			l.World.SetSecret(lives.MovingURL, url)
			l.answers(1, "doctor -f -", cluster.KineURLField, cause)
			l.refused(lives.ExitInvalid, cluster.KineURLField, cause)
			if got := l.throughTemporal(api.ApplyInput{}); !strings.Contains(got, cluster.KineURLField+": ") || !strings.Contains(got, cause) ||
				strings.Contains(got, "may stay") || len(l.World.Events()) > 0 {
				l.T.Fatalf("after %v, the run ends with: %s", l.World.Events(), got)
			}
		}
		l.refer(lives.MovingHost, lives.DatabasePassword)

		cancelCreation := func(meanwhile func()) {
			l.answers(0, applyKine+" --detach")
			l.Soon("a machine is created", func() bool { return len(l.World.Machines()) > 0 })
			if meanwhile(); l.database.Owner() != l.Record().Ref {
				l.T.Fatalf("the database belongs to %v", l.database.Owner())
			}
			l.Ichor("cancel", lives.Demo, "--detach")
			l.Await("the rollback ends", l.Idle)
		}
		l.Say("A creation is cancelled.")
		l.LosingResults([]string{"ProbeDatabase", "ClaimDatabase", "DropTables"}, func() { cancelCreation(func() {}) })
		if owner := l.database.Owner(); owner != (cluster.Ref{}) {
			l.T.Fatalf("the database still belongs to %v", owner)
		}

		l.Say("The next one is rolled back while the database is away.")
		cancelCreation(func() { l.database.SetAway(true) })
		l.WantTexts("the outcome", fmt.Sprint(l.LastEvent(l.Latest())), "its tables may stay in the database", l.database.Owner().UID)
		l.database.SetAway(false)
		l.refused(lives.ExitInvalid, `belongs to cluster "demo"`)
		owner := l.database.Owner()
		if got := l.throughTemporal(api.ApplyInput{}); !strings.Contains(got, "belongs to cluster") || l.database.Owner() != owner {
			l.T.Fatalf("the database belongs to %v after: %s", l.database.Owner(), got)
		}
	})
}

func TestKineGetsANewURL(t *testing.T) {
	withMovingDatabase(t, lives.File{Planes: 3, Max: 3, Waits: lives.ForApproval}, func(l *moving) {
		l.answers(0, applyKine)
		l.answers(0, "doctor", "database of cluster demo")
		for _, story := range []func(){l.losesItsPassword, l.getsAnotherName, l.movesToACopy} {
			story()
			l.wantEmptyPlan()
		}
	})
}

func (l *moving) losesItsPassword() {
	l.Say("The password changes, which takes the API down. The cure needs no approval.")
	since := len(l.World.Events())
	l.database.SetPassword(lives.LaterPassword)
	l.refused(lives.ExitConflict, cluster.KineURLField, "password authentication failed")
	for _, command := range []string{"upgrade demo --talos " + lives.TalosVersions[1], "rotate demo --yes", "replace demo " + l.Names(lives.Planes)[0]} {
		l.answers(lives.ExitConflict, command, "the database first.example.com:5432/kubernetes refuses")
	}
	l.refer(lives.MovingHost, lives.LaterPassword)
	l.answers(0, planKine, cluster.KineURLField, "with other credentials", l.Names(lives.Planes)[2])
	l.WantTexts("the run", l.throughTemporal(api.ApplyInput{DriftOnly: true}), "drift correction does not change nodes")
	l.LosingResults([]string{"CompareDatabase", "RecordDatabase", "RestartKine", "WaitKine"}, func() {
		l.answers(0, applyKine, "kine has new settings on "+l.Names(lives.Planes)[0])
	})
	l.wantMoved(since, 3, "v1")
}

func (l *moving) getsAnotherName() {
	l.Say("The database gets a second name. The change is approved, cancelled and applied again; then the first name stops working.")
	since, before := len(l.World.Events()), l.Record().Pinned.BaseConfig
	l.database.AnswerAt("second.example.com")
	l.refer("second.example.com", lives.LaterPassword)
	l.answers(1, "status demo --drift", "to second.example.com:5432/kubernetes")
	l.answers(0, applyKine+" --detach")
	l.Pass(5 * time.Minute)
	if l.Progress().PendingApproval != "new settings of kine" || len(l.World.Events()) != since || !slices.Equal(l.Record().Pinned.BaseConfig, before) {
		l.T.Fatalf("the run asks for %q after %v", l.Progress().PendingApproval, l.World.Events()[since:])
	}
	l.Ichor("approve", lives.Demo)
	l.Soon("a control plane has it", func() bool { return len(l.World.Events()) > since })
	l.Cancel()
	l.answers(0, planKine, l.Names(lives.Planes)[2])
	l.answers(0, applyKine+" --detach")
	l.Pass(3 * time.Minute)
	if l.having("v1") != 1 {
		l.T.Fatalf("without an approval: %v", l.World.Events()[since:])
	}
	l.World.AddDatabase(lives.MovingHost, "").SetAway(true)
	l.Succeeds()
	l.wantMoved(since, 3, "v1")
}

func (l *moving) movesToACopy() {
	l.Say("The database is copied, and one control plane does not answer.")
	l.World.AddDatabase("empty.example.com", lives.LaterPassword)
	l.refer("empty.example.com", lives.LaterPassword)
	l.refused(lives.ExitConflict, "does not have the objects")
	l.database.CopyTo("copy.example.com")
	l.refer("copy.example.com", lives.LaterPassword)
	l.refused(lives.ExitConflict, "stop second.example.com:5432/kubernetes first")

	since, silent := len(l.World.Events()), l.Machines(lives.Planes)[0]
	l.database.SetAway(true)
	l.World.Unroute(silent.Public)
	l.answers(lives.ExitConflict, applyKine, "kine has new settings on", silent.Name)
	if l.having("v1") != 2 || l.World.Objects(lives.Demo)["ConfigMap default/settings"] == nil {
		l.T.Fatalf("%d control planes have the URL", l.having("v1"))
	}
	l.World.Unroute("")
	l.answers(0, "upgrade demo", "kine has new settings on "+silent.Name)
	l.Says("kine has new settings on "+silent.Name, "status", lives.Demo)
	l.wantMoved(since, 3, "v1")
}

func TestABrokenImageOfKineIsReverted(t *testing.T) {
	for _, count := range []int{1, 3} {
		withMovingDatabase(t, lives.File{Planes: count, Max: 3}, func(l *moving) {
			l.answers(0, applyKine)
			since := len(l.World.Events())
			l.useImage(world.MissingTag)
			l.answers(0, planKine, "spec.kine.image", "restart kine one after the other")
			if count == 1 {
				l.answers(lives.ExitConflict, applyKine+" --single-control-plane=false", "allow it once with --single-control-plane")
			} else {
				l.answers(1, applyKine, "ImagePullBackOff", "revert the change")
			}
			l.answers(0, applyKine+" --detach")
			l.Await("the run is blocked", func() bool { return l.Progress().Blocked != "" })
			if got := l.having(world.MissingTag); got != 1 {
				l.T.Fatalf("%d control planes have the broken image", got)
			}
			l.useImage("v1")
			l.answers(0, applyKine, "Canceling", "kine has new settings on")
			l.wantMoved(since, 2, "v1")
			l.wantEmptyPlan()
		})
	}
}

func TestKineOutlastsOtherChanges(t *testing.T) {
	withMovingDatabase(t, lives.File{Planes: 1, Max: 3, Talos: 2}, func(l *moving) {
		l.answers(0, applyKine)
		l.Say("A new image comes with a patch, while the node has a staged config with the former image.")
		m := l.Machines(lives.Planes)[0]
		bundle, err := l.World.Observed().GetObject(l.T.Context(), l.Record().Pinned.Bundle)
		l.Must(err)
		staged := strings.Replace(m.Config, `"262144"`, `"1"`, 1)
		l.Must(l.World.Talos().Apply(l.T.Context(), bundle, m.Public, secrets.NewValue([]byte(staged)), true))
		l.File.Sysctl++
		l.useImage("v2")
		l.answers(0, applyKine, "kine has new settings on", "3 nodes got a new machine config")

		l.answers(0, "rotate demo aggregator-ca encryption-key --yes", "has new secrets", "the password of the database")
		if l.having("v2") != 1 || l.Unhealthy() != "" {
			l.T.Fatalf("%d control planes have the image; %s", l.having("v2"), l.Unhealthy())
		}
		l.wantEmptyPlan()

		kine := l.File.More
		l.AddSource(lives.Fleet, "--adopt", lives.Demo, "--allow", lives.MovingURL)
		for field, f := range map[string]func(*lives.File){
			"spec.datastore": func(f *lives.File) { f.More = "" },
			"egress-selector-c": func(f *lives.File) {
				f.Network = "{apiVersion: v1alpha1, kind: KubeAPIServerConfig, extraArgs: {egress-selector-config-file: /other}}"
			},
		} {
			l.File.More, l.File.Network = kine, ""
			f(&l.File)
			l.refused(lives.ExitInvalid, field)
			l.World.Repository(lives.Fleet).Commit(map[string]string{"demo.yaml": l.text()})
			l.Pass(2 * lives.ReadEvery)
			l.Says(field, "source", "show", lives.Fleet)
		}
		l.File.More, l.File.Network = "", ""
		l.WantTexts("the run", l.throughTemporal(api.ApplyInput{}), "spec.datastore", "objects do not move between datastores")
		if !l.Record().Spec.RunsKine() || l.having("v2") != 1 {
			l.T.Fatal("the cluster has lost its datastore")
		}
	})
}

func TestAMachinesOwnPatchKeepsKine(t *testing.T) {
	withMovingDatabase(t, lives.File{Planes: 1, Max: 3, Pool: true}, func(l *moving) {
		l.T.Chdir(l.T.TempDir())
		l.ProvidePool()
		l.answers(0, applyKine)
		name := "name: " + l.Names(lives.Planes)[0] + "\n"
		patch := "    patches: [{inline: 'cluster: {apiServer: {extraArgs: {egress-selector-config-file: /other}}}'}]\n"
		l.Must(os.WriteFile(lives.PoolFile, []byte(strings.Replace(l.PoolText, name, name+patch, 1)), 0o600))
		l.refused(lives.ExitInvalid, "egress-selector-config-file")
	})
}
