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
	Demo  = "demo"
	Fleet = "fleet"
	rival = "rival"
)

const (
	// ReadEvery is the time between two reads of a repository.
	ReadEvery = 3 * time.Minute
	// Patience is how long people wait for what needs no help.
	Patience = 3 * time.Hour
)

// Life is the systems of one test, and the model: what people have asked for, and which faults there are.
type Life struct {
	T        *testing.T
	random   *rapid.T
	Temporal *temporal.Server
	World    *world.World
	Worker   *temporal.Worker
	Options  client.Options
	Client   client.Client
	diary    []entry
	taken    int // steps
	// Dial are further options for the connections of commands.
	Dial []grpc.DialOption
	// WorkerFlags are further settings of the next worker.
	WorkerFlags []string
	// configs, if set, take the place of the world's in the next worker.
	Configs activities.MachineConfigs
	// Imports is how commands read a cluster to import.
	Imports importer.Client
	// Logs are those of nodes for the next command or server.
	Logs world.Logs

	// OnPool says that a random life is on people's own machines, whose file is poolText. mended are the ids of dirty ones that are back.
	OnPool   bool
	PoolText string
	mended   map[string]bool
	// hasZones says that its groups are spread over racks, or over zones of a cloud. soldOut is a zone or a flavor of that.
	hasZones bool
	zones    *zones
	soldOut  string
	// small is nil unless that pool has no spare. heeded is when people last followed the advice for it.
	small  *smallPool
	heeded time.Time
	// command is the last one that had to succeed.
	command []string

	// File is the newest one, and good the last one that the cluster has got.
	File, good File
	// Followed says that fleet owns the cluster. Otherwise people apply files by hand.
	Followed, hasRival bool
	Commits            map[string]File
	Head               string
	// approved are the files whose deletions people have approved.
	approved map[File]bool
	// Stopped is the file whose run people have ended, until they let the source go on.
	Stopped *File
	// Floor is the least number of machines to which people have agreed, by group.
	Floor map[string]int
	// Forecast is the plan of the newest file, until that has arrived.
	Forecast *Forecast
	// unplanned is how many machines may come, and how many may go, for other reasons than that file.
	unplanned int
	// Hasty says that people do not wait for the pre-flight of their file, and away that the worker or a system is away.
	Hasty, Away bool
	// Steady says that the cluster has the newest file, and nothing has happened to it since.
	Steady bool
	// Poisoned says that nodes may have a patch that breaks them.
	Poisoned bool
	faults   map[world.Fault]bool
	Dead     map[string]bool
	// stopped are those of them that people can start.
	stopped map[string]bool
	// twoFaults says that a random life has two faults at once.
	twoFaults bool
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
	console     *Served
	onFirstPage int

	seen seen
}

func NewLife(t *testing.T, random *rapid.T) *Life {
	t.Setenv("XDG_CONFIG_HOME", t.TempDir())
	l := &Life{
		T: t, random: random, Temporal: temporal.New(t), World: world.New(t),
		Commits: map[string]File{}, approved: map[File]bool{}, faults: map[world.Fault]bool{}, Dead: map[string]bool{},
		volumes: map[string]bool{}, mended: map[string]bool{}, stopped: map[string]bool{}, seen: seen{machines: map[string]bool{}},
	}
	l.Options.Identity = installation.Identity("ichor-worker", l.World.Store().Location())
	l.Must(codec.StrictOptions(&l.Options, nil, codec.Accept))
	l.Client = l.Temporal.Dial(l.Options)
	l.StartWorker()
	synctest.Wait() // until it polls
	return l
}

func (l *Life) Must(err error) {
	l.T.Helper()
	if err != nil {
		l.T.Fatal(err)
	}
}

