package activitytest

import (
	"context"
	"errors"
	"io"
	"slices"
	"strings"
	"testing"
	"time"

	"go.temporal.io/sdk/temporal"

	"github.com/ichor-project/ichor/activities/backup"
	"github.com/ichor-project/ichor/activities/etcdact"
	"github.com/ichor-project/ichor/activities/wire"
	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/cluster/live"
	"github.com/ichor-project/ichor/internal/secrets"
	"github.com/ichor-project/ichor/testsuite/lives/world"
)

func (c *scene) putSnapshot(name string) wire.SnapshotResult {
	c.T.Helper()
	out, err := c.Kept.EnsureStream(c.T.Context(), ref, name, writing(sound))
	c.must(err)
	return out
}

// snapshots returns the names of those that are complete.
func (c *scene) snapshots() (out []string) {
	all, err := c.Kept.Streams(c.T.Context(), ref, "etcd/")
	c.must(err)
	for _, name := range all {
		out = append(out, strings.TrimPrefix(name, "etcd/"))
	}
	return out
}

func onSchedule(n int) backup.StoreSnapshotInput {
	return backup.StoreSnapshotInput{Ref: ref, At: hour(n), Scheduled: true}
}

func keeping(n int) change {
	return func(c *scene) { c.Snapshots.Settings = backup.SnapshotSettings{Interval: time.Hour, Keep: n} }
}

func snapshotsOf(hours ...int) (out []string) {
	for _, n := range hours {
		out = append(out, scheduled(n))
	}
	return out
}

// Followers are tried first, then the leader, then members without one. A stored snapshot needs no control plane.
func TestStoreSnapshot(t *testing.T) {
	stored := both(func(c *scene) { c.putSnapshot("etcd/" + requested) }, killed(planes...))
	for name, tc := range map[string]struct {
		set           change
		want          outcome
		from, skipped string
		left          []string
	}{
		"all are well":                {asIs, ok, "demo-cp-2", "", []string{requested}},
		"one is silent":               {killed(cp2), ok, "demo-cp-3", "", []string{requested}},
		"one has lost its leader":     {etcd(leaderless, cp2), ok, "demo-cp-3", "", []string{requested}},
		"one is left, without quorum": {killed(cp1, cp2), ok, "demo-cp-3", "", []string{requested + wire.Leaderless}},
		"a stream breaks":             {func(c *scene) { c.lose("Snapshot", fault.Unavailable, cp2) }, ok, "demo-cp-3", "", []string{requested}},
		"none answers":                {killed(planes...), unavailable(), "", "", nil},
		"etcd runs nowhere":           {etcd(down), unavailable(), "", "", nil},
		"a lost worker has stored it": {stored, ok, "", "", []string{requested}},
		"and the cluster was deleted": {both(stored, inPhase(cluster.PhaseDeleted)), ok, "", "the cluster is being deleted", nil},
		"and another has its name":    {both(stored, record(func(r *cluster.Record) { r.Ref.UID = "u2" })), ok, "", "the cluster is being deleted", nil},
	} {
		running.run(t, name, func(c *scene) {
			tc.set(c)
			out := act(c, c.StoreSnapshot, backup.StoreSnapshotInput{Ref: ref, At: hour(0)}, tc.want)
			c.want(out.Node == tc.from && out.Skipped == tc.skipped && out.Leaderless == slices.Contains(tc.left, requested+wire.Leaderless), out)
			equal(c, tc.left, c.snapshots())
		})
	}
}

// Scheduled snapshots replace the oldest ones of their kind, and no others.
func TestScheduledSnapshotsMakeRoom(t *testing.T) {
	for name, tc := range map[string]struct {
		set  change
		at   int
		want outcome
		left []int
	}{
		"the oldest goes":            {keeping(3), 9, ok, []int{2, 3, 9}},
		"no new one is complete":     {both(keeping(1), set(world.SnapshotsFail)), 9, unavailable(), []int{1, 2, 3}},
		"fewer are wanted":           {keeping(1), 9, ok, []int{9}},
		"there is room":              {keeping(7), 9, ok, []int{1, 2, 3, 9}},
		"the clock went back":        {keeping(3), 0, ok, []int{0, 1, 2, 3}},
		"none are wanted":            {asIs, 9, ok, []int{1, 2, 3}},
		"the cluster is deleted now": {both(keeping(1), inPhase(cluster.PhaseDeleting)), 9, ok, []int{1, 2, 3}},
	} {
		small.run(t, name, func(c *scene) {
			for _, name := range append(snapshotsOf(1, 2, 3), requested, "upgrade-1-1") {
				c.putSnapshot("etcd/" + name)
			}
			tc.set(c)
			for range 2 {
				act(c, c.StoreSnapshot, onSchedule(tc.at), tc.want)
			}
			equal(c, slices.Concat([]string{requested}, snapshotsOf(tc.left...), []string{"upgrade-1-1"}), c.snapshots())
		})
	}
}

