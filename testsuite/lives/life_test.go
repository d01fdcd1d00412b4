package lives

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"go.temporal.io/sdk/client"
	sdk "go.temporal.io/sdk/worker"
	"google.golang.org/grpc"
	"pgregory.net/rapid"

	"github.com/ichor-project/ichor/activities"
	"github.com/ichor-project/ichor/internal/process/codec"
	"github.com/ichor-project/ichor/internal/process/installation"
	"github.com/ichor-project/ichor/internal/specs/importer"
	"github.com/ichor-project/ichor/starter"
	"github.com/ichor-project/ichor/testsuite/lives/temporal"
	"github.com/ichor-project/ichor/testsuite/lives/world"
	"github.com/ichor-project/ichor/worker"
)

// Names of the cluster, of its source, and of a source that has no right to it.
const (
	demo  = "demo"
	fleet = "fleet"
	rival = "rival"
)

const (
	// readEvery is the time between two reads of a repository.
	readEvery = 3 * time.Minute
	// patience is how long people wait for what needs no help.
	patience = 3 * time.Hour
)

// life is the systems of one test, and the model: what people have asked for, and which faults there are.
type life struct {
	t        *testing.T
	random   *rapid.T
	temporal *temporal.Server
	world    *world.World
	worker   *temporal.Worker
	options  client.Options
	client   client.Client
	diary    []entry
	taken    int // steps
	// dial are further options for the connections of commands.
	dial []grpc.DialOption
	// workerFlags are further settings of the next worker.
	workerFlags []string
	// configs, if set, take the place of the world's in the next worker.
	configs activities.MachineConfigs
	// imports is how commands read a cluster to import.
	imports importer.Client
	// logs are those of nodes for the next command or server.
	logs world.Logs

	// onPool says that a random life is on people's own machines, whose file is poolText. mended are the ids of dirty ones that are back.
	onPool   bool
	poolText string
	mended   map[string]bool
	// small is nil unless that pool has no spare. heeded is when people last followed the advice for it.
	small  *smallPool
	heeded time.Time
	// command is the last one that had to succeed.
	command []string

	// file is the newest one, and good the last one that the cluster has got.
	file, good file
	// followed says that fleet owns the cluster. Otherwise people apply files by hand.
	followed, hasRival bool
	commits            map[string]file
	head               string
	// approved are the files whose deletions people have approved.
	approved map[file]bool
	// stopped is the file whose run people have ended, until they let the source go on.
	stopped *file
	// floor is the least number of machines to which people have agreed, by group.
	floor map[string]int
	// forecast is the plan of the newest file, until that has arrived.
	forecast *forecast
	// unplanned is how many machines may come, and how many may go, for other reasons than that file.
	unplanned int
	// hasty says that people do not wait for the pre-flight of their file, and away that the worker or a system is away.
	hasty, away bool
	// steady says that the cluster has the newest file, and nothing has happened to it since.
	steady bool
	// poisoned says that nodes may have a patch that breaks them.
	poisoned bool
	faults   map[world.Fault]bool
	dead     map[string]bool
	// storesData says that a random life risks the data of worker nodes.
	storesData bool
	// alarms says that a random life may have alarms of etcd.
	alarms bool
	// moves says that the addresses of its worker and its nodes may change.
	moves bool
	// losses says that it may lose Temporal or a part of the store, or meet a second installation.
	losses bool
	// pinned are the nodes with local volumes.
	pinned []string
	// volumes are the claims that have one in the cloud, and whether it is retained.
	volumes map[string]bool

	// waves is nil unless the source of a random life has some.
	waves *drawnWaves

	// ledger has the limits that people have set. Only random lives have one.
	ledger *ledger
	// strategy is that of the next file, which then starts through Temporal. supersedes says that people cancel nothing before it.
	strategy   *partial
	supersedes bool

	// console is the server of checkPages, and onFirstPage counts the problems that it has found there.
	console     *served
	onFirstPage int

	seen seen
}

func newLife(t *testing.T, random *rapid.T) *life {
	t.Setenv("XDG_CONFIG_HOME", t.TempDir())
	l := &life{
		t: t, random: random, temporal: temporal.New(t), world: world.New(t),
		commits: map[string]file{}, approved: map[file]bool{}, faults: map[world.Fault]bool{}, dead: map[string]bool{},
		volumes: map[string]bool{}, mended: map[string]bool{}, seen: seen{machines: map[string]bool{}},
	}
	l.options.Identity = installation.Identity("ichor-worker", l.world.Store().Location())
	l.must(codec.StrictOptions(&l.options, nil, codec.Accept))
	l.client = l.temporal.Dial(l.options)
	l.startWorker()
	synctest.Wait() // until it polls
	return l
}

