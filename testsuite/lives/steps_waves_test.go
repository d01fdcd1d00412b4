package lives

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/ichor-project/ichor/internal/model/gitops"
	"github.com/ichor-project/ichor/testsuite/lives/world"
)

// The waves of a random life, and the siblings of its cluster: one in each wave. Their names come after demo.
const (
	firstWave, lastWave = "test", "prod"
	early, late         = "early", "late"
	drawnSoak           = 4 * time.Minute
	// harm is in the config of a node whose base harms.
	harm = `vm.swappiness: "100"`
)

var (
	wavesClusters = []string{demo, early, late}
	drawnFile     = wavesFile(fmt.Sprintf("{name: %s, labels: {env: %[1]s}, soak: %s}", firstWave, drawnSoak),
		fmt.Sprintf("{name: %s, soak: %s, approve: true}", lastWave, drawnSoak))
)

// shared is the content of the base.
type shared struct {
	value int
	harms bool
}

func (f file) shared() shared { return shared{f.base, f.harms} }

func (s shared) setting() string {
	return fmt.Sprintf(`fs.inotify.max_user_watches: "%d"`, 100000+s.value)
}

func (s shared) patches() string {
	return fmt.Sprintf(`patches: [{inline: 'machine: {sysctls: {%s, vm.swappiness: "%d"}}'}]`, s.setting(), when(s.harms, 100))
}

// drawnWaves is the part of a random life whose source has waves. The methods that other steps call accept nil.
type drawnWaves struct {
	*life
	turns
	// own has a value in the file of each sibling, and earlier is the last harmless value of the base before the present one.
	own     map[string]int
	earlier int
	// pinned says that the file of early has the earlier value in place of the base's.
	pinned bool
	// helped is when people last looked at the waves to put things right.
	helped time.Time
}

func newDrawnWaves(l *life) *drawnWaves {
	l.world.SetPrometheus("", "", world.Samples(0))
	return &drawnWaves{life: l, turns: newTurns(), own: map[string]int{}}
}

func withWaves(weight func(*drawnWaves) int) func(*life) int {
	return func(l *life) int {
		if l.waves == nil {
			return 0
		}
		return weight(l.waves)
	}
}

func (w *drawnWaves) waveOf(name string) string {
	return map[string]string{demo: w.file.wave, early: firstWave, late: lastWave}[name]
}

// commit pushes the files of a life with those of the fleet, in which demo has its shared patch from the base.
func (w *drawnWaves) commit(push func(map[string]string) string, files map[string]string) string {
	if w == nil {
		return push(files)
	}
	base, bases := w.file.shared(), "bases: ["+sharedBase+"]\n"
	files["waves.yaml"], files[sharedBase] = drawnFile, baseHead+"spec: {talos: {"+base.patches()+"}}\n"
	files["demo.yaml"] = strings.Replace(files["demo.yaml"], ", "+base.patches(), "", 1) + bases
	specs := map[string]wanted{}
	for _, name := range wavesClusters {
		if name != demo {
			files[name+".yaml"] = member{env: w.waveOf(name), sysctl: w.own[name]}.text(name) + bases
		}
		specs[name] = wanted{base, files[name+".yaml"]}
	}
	if w.pinned = w.pinned && w.specs[w.head][demo].base == base; w.pinned {
		pin := shared{value: w.earlier}
		specs[early] = wanted{pin, files[early+".yaml"]}
		files[early+".yaml"] = strings.Replace(files[early+".yaml"], "talos: {", "talos: {"+pin.patches()+", ", 1) + "without: [spec.talos.patches]\n"
	}
	for i := range w.halts {
		w.halts[i].takenBack = w.halts[i].takenBack || base != w.halts[i].base
	}
	read := w.status().Commit.ID == w.head
	if !read || w.specs[w.head][demo].base != base {
		w.merged = !read
	}
	id := push(files)
	w.specs[id] = specs
	return id
}

func (w *drawnWaves) status() gitops.SourceStatus {
	status, _ := w.source()
	return status
}

func (w *drawnWaves) halt() gitops.Halt { return w.status().Fleet.Halt }

func (w *drawnWaves) underway() bool { return !w.status().Fleet.Since.IsZero() }

// held returns the clusters that are held, for one of some reasons or for any.
func (w *drawnWaves) held(reasons ...gitops.HoldReason) (names []string) {
	for _, c := range w.status().Clusters {
		if c.State == gitops.FollowHeld && (len(reasons) == 0 || slices.Contains(reasons, c.Turn.Reason)) {
			names = append(names, c.Name)
		}
	}
	return names
}

func (w *drawnWaves) lacksApproval() bool {
	return slices.ContainsFunc(w.status().Clusters, func(c gitops.FollowedCluster) bool {
		return c.State == gitops.FollowHeld && c.Wave == lastWave && c.Turn.Approved == ""
	})
}

func (l *life) deliverBase(value int, harms bool) {
	f := l.file
	if !f.harms {
		l.waves.earlier = f.base
	}
	f.base, f.harms = value, harms
	l.deliver(f)
}