// Without a leader no snapshot is deleted, however many there are. They are deleted together with the others of their time.
func TestLeaderlessSnapshotsRemoveNone(t *testing.T) {
	running.test(t, func(c *scene) {
		store := func(hours ...int) []string {
			for _, n := range hours {
				act(c, c.StoreSnapshot, onSchedule(n))
			}
			return c.snapshots()
		}
		without := []string{scheduled(3) + wire.Leaderless, scheduled(4) + wire.Leaderless, scheduled(5) + wire.Leaderless}
		keeping(2)(c)
		store(1, 2)
		killed(cp2, cp3)(c)
		equal(c, append(snapshotsOf(1, 2), without...), store(3, 4, 5))
		c.Crash("demo-cp-2")
		time.Sleep(time.Minute)
		equal(c, slices.Concat(snapshotsOf(2), without, snapshotsOf(6)), store(6))
		equal(c, snapshotsOf(6, 7), store(7))
	})
}

func TestScheduledSnapshotAtEveryMoment(t *testing.T) {
	small.everyMoment(t, moments{
		both(keeping(2), func(c *scene) { c.putSnapshot("etcd/" + scheduled(1)); c.putSnapshot("etcd/" + scheduled(2)) }),
		func(ctx context.Context, c *scene) error { return with(ctx, c.StoreSnapshot, onSchedule(3)) },
		func(c *scene) { equal(c, snapshotsOf(2, 3), c.snapshots()) },
	})
}

// An activity that is delayed after it has stored its snapshot never deletes a newer one, even if only one is kept.
func TestSnapshotsMakeRoomAtOnce(t *testing.T) {
	for _, delays := range [][2]time.Duration{{time.Second, time.Second}, {time.Minute, time.Second}, {time.Second, time.Minute}} {
		small.test(t, func(c *scene) {
			keeping(1)(c)
			type number struct{}
			c.Intercept(func(ctx context.Context, call world.Call) error {
				if i, known := ctx.Value(number{}).(int); known && call.Method == "List" && !call.Done && strings.HasSuffix(call.Target, "/etcd/") {
					time.Sleep(delays[i])
				}
				return nil
			})
			take := func(i int) func(context.Context) error {
				return func(ctx context.Context) error {
					return with(context.WithValue(ctx, number{}, i), c.StoreSnapshot, onSchedule(i))
				}
			}
			c.must(errors.Join(c.atOnce(take(0), take(1))...))
			c.want(slices.Contains(c.snapshots(), scheduled(1)), c.snapshots())
		})
	}
}

func TestSnapshotEtcdIsTakenOnce(t *testing.T) {
	running.test(t, func(c *scene) {
		heal := c.lose("Snapshot", fault.Unavailable)
		act(c, c.SnapshotEtcd, backup.SnapshotInput{NodeWorkInput: on(cp1), Name: "before"}, unavailable())
		equal(c, nil, c.snapshots())
		heal()
		first := act(c, c.SnapshotEtcd, backup.SnapshotInput{NodeWorkInput: on(cp1), Name: "before"})
		equal(c, first, act(c, c.SnapshotEtcd, backup.SnapshotInput{NodeWorkInput: on(cp2), Name: "before"}))
		c.want(len(c.asked("Snapshot")) == 2 && first.Bytes > 0, first, c.asked("Snapshot"))
	})
}

var cp5, cp6 = Plane(5), Plane(6)

// lostEtcd loses the only control plane after a snapshot, and adds three new ones. The input is for the first of these.
func (c *scene) lostEtcd() backup.RestoreEtcdInput {
	snapshot := act(c, c.SnapshotEtcd, backup.SnapshotInput{NodeWorkInput: on(cp1), Name: "before"})
	c.Vanish("demo-cp-1")
	c.add(cp4, cp5, cp6)
	return backup.RestoreEtcdInput{NodeWorkInput: on(cp4), Replaces: "1", Peers: targets{cp5, cp6}, Snapshot: snapshot}
}

