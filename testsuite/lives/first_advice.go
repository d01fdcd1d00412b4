package lives

import (
	"fmt"
	"regexp"
	"slices"
	"strings"
	"time"

	enumspb "go.temporal.io/api/enums/v1"

	"github.com/ichor-project/ichor/internal/base/remedy"
	"github.com/ichor-project/ichor/testsuite/lives/world"
	"github.com/ichor-project/ichor/workflows/api"
)

// Mishap is what happens to a machine.
type Mishap string

// Mishaps. A machine that hangs does so after each reboot, too.
const (
	Hangs     Mishap = "hangs"
	IsStopped Mishap = "is stopped in the cloud's panel"
	IsDeleted Mishap = "is deleted in the cloud's panel"
)

// Suffers lets a mishap happen.
func (l *Life) Suffers(name string, how Mishap) {
	l.Say("Machine %s %s.", name, how)
	l.Dies(name, map[Mishap]func(string){Hangs: l.World.Kill, IsStopped: l.World.SwitchOff, IsDeleted: l.World.Vanish}[how])
	l.Forecast, l.stopped[name] = nil, how == IsStopped
}

const (
	// mostAdvice is how often people follow advice for two faults, and newsWithin how long they wait for other advice or another world.
	// Groups read the cloud every 15 minutes, and back off for up to 30.
	mostAdvice = 12
	newsWithin = 35 * time.Minute

	retriesByItself = "it retries automatically"
	startStopped    = "that are stopped"
	sameAddress     = "its address has not changed"
	withCapacity    = "when the other zones have capacity"
)

var (
	// printedAdvice is a problem with its advice.
	printedAdvice = regexp.MustCompile(`✘ ([^\n]*)\n *→ ([^\n]*)`)
	// instruction is a command, or one of the other things that people can do.
	instruction = regexp.MustCompile(`\bichor [a-z-]+ (?:-f FILE|demo|resume fleet|show fleet)[\w/-]*(?: (?:--snapshot [\w/:.-]*\w|--(?:kubernetes|talos) v[\d.]*\d|--[\w-]+|demo[\w-]*|NODE))*|` +
		strings.Join([]string{
			string(remedy.StartMachine()), startStopped, string(remedy.Repeat()), retriesByItself, withCapacity,
		}, "|"))
)

// reader is a person who knows nothing but what Ichor prints, and does the first thing in it that can be done.
type reader struct {
	*Life
	// last is the latest command that was meant to change something.
	last []string
	// tried has each advice with the world in which it was followed.
	tried map[string]bool
}

// FollowFirstAdvice does what ichor status or the failing command advises first, again and again, until the cluster is whole. Advice has
// to change the world or lead to other advice. A command may fail only to ask for a consent, for the lock, or for a sold-out flavor.
func (l *Life) FollowFirstAdvice() {
	l.T.Helper()
	r := reader{Life: l, tried: map[string]bool{}}
	for range mostAdvice {
		what, do := r.awaitAdvice()
		if what == "" {
			l.SellOut("")
			return
		}
		l.Say("People read: %s → %s", what, do)
		r.follow(what, do)
	}
	l.T.Fatalf("the cluster is not whole after %d pieces of advice: %s", mostAdvice, r.broken())
}

// awaitAdvice returns the first problem with advice, once that was not followed in this world. It is empty when the cluster is whole.
func (r *reader) awaitAdvice() (what, do string) {
	for since, was := time.Now(), ""; ; r.Pass(3 * time.Minute) {
		broken := r.broken()
		if broken == "" && r.soldOut != "" {
			r.capacityReturns()
		}
		status := r.Run("status", Demo).Out
		if what, do = r.firstIn(status); what == "" && broken == "" {
			return "", ""
		}
		now := r.machineStates()
		if key := strings.Join(instruction.FindAllString(do, -1), "\n") + now; what != "" && !r.tried[key] {
			r.tried[key] = true
			return what, do
		}
		if now != was {
			since, was = time.Now(), now
		}
		if time.Since(since) > newsWithin {
			r.T.Fatalf("the first advice does not help, or there is none: %s\n%s", broken, status)
		}
	}
}