func (l *life) must(err error) {
	l.t.Helper()
	if err != nil {
		l.t.Fatal(err)
	}
}

func (l *life) startWorker() {
	w, store := l.world, l.world.StoreOptions()
	systems := worker.Systems{
		Clouds: w.Clouds(), Machines: w.Talos(), Kube: w.Kube(), Factory: w.Factory(), Inspect: w.Inspector(), Files: w.Files(),
		Configs: cmp.Or(l.configs, w.Configs()), Rotating: w.Rotating(), Secrets: w.Secrets(), Own: w.Secrets(), Databases: w.Databases(),
		Replicas: w.Bucket(), Payloads: l.options.DataConverter,
	}
	l.worker = l.temporal.StartWorker(l.options, func(c client.Client, life context.Context) sdk.Worker {
		flags := append([]string{"--poll", "5s", "--sweep", "delete", "--store", store.URL, "--store-key", store.Key}, l.workerFlags...)
		out, err := worker.New(life, flags, w.Store(), systems, c)
		l.must(err)
		return out
	})
}

// answer is what a command has printed, with its exit code.
type answer struct {
	code        int
	out, errOut string
}

// run runs a command with the newest file as its input.
func (l *life) run(args ...string) answer {
	answered := l.typed(args)
	a := l.runWith(l.file.String(), args...)
	answered(a)
	return a
}

func (l *life) runWith(input string, args ...string) answer {
	ctx, cancel := context.WithTimeout(l.t.Context(), patience)
	defer cancel()
	var out, errOut strings.Builder
	store := l.world.StoreOptions()
	systems := starter.Systems{
		Temporal: append(slices.Clone(l.dial), l.temporal.DialOption()), NodeConfig: l.world.Talos().Config, Hardware: l.world.Talos().Hardware,
		Import: l.imports, Inspect: l.world.Inspect(l.logs),
	}
	args = append([]string{"--store", store.URL, "--store-key", store.Key, "--address", "127.0.0.1:1", "--namespace", "default"}, args...)
	code := systems.Run(ctx, args, strings.NewReader(input), &out, &errOut)
	return answer{code, out.String(), errOut.String()}
}

// try runs a command that may be refused, and reports whether it was not.
func (l *life) try(args ...string) bool { return l.tell(args...).code == 0 }

// tell runs a command, and adds it to the story.
func (l *life) tell(args ...string) answer {
	at := l.say("  ichor %s", strings.Join(args, " "))
	a := l.run(args...)
	if a.code != 0 {
		lines := strings.Split(strings.TrimSpace(a.errOut), "\n")
		l.diary[at].text += fmt.Sprintf(": exit code %d, %s", a.code, lines[len(lines)-1])
	}
	return a
}

// ichor runs a command that has to succeed, on a small pool with the consents that it asks for.
func (l *life) ichor(args ...string) {
	l.t.Helper()
	l.say("  ichor %s", strings.Join(args, " "))
	l.command = args
	if a := l.run(args...); a.code != 0 && l.consentTo(a.errOut) {
		l.ichor(args...)
	} else if a.code != 0 {
		l.t.Fatalf("ichor %s exits with %d:\n%s%s", strings.Join(args, " "), a.code, a.out, a.errOut)
	}
}

// within lets time pass until done reports true or the limit is reached, and checks the invariants meanwhile.
func (l *life) within(limit time.Duration, done func() bool) bool {
	for end := time.Now().Add(limit); ; time.Sleep(min(15*time.Second, time.Until(end))) {
		l.check()
		if done() {
			return true
		}
		if !time.Now().Before(end) {
			return false
		}
	}
}

func (l *life) pass(d time.Duration) { l.within(d, func() bool { return false }) }

func (l *life) await(what string, done func() bool) {
	l.t.Helper()
	if !l.within(patience, done) {
		l.t.Fatalf("not after %s: %s", patience, what)
	}
}

// draw returns a number below n. It is made of bits, since the numbers of rapid favour the ends of their range.
func (l *life) draw(n int) int {
	sum := 0
	for _, bit := range rapid.SliceOfN(rapid.Bool(), 16, 16).Draw(l.random, "bits") {
		sum *= 2
		if bit {
			sum++
		}
	}
	return sum * n >> 16
}

func oneOf[T any](l *life, all ...T) T { return all[l.draw(len(all))] }

// weighted draws one of all, each as often as its weight says.
func weighted[T any](l *life, all []T, weight func(T) int) T {
	var pool []T
	for _, x := range all {
		for range weight(x) {
			pool = append(pool, x)
		}
	}
	return oneOf(l, pool...)
}

// when is a weight that only counts under a condition.
func when(condition bool, weight int) int {
	if condition {
		return weight
	}
	return 0
}