func (l *Life) StartWorker() {
	w, store := l.World, l.World.StoreOptions()
	systems := worker.Systems{
		Clouds: w.Clouds(), Machines: w.Talos(), Kube: w.Kube(), Factory: w.Factory(), Inspect: w.Inspector(), Files: w.Files(),
		Configs: cmp.Or(l.Configs, w.Configs()), Rotating: w.Rotating(), Secrets: w.Secrets(), Own: w.Secrets(), Databases: w.Databases(),
		Replicas: w.Bucket(), Kine: w.Kine(), Payloads: l.Options.DataConverter,
	}
	l.Worker = l.Temporal.StartWorker(l.Options, func(c client.Client, life context.Context) sdk.Worker {
		flags := append([]string{"--poll", "5s", "--sweep", "delete", "--store", store.URL, "--store-key", store.Key}, l.WorkerFlags...)
		out, err := worker.New(life, flags, w.Store(), systems, c)
		l.Must(err)
		return out
	})
}

// Answer is what a command has printed, with its exit code.
type Answer struct {
	Code        int
	Out, ErrOut string
}

// Run runs a command with the newest file as its input.
func (l *Life) Run(args ...string) Answer {
	answered := l.typed(args)
	a := l.RunWith(l.File.String(), args...)
	answered(a)
	return a
}

func (l *Life) RunWith(input string, args ...string) Answer {
	ctx, cancel := context.WithTimeout(l.T.Context(), Patience)
	defer cancel()
	var out, errOut strings.Builder
	store := l.World.StoreOptions()
	systems := starter.Systems{
		Temporal:   append(slices.Clone(l.Dial), l.Temporal.Pacing(), l.Temporal.DialOption()),
		NodeConfig: l.World.Talos().Config, Hardware: l.World.Talos().Hardware, Import: l.Imports, Inspect: l.World.Inspect(l.Logs),
	}
	args = append([]string{"--store", store.URL, "--store-key", store.Key, "--address", "127.0.0.1:1", "--namespace", "default"}, args...)
	code := systems.Run(ctx, args, strings.NewReader(input), &out, &errOut)
	return Answer{code, out.String(), errOut.String()}
}

// Try runs a command that may be refused, and reports whether it was not.
func (l *Life) Try(args ...string) bool { return l.Tell(args...).Code == 0 }

// Tell runs a command, and adds it to the story.
func (l *Life) Tell(args ...string) Answer {
	at := l.Say("  ichor %s", strings.Join(args, " "))
	a := l.Run(args...)
	if a.Code != 0 {
		lines := strings.Split(strings.TrimSpace(a.ErrOut), "\n")
		l.diary[at].text += fmt.Sprintf(": exit code %d, %s", a.Code, lines[len(lines)-1])
	}
	return a
}

// Ichor runs a command that has to succeed, on a small pool with the consents that it asks for.
func (l *Life) Ichor(args ...string) {
	l.T.Helper()
	l.Say("  ichor %s", strings.Join(args, " "))
	l.command = args
	if a := l.Run(args...); a.Code != 0 && l.consentTo(a.ErrOut) {
		l.Ichor(args...)
	} else if a.Code != 0 {
		l.T.Fatalf("ichor %s exits with %d:\n%s%s", strings.Join(args, " "), a.Code, a.Out, a.ErrOut)
	}
}

// Within lets time pass until done reports true or the limit is reached, and checks the invariants meanwhile.
func (l *Life) Within(limit time.Duration, done func() bool) bool {
	for end := time.Now().Add(limit); ; time.Sleep(min(15*time.Second, time.Until(end))) {
		l.Check()
		if done() {
			return true
		}
		if !time.Now().Before(end) {
			return false
		}
	}
}

func (l *Life) Pass(d time.Duration) { l.Within(d, func() bool { return false }) }

func (l *Life) Await(what string, done func() bool) {
	l.T.Helper()
	if !l.Within(Patience, done) {
		l.T.Fatalf("not after %s: %s", Patience, what)
	}
}

// draw returns a number below n. It is made of bits, since the numbers of rapid favour the ends of their range.
func (l *Life) draw(n int) int {
	sum := 0
	for _, bit := range rapid.SliceOfN(rapid.Bool(), 16, 16).Draw(l.random, "bits") {
		sum *= 2
		if bit {
			sum++
		}
	}
	return sum * n >> 16
}

func oneOf[T any](l *Life, all ...T) T { return all[l.draw(len(all))] }

// When is a weight that only counts under a condition.
func When(condition bool, weight int) int {
	if condition {
		return weight
	}
	return 0
}