// firstIn returns the first problem of a report whose advice is meant for now.
func (r *reader) firstIn(report string) (what, do string) {
	for _, m := range printedAdvice.FindAllStringSubmatch(report, -1) {
		if !strings.HasPrefix(m[2], withCapacity) || r.soldOut == "" {
			return m[1], m[2]
		}
	}
	return "", ""
}

// machineStates is all that makes the same advice worth another try.
func (r *reader) machineStates() string {
	out := fmt.Sprint(r.soldOut, r.Busy(), r.Progress().Blocked != "")
	for _, m := range r.OwnMachines() {
		out += fmt.Sprintln(m.ID, m.Alive, m.Ready, m.Cordoned, m.EtcdMember, m.Boots, m.Config == m.BootConfig, m.Talos, m.Kubelet)
	}
	return out
}

// broken says what the cluster lacks to be whole; it is empty if nothing. A change that has ended may have left its file.
func (r *reader) broken() string {
	for name := range r.Dead {
		if back := r.IsReady(name); back || !r.Exists(name) {
			delete(r.Dead, name)
			if back {
				r.seen.machines[name] = true
			}
		}
	}
	for _, m := range r.OwnMachines() {
		if !m.Ready || m.Cordoned || m.ControlPlane != m.EtcdMember {
			return fmt.Sprintf("%s is ready: %t, cordoned: %t, in etcd: %t", m.Name, m.Ready, m.Cordoned, m.EtcdMember)
		}
	}
	switch rec, sizes := r.Record(), r.Sizes(); {
	case r.Busy():
		return r.Latest().Type + " runs"
	case !r.World.Quorum(Demo):
		return "etcd has no quorum"
	case sizes[Planes] != rec.Spec.ControlPlane.Replicas || sizes[Workers] < r.WorkerGroup().Target || r.File.Batch && sizes[Batch]+sizes[jobs] == 0:
		return fmt.Sprint("the groups have these machines: ", sizes)
	}
	return ""
}

func (r *reader) capacityReturns() {
	r.Say("%s has capacity again.", r.soldOut)
	r.SellOut("")
}

// namesFlavor reports whether a text says that the flavor is sold out. People wait for that, but not for a zone, since there are others.
func (r *reader) namesFlavor(text string) bool {
	return r.soldOut != "" && !slices.Contains(CloudZones, r.soldOut) && strings.Contains(text, r.soldOut+" is sold out")
}

// follow carries out the first instruction of some advice that can be, and reports whether there was one.
func (r *reader) follow(what, do string) bool {
	if r.namesFlavor(what) {
		r.capacityReturns()
	}
	if _, rest, found := strings.Cut(do, sameAddress); found { // dead machines look like a lock-out
		do = rest
	}
	all := instruction.FindAllString(do, -1)
	for i, in := range all {
		words := strings.Fields(in)
		switch {
		case in == withCapacity:
		case in == retriesByItself:
			return true
		case in == string(remedy.StartMachine()) || in == startStopped:
			if r.start(func(name string) bool { return in == startStopped || strings.Contains(what, name) }) {
				return true
			}
		case in == string(remedy.Repeat()):
			if r.last == nil {
				r.T.Fatalf("there is no command to repeat: %s → %s", what, do)
			}
			r.types(r.last)
			return true
		case words[1] == "watch":
			if r.awaitRest(); r.Idle() || i == len(all)-1 {
				return true
			}
		case slices.Contains([]string{"group", "status", "doctor"}, words[1]) || words[2] == "show":
			if next, more := r.firstIn(r.Tell(words[1:]...).Out); !strings.Contains(more, in) && r.follow(next, more) {
				return true
			}
		default:
			r.types(words[1:])
			return true
		}
	}
	return false
}