func (l *life) editBase() {
	l.say("The base is edited.")
	l.deliverBase(l.taken, false)
}

func (l *life) revertBase() {
	l.say("The base is reverted.")
	l.deliverBase(l.waves.earlier, false)
}

// harmBase lets a gate fail for longer than a halt takes, if a cluster gets the change. People may then edit a cluster that is not harmed.
func (l *life) harmBase() {
	l.say("The base gets a harmful change.")
	w := l.waves
	l.deliverBase(l.taken, true)
	if !l.within(2*time.Minute, func() bool { return w.harmed() != "" }) {
		return
	}
	name := w.harmed()
	if l.pass(9 * time.Minute); w.harmed() != name {
		return
	}
	w.haltBy(name)
	if !w.halt().Active() {
		l.t.Fatalf("the gate of %s has failed for nine minutes, and the source is not halted", name)
	}
}

func (l *life) editSibling() {
	l.waves.edit(oneOf(l, early, late))
	l.pass(2 * time.Minute)
}

func (w *drawnWaves) edit(sibling string) {
	w.say("The file of %s is edited.", sibling)
	w.own[sibling]++
	w.life.commit(w.world.Repository(fleet).Commit)
}

func (l *life) pauseFleet() {
	l.say("The fleet is paused.")
	if l.try("fleet", "pause", fleet) {
		l.waves.haltBy("")
	}
}

func (l *life) resumeFleet() {
	l.say("The fleet is resumed.")
	l.waves.endHalts()
	l.try("fleet", "resume", fleet)
}

// request types a command for the specs that the source has read. One that is not refused counts, also if its answer is late.
func (w *drawnWaves) request(note func(specs map[string]wanted), args ...string) {
	w.check()
	before := w.status().Commit.ID
	if a := w.tell(append([]string{"fleet", args[0], fleet}, args[1:]...)...); a.code != exitConflict || w.status().Commit.ID != before {
		note(w.specs[before])
	}
}

func (l *life) approveWave() {
	l.say("The last wave is approved.")
	l.waves.request(func(specs map[string]wanted) { l.waves.approvedBases[specs[late].base] = true }, "approve", lastWave, "--yes")
}

func (l *life) skipCluster() {
	name := oneOf(l, wavesClusters...)
	l.say("The cluster %s is skipped.", name)
	l.waves.request(func(map[string]wanted) { l.waves.excuse(name) }, "skip", name)
}

func (l *life) releaseCluster() {
	if held := l.waves.held(); len(held) > 0 {
		l.waves.release(oneOf(l, held...))
	}
}

func (w *drawnWaves) release(name string) {
	w.say("The cluster %s is released.", name)
	w.request(func(specs map[string]wanted) { w.released[name] = specs[name] }, "expedite", name, "--yes")
}

func (l *life) loseResults() {
	l.say("For some minutes, the first result of each activity is lost.")
	end := l.temporal.LoseResults()
	l.without(4 * time.Minute)
	end()
	l.without(retried)
}

// help does what the manual says about a halt and about held clusters. A halt that a commit mends is left to that.
func (w *drawnWaves) help() {
	if w == nil || time.Since(w.helped) < 2*time.Minute || w.status().Commit.ID != w.head {
		return
	}
	w.helped = time.Now()
	if h := w.halt(); h.Active() && !h.Mending {
		w.resumeFleet()
	}
	if len(w.held(gitops.HoldApproval)) > 0 {
		w.approveWave()
	}
	for _, c := range w.status().Clusters {
		if c.Turn.Reason == gitops.HoldGates || c.Turn.Skipped && (c.State == gitops.FollowHeld || c.State == gitops.FollowApplying) {
			w.release(c.Name)
		}
	}
	if slices.Contains(w.held(gitops.HoldBusy), demo) && w.idle() && w.record().Pause.Active() {
		w.ichor("resume", demo)
	}
}

// finish helps until the fleet rollout has ended, and wants that the siblings have their files.
func (w *drawnWaves) finish() {
	if w == nil {
		return
	}
	w.await("the fleet rollout ends", func() bool {
		w.help()
		s := w.status()
		return s.Commit.ID == w.head && s.Fleet.Since.IsZero() && !s.Fleet.Halt.Active() &&
			!slices.ContainsFunc(s.Clusters, func(c gitops.FollowedCluster) bool { return c.State != gitops.FollowApplied })
	})
	for _, m := range w.world.Machines() {
		own := m.Cluster.Name == demo || strings.Contains(m.Config, fmt.Sprint(262144+w.own[m.Cluster.Name]))
		if m.Ready && !m.Cordoned && (!own || !strings.Contains(m.Config, w.specs[w.head][m.Cluster.Name].base.setting())) {
			w.t.Fatalf("the fleet rollout has ended, and %s lacks its file:\n%s", m.Name, m.Config)
		}
	}
	w.rest()
}