func TestRestoreEtcd(t *testing.T) {
	type input = backup.RestoreEtcdInput
	of := func(changes ...change) func(*scene, *input) { return func(c *scene, _ *input) { both(changes...)(c) } }
	names := func(id string) change { return record(func(r *cluster.Record) { r.BootstrapMachine = id }) }
	// The node reads a snapshot for a while, and refuses another one meanwhile.
	reads := func(d time.Duration) change {
		return func(c *scene) {
			end := time.Now().Add(d)
			etcd(func(h *live.EtcdHealth) {
				if time.Now().Before(end) {
					*h = live.EtcdHealth{Service: "Preparing"}
				}
			})(c)
		}
	}
	before := func(d time.Duration) change {
		return both(names("4"), func(c *scene) {
			c.must(c.World.Talos().Recover(c.T.Context(), c.bundle(), cp4.Node.Address, strings.NewReader(sound)))
		}, reads(d))
	}
	failed := etcd(func(h *live.EtcdHealth) { h.Service = etcdact.EtcdFailed }, cp4)
	lives := both(func(c *scene) { c.bootstrap(cp5) }, etcd(down, cp4))
	for name, tc := range map[string]struct {
		set  func(*scene, *input)
		want outcome
		sent int
	}{
		"at once":                          {of(), ok, 1},
		"the node reads it for a while":    {of(reads(80 * time.Second)), ok, 1},
		"the answer is lost":               {of(func(c *scene) { c.lose("Recover", fault.Ambiguous) }), ok, 1},
		"it was sent before":               {of(before(20 * time.Second)), ok, 0},
		"it was sent long before":          {of(before(80 * time.Second)), ok, 1},
		"a large one was sent long before": {func(c *scene, in *input) { before(80 * time.Second)(c); in.Snapshot.Bytes = 2 << 30 }, ok, 0},
		"a worker was lost before it sent": {of(names("4")), ok, 1},
		"the node has given up half-way":   {of(failed, fails("Recover", fault.Unsafe)), unsafe("talosctl -n 192.0.2.104 reset"), 1},
		"another node was recorded":        {of(names("5")), unsafe("the record names machine 5"), 0},
		"a peer lives":                     {of(lives), unsafe("demo-cp-5 has an etcd leader", "does not overwrite a working cluster"), 0},
		"a peer has etcd without a leader": {of(etcd(leaderless, cp5)), unsafe("demo-cp-5, it is not true that"), 0},
		"a network split hides a peer":     {of(killed(cp6)), unavailable("demo-cp-6 (192.0.2.106:50000) is unreachable"), 0},
		"a peer is off":                    {of(off(cp6)), ok, 1},
		"wrong credentials":                {of(refusing(cp5)), unauthorized(), 0},
		"another snapshot":                 {func(_ *scene, in *input) { in.Snapshot.SHA256 = cluster.Digest(nil) }, invalid(), 0},
	} {
		Setup{Planes: 1}.run(t, name, func(c *scene) {
			in := c.lostEtcd()
			tc.set(c, &in)
			if do(c, c.RestoreEtcd, in, tc.want); tc.want.succeeds() {
				do(c, c.RestoreEtcd, in)
				equal(c, "4", c.Record().BootstrapMachine)
			}
			c.want(c.sent("Recover") == tc.sent && (c.happened(world.Restored) == 1) == tc.want.succeeds(), c.asked("Recover"), c.Events())
		})
	}
}

// Of two restores at the same time that do not reach each other, the record permits one.
func TestRestoreEtcdTwiceAtOnce(t *testing.T) {
	Setup{Planes: 1}.test(t, func(c *scene) {
		in := c.lostEtcd()
		onNode := func(t wire.UpgradeTarget) func(context.Context) error {
			in.Peers, in.Target = nil, t
			in := in
			return func(ctx context.Context) error { return c.RestoreEtcd(ctx, in) }
		}
		errs := c.atOnce(onNode(cp4), onNode(cp5))
		c.want((errs[0] == nil) != (errs[1] == nil) && c.sent("Recover") == 1, errs, c.asked("Recover"))
	})
}

func TestRestoreEtcdAtEveryMoment(t *testing.T) {
	var in backup.RestoreEtcdInput
	Setup{Planes: 1}.everyMoment(t, moments{
		func(c *scene) { in = c.lostEtcd() },
		func(ctx context.Context, c *scene) error { return c.RestoreEtcd(ctx, in) },
		func(c *scene) {
			c.want(c.happened(world.Restored) == 1 && c.machine(cp4).EtcdMember && c.Record().BootstrapMachine == "4", c.Events())
		},
	})
}

// slowLine takes a minute for each upload. One breaks off after the number of bytes that is next in cuts, whose last repeats; 0 lets it pass.
type slowLine struct {
	world.Talos
	cuts    []int
	uploads int
}

func (l *slowLine) Recover(ctx context.Context, bundle secrets.Value, address string, from io.Reader) error {
	time.Sleep(time.Minute)
	cut := l.cuts[min(l.uploads, len(l.cuts)-1)]
	if l.uploads++; cut == 0 {
		return l.Talos.Recover(ctx, bundle, address, from)
	}
	_, _ = io.ReadFull(from, make([]byte, cut))
	return failure(fault.Unavailable)
}

// The limit of a restore is for the time without progress, and no other attempt follows it.
func TestRestoreEtcdFollowsProgress(t *testing.T) {
	for name, tc := range map[string]struct {
		cuts []int
		want outcome
	}{
		"one long upload":         {[]int{0}, ok},
		"each one gets further":   {[]int{1, 2, 0}, ok},
		"none gets further again": {[]int{1, 2, 2}, unavailable("it fails")},
	} {
		Setup{Planes: 1}.run(t, name, func(c *scene) {
			in, line := c.lostEtcd(), &slowLine{Talos: c.nodes.Talos, cuts: tc.cuts}
			c.nodes.Talos, c.limit, c.Restores.Timing = line, time.Hour, wire.Timing{Poll: 100 * time.Millisecond, Bootstrap: 20 * time.Second}
			_, err := try(c, func(ctx context.Context, in backup.RestoreEtcdInput) (bool, error) {
				return false, c.RestoreEtcd(ctx, in)
			}, in)
			tc.want.require(c.T, err)
			app, failed := errors.AsType[*temporal.ApplicationError](err)
			c.want(line.uploads == len(tc.cuts) && (!failed || app.NonRetryable()), line.uploads, err)
		})
	}
}