// start starts some stopped machines, and reports whether there were any.
func (r *reader) start(meant func(name string) bool) (started bool) {
	for _, m := range r.OwnMachines() {
		if r.stopped[m.Name] && !m.Alive && meant(m.Name) {
			r.Say("Machine %s is started.", m.Name)
			r.World.SwitchOn(m.Name)
			r.stopped[m.Name], started = false, true
		}
	}
	if started {
		r.Pass(5 * time.Minute)
	}
	return started
}

// awaitRest waits until no operation runs, or the running one needs people.
func (r *reader) awaitRest() {
	r.Await("the operation ends, or says that it is blocked", func() bool {
		var p api.Progress
		if run := r.Latest(); r.Busy() {
			if v, err := r.Client.QueryWorkflow(r.T.Context(), run.ID, run.RunID, api.QueryProgress); err == nil {
				r.Must(v.Get(&p))
			}
		}
		s := r.Progress()
		return r.Idle() || (p.Blocked != "" || s.Blocked != "") && s.Replacing() == ""
	})
}

// types runs a command, confirms its question, and waits for its outcome.
func (r *reader) types(args []string) {
	before, typed := r.Latest().RunID, slices.Clone(args)
	switch args[0] {
	case "cancel":
		r.Cancel()
		return
	case "source":
		r.resumeCluster()
		r.Within(ReadEvery+time.Minute, r.Busy)
		r.awaitRest()
		return
	case "apply":
		typed[slices.Index(typed, remedy.File)] = "-"
		typed = append(typed, "--yes", "--detach")
	case "restore":
		r.wantNoQuorumToStart()
		r.Floor[Planes] = 0
		typed = append(typed, "--yes", "--detach")
	case "replace":
		r.Floor[GroupOf(args[2])] -= When(r.IsReady(args[2]), 1)
		typed = append(typed, "--detach")
	case "upgrade":
		typed = append(typed, "--yes", "--detach")
	}
	if args[0] != "resume" {
		r.last = args
	}
	a := r.Tell(typed...)
	if a.Code != 0 {
		r.refused(args, a.ErrOut, a.Code == ExitConflict && r.Busy())
		return
	}
	if args[0] == "apply" {
		r.seen.applying = r.Latest().Started
	}
	r.Pass(30 * time.Second)
	r.awaitRest()
	if run := r.Latest(); run.RunID != before && run.Status == enumspb.WORKFLOW_EXECUTION_STATUS_FAILED {
		r.refused(args, r.Failure(run)+"; "+string(api.FailureAdvice(run.Type, Demo)), r.namesFlavor(r.Failure(run)))
	} else if args[0] == "restore" && r.Idle() {
		r.unprotect() // as its last line says
	}
	r.Pass(2 * time.Minute) // groups read their nodes every minute
}

// wantNoQuorumToStart fails the advice to restore, which loses data, where stopped machines would bring etcd back.
func (r *reader) wantNoQuorumToStart() {
	sound := slices.DeleteFunc(r.OwnMachines(), func(m world.Machine) bool { return !m.EtcdMember || !m.Alive && !r.stopped[m.Name] })
	if 2*len(sound) > len(r.Record().ControlPlanes) {
		r.T.Fatalf("the first advice is a restore, although %d members of etcd run or are only stopped", len(sound))
	}
}

// refused follows the advice of a command that has failed. Unless that was to be expected, it may only ask for a further flag.
func (r *reader) refused(args []string, text string, expected bool) {
	command := "ichor " + strings.Join(args, " ")
	if !expected && !strings.Contains(text, "ichor "+args[0]+" "+args[1]+" --") || r.tried[command+text] {
		r.T.Fatalf("the advice %s is refused:\n%s", command, text)
	}
	r.tried[command+text] = true
	if !r.follow(text, text) {
		r.T.Fatalf("%s fails without advice that people can follow:\n%s", command, text)
	}
}
