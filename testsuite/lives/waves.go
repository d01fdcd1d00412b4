package lives

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/ichor-project/ichor/internal/model/gitops"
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
	wavesClusters = []string{Demo, early, late}
	drawnFile     = WavesFile(fmt.Sprintf("{name: %s, labels: {env: %[1]s}, soak: %s}", firstWave, drawnSoak),
		fmt.Sprintf("{name: %s, soak: %s, approve: true}", lastWave, drawnSoak))
)

// shared is the content of the base.
type shared struct {
	value int
	harms bool
}

func (f File) shared() shared { return shared{f.base, f.harms} }

func (s shared) setting() string {
	return fmt.Sprintf(`fs.inotify.max_user_watches: "%d"`, 100000+s.value)
}

func (s shared) patches() string {
	return fmt.Sprintf(`patches: [{inline: 'machine: {sysctls: {%s, vm.swappiness: "%d"}}'}]`, s.setting(), When(s.harms, 100))
}

// drawnWaves is the part of a random life whose source has waves. The methods that other steps call accept nil.
type drawnWaves struct {
	*Life
	turns
	// own has a value in the file of each sibling, and earlier is the last harmless value of the base before the present one.
	own     map[string]int
	earlier int
	// pinned says that the file of early has the earlier value in place of the base's.
	pinned bool
	// helped is when people last looked at the waves to put things right.
	helped time.Time
}

func (w *drawnWaves) waveOf(name string) string {
	return map[string]string{Demo: w.File.wave, early: firstWave, late: lastWave}[name]
}

// commit pushes the files of a life with those of the fleet, in which demo has its shared patch from the base.
func (w *drawnWaves) commit(push func(map[string]string) string, files map[string]string) string {
	if w == nil {
		return push(files)
	}
	base, bases := w.File.shared(), "bases: ["+SharedBase+"]\n"
	files["waves.yaml"], files[SharedBase] = drawnFile, BaseHead+"spec: {talos: {"+base.patches()+"}}\n"
	files["demo.yaml"] = strings.Replace(files["demo.yaml"], ", "+base.patches(), "", 1) + bases
	specs := map[string]wanted{}
	for _, name := range wavesClusters {
		if name != Demo {
			files[name+".yaml"] = Member{Env: w.waveOf(name), Sysctl: w.own[name]}.Text(name) + bases
		}
		specs[name] = wanted{base, files[name+".yaml"]}
	}
	if w.pinned = w.pinned && w.specs[w.Head][Demo].base == base; w.pinned {
		pin := shared{value: w.earlier}
		specs[early] = wanted{pin, files[early+".yaml"]}
		files[early+".yaml"] = strings.Replace(files[early+".yaml"], "talos: {", "talos: {"+pin.patches()+", ", 1) + "without: [spec.talos.patches]\n"
	}
	for i := range w.halts {
		w.halts[i].takenBack = w.halts[i].takenBack || base != w.halts[i].base
	}
	read := w.status().Commit.ID == w.Head
	if !read || w.specs[w.Head][Demo].base != base {
		w.merged = !read
	}
	id := push(files)
	w.specs[id] = specs
	return id
}

func (w *drawnWaves) status() gitops.SourceStatus {
	status, _ := w.Source()
	return status
}

func (w *drawnWaves) halt() gitops.Halt { return w.status().Fleet.Halt }

// held returns the clusters that are held, for one of some reasons or for any.
func (w *drawnWaves) held(reasons ...gitops.HoldReason) (names []string) {
	for _, c := range w.status().Clusters {
		if c.State == gitops.FollowHeld && (len(reasons) == 0 || slices.Contains(reasons, c.Rollout.Reason)) {
			names = append(names, c.Name)
		}
	}
	return names
}

func (l *Life) resumeFleet() {
	l.Say("The fleet is resumed.")
	l.waves.endHalts()
	l.Try("fleet", "resume", Fleet)
}

// request types a command for the specs that the source has read. One that is not refused counts, also if its answer is late.
func (w *drawnWaves) request(note func(specs map[string]wanted), args ...string) {
	w.check()
	before := w.status().Commit.ID
	if a := w.Tell(append([]string{"fleet", args[0], Fleet}, args[1:]...)...); a.Code != ExitConflict || w.status().Commit.ID != before {
		note(w.specs[before])
	}
}

func (l *Life) approveWave() {
	l.Say("The last wave is approved.")
	l.waves.request(func(specs map[string]wanted) { l.waves.approvedBases[specs[late].base] = true }, "approve", lastWave, "--yes")
}

func (w *drawnWaves) release(name string) {
	w.Say("The cluster %s is released.", name)
	w.request(func(specs map[string]wanted) { w.released[name] = specs[name] }, "expedite", name, "--yes")
}

// help does what the manual says about a halt and about held clusters. A halt that a commit mends is left to that.
func (w *drawnWaves) help() {
	if w == nil || time.Since(w.helped) < 2*time.Minute || w.status().Commit.ID != w.Head {
		return
	}
	w.helped = time.Now()
	if h := w.halt(); h.Active() && !h.TryingFix {
		w.resumeFleet()
	}
	if len(w.held(gitops.HoldApproval)) > 0 {
		w.approveWave()
	}
	for _, c := range w.status().Clusters {
		if c.Rollout.Reason == gitops.HoldGates || c.Rollout.Skipped && (c.State == gitops.FollowHeld || c.State == gitops.FollowApplying) {
			w.release(c.Name)
		}
	}
	if slices.Contains(w.held(gitops.HoldBusy), Demo) && w.Idle() && w.Record().Pause.Active() {
		w.Ichor("resume", Demo)
	}
}

// finish helps until the fleet rollout has ended, and wants that the siblings have their files.
func (w *drawnWaves) finish() {
	if w == nil {
		return
	}
	w.Await("the fleet rollout ends", func() bool {
		w.help()
		s := w.status()
		return s.Commit.ID == w.Head && s.Fleet.Since.IsZero() && !s.Fleet.Halt.Active() &&
			!slices.ContainsFunc(s.Clusters, func(c gitops.FollowedCluster) bool { return c.State != gitops.FollowApplied })
	})
	for _, m := range w.World.Machines() {
		own := m.Cluster.Name == Demo || strings.Contains(m.Config, fmt.Sprint(262144+w.own[m.Cluster.Name]))
		if m.Ready && !m.Cordoned && (!own || !strings.Contains(m.Config, w.specs[w.Head][m.Cluster.Name].base.setting())) {
			w.T.Fatalf("the fleet rollout has ended, and %s lacks its file:\n%s", m.Name, m.Config)
		}
	}
	w.rest()
}
