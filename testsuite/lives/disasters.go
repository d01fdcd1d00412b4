package lives

import (
	"maps"
	"slices"
	"strings"
	"time"

	"go.temporal.io/sdk/client"

	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/secrets/store"
	"github.com/ichor-project/ichor/testsuite/lives/temporal"
)

const (
	OfAnother = "belongs to another installation"
	// Healing is the time that a new Temporal namespace needs to find that the former one is lost, and to start the workflows.
	Healing = 5 * time.Minute
)

// WantManaged requires that all groups run, and that neither status nor doctor advises a takeover or a start of them.
func (l *Life) WantManaged() {
	l.T.Helper()
	text := l.Run("status", Demo).Out + l.Run("doctor").Out
	if lost := l.LostGroups(); len(lost) > 0 || strings.Contains(text, "neither") {
		l.T.Fatalf("%s do not run:\n%s", lost, text)
	}
}

func (l *Life) WantLateObject(want bool) {
	l.T.Helper()
	if _, has := l.World.Objects(Demo)[LastObject]; has != want {
		l.T.Fatalf("the cluster has the object: %t; its backups are %v", has, l.BackupKeys())
	}
}

// Deployment is a Temporal server with its worker.
type Deployment struct {
	temporal *temporal.Server
	Worker   *temporal.Worker
	client   client.Client
}

// LoseTemporal kills the worker, and starts another one with an empty Temporal server. It returns the former deployment.
func (l *Life) LoseTemporal() Deployment {
	l.Say("Temporal and its worker are lost.")
	l.Worker.Kill()
	return l.AddInstallation()
}

// AddInstallation starts a worker with an empty Temporal server, which commands use from then on. It returns the former deployment.
func (l *Life) AddInstallation() Deployment {
	empty := l.Temporal.Successor()
	former := l.GoTo(Deployment{temporal: empty, client: empty.Dial(l.Options)})
	l.StartWorker()
	return former
}

// GoTo makes commands use another deployment, and returns the last one.
func (l *Life) GoTo(s Deployment) Deployment {
	last := Deployment{l.Temporal, l.Worker, l.Client}
	l.Temporal, l.Worker, l.Client = s.temporal, s.Worker, s.client
	l.seen.operations, l.Forecast = len(l.Operations()), nil
	return last
}

// LoseControlPlanes makes a backup, and then loses all control planes together with Temporal.
func (l *Life) LoseControlPlanes() Deployment {
	l.Ichor("backup", Demo)
	former := l.LoseTemporal()
	for _, name := range l.Names(Planes) {
		l.Dies(name, l.World.Vanish)
		delete(l.Dead, name)
		if l.OnPool {
			l.World.MendBox(name, TalosVersions[0])
		}
	}
	return former
}

func (l *Life) WantNoWorkflows() {
	l.T.Helper()
	for _, r := range l.Temporal.Runs() {
		if r.Closed.IsZero() && strings.HasPrefix(r.ID, "cluster/") {
			l.T.Errorf("%s still runs", r.ID)
		}
	}
}

// WantLeftAlone lets hours pass, in which nothing of the cluster may run, and wants no event of the world since an earlier one.
func (l *Life) WantLeftAlone(since int) {
	l.T.Helper()
	time.Sleep(time.Minute)
	before := len(l.Temporal.Runs())
	time.Sleep(2 * time.Hour)
	for i, r := range l.Temporal.Runs() {
		if strings.HasPrefix(r.ID, cluster.IDPrefix(Demo)) && (r.Closed.IsZero() || i >= before) {
			l.T.Errorf("%s runs as %s", r.Type, r.ID)
		}
	}
	if events := l.World.Events()[since:]; len(events) > 0 {
		l.T.Fatalf("the cluster was touched: %v", events)
	}
}

// BackupKeys returns those of the cluster, oldest first.
func (l *Life) BackupKeys() (out []string) {
	all, err := l.World.Observed().Backups().List(l.T.Context(), l.Record().Ref)
	l.Must(err)
	for _, b := range all {
		if store.IsBackup(b.Key) { // this bucket lists parts, too
			out = append(out, b.Key)
		}
	}
	return out
}

// unprotect ends the protection of survivors, if there are any.
func (l *Life) unprotect() {
	if l.ledger != nil && len(l.ledger.survivors) > 0 {
		l.Ichor("unprotect", Demo)
	}
}

func (l *Life) LoseQuorum() {
	l.Heal()
	l.Ichor("backup", Demo)
	all := l.Machines(Planes)
	for _, m := range all[:len(all)/2+1] {
		l.Dies(m.Name, l.World.Vanish)
	}
	l.Pass(time.Minute)
}

func (l *Life) RestoreLatest() {
	l.bootDeadPlanes()
	l.Floor[Planes], l.Forecast = 0, nil
	l.Ichor("restore", Demo, "--snapshot", "latest", "--unreachable-is-lost", "--yes", "--detach")
	l.Succeeds()
}

func (l *Life) RestoreEtcd() {
	l.RestoreLatest()
	l.Ichor("unprotect", Demo)
	for name := range l.Dead {
		if GroupOf(name) == Planes {
			delete(l.Dead, name)
		}
	}
}

// Delete deletes the cluster, of which only backups and volumes may be left. No volume goes unless people ask for that.
func (l *Life) Delete() {
	l.Say("The cluster is deleted.")
	if l.hasRival { // it may create the next cluster of this name
		l.hasRival = false
		l.Ichor("source", "remove", rival)
	}
	l.Disturb()
	l.Forecast = nil
	clear(l.Floor)
	if rec := l.Record(); rec.Phase == cluster.PhaseReady && !l.OnPool {
		l.World.AddBalancer(rec.Ref, "web") // the network stays while it does
	}
	args := []string{"delete", Demo, "--yes"}
	if len(l.volumes) > 0 && oneOf(l, true, false) {
		args = append(args, "--delete-volumes")
		maps.DeleteFunc(l.volumes, func(_ string, retain bool) bool { return !retain })
	}
	l.mendDirty()
	l.waves.excuse(Demo)
	l.Ichor(args...)
	l.Pass(2 * ReadEvery)
	if got, want := l.World.Made(), slices.Sorted(maps.Keys(l.volumes)); !slices.Equal(got, want) {
		l.T.Fatalf("of what controllers made, the deletion has left %v, want %v", got, want)
	}
	left := append(l.World.Resources(), l.unreturned()...)
	for _, m := range l.OwnMachines() {
		left = append(left, m.Name)
	}
	for _, r := range l.Temporal.Runs() {
		if r.Closed.IsZero() && strings.HasPrefix(r.ID, "cluster/") && !strings.HasSuffix(r.ID, "/notices") {
			left = append(left, "workflow "+r.ID)
		}
	}
	if l.waves != nil { // the rest, with the images, may be of the siblings
		left = slices.DeleteFunc(left, func(what string) bool { return !strings.Contains(what, Demo) })
	}
	if len(left) > 0 {
		l.T.Fatalf("the deletion has left: %s", strings.Join(left, ", "))
	}
}

// LoseOnlyPlane makes a backup, and then loses the only control plane. The node groups still run.
func (l *Life) LoseOnlyPlane() {
	l.Ichor("backup", Demo)
	plane := l.Names(Planes)[0]
	l.Floor[Planes], l.Forecast = 1, nil
	l.Dies(plane, l.World.Vanish)
	delete(l.Dead, plane)
}
