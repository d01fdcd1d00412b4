//go:build systems

package buttons

import (
	"errors"
	"fmt"
	"path"
	"regexp"
	"slices"
	"strings"

	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/testsuite/e2e"
)

// The functions of this file do what an operator does: they read ichor status, and type what it advises.

// trouble is a problem that ichor status shows.
type trouble struct{ What, Do string }

// report is what ichor status and ichor list show.
type report struct {
	troubles []trouble
	listed   string
}

// names returns an error unless both commands show a problem, and ichor status each of the texts.
func (r report) names(why string, texts ...string) error {
	if len(r.troubles) == 0 || r.listed == "" || slices.ContainsFunc(texts, func(t string) bool { return !strings.Contains(fmt.Sprint(r.troubles), t) }) {
		return fmt.Errorf("%s, but ichor status shows %v, and ichor list %q", why, r.troubles, r.listed)
	}
	return nil
}

// read runs ichor status and ichor list until they show the recorded phase and pass a check: groups look at their nodes every few
// seconds, and Temporal lists a run after a moment. It returns the problems.
func (w *world) read(check func(report) error) []trouble {
	w.T.Helper()
	var r report
	w.slowly("ichor status is true", func() error {
		var status struct {
			Phase    cluster.Phase
			Troubles []trouble
		}
		var list []struct{ Problem string }
		listed := w.Background("list", "--all", "-o", "json")
		w.decode(w.Ichor(e2e.OK, nil, "status", name, "-o", "json"), &status)
		w.decode(<-listed, &list)
		if phase := w.record().Phase; status.Phase != phase || len(list) != 1 || list[0].Problem != "" && len(status.Troubles) == 0 {
			return fmt.Errorf("the cluster is %s; ichor status shows %v, and ichor list %v", phase, status, list)
		}
		r = report{status.Troubles, list[0].Problem}
		return check(r)
	})
	for _, t := range r.troubles {
		w.T.Logf("✘ %s\n→ %s", t.What, t.Do)
	}
	return r.troubles
}

// wantNamed requires that ichor status and ichor list show a problem with a text.
func (w *world) wantNamed(why, text string) []trouble {
	w.T.Helper()
	return w.read(func(r report) error { return r.names(why, text) })
}

// wantTrue requires that they name all nodes that are held, groups that do not run, and an operation that is not finished.
func (w *world) wantTrue(finished, apiDown bool) []trouble {
	w.T.Helper()
	return w.read(func(r report) (err error) {
		phase := w.record().Phase
		if !finished && phase != cluster.PhaseDeleted {
			err = r.names("the operation is not finished")
		}
		if phase != cluster.PhaseReady {
			return err
		}
		if _, silent := w.groups(); len(silent) > 0 {
			err = errors.Join(err, r.names(fmt.Sprintf("%v do not run", silent), path.Base(silent[0])))
		}
		if finished || !apiDown {
			for node, how := range w.held() {
				err = errors.Join(err, r.names(node+" is"+how, node))
			}
		}
		return err
	})
}

var advised = regexp.MustCompile(`\b(?:ichor|temporal) [^;,(]+|the same command`)

// advice is the first command among the remedies; nil if they have none. same is the command that was interrupted.
func (w *world) advice(all []trouble, same []string) []string {
	for _, t := range all {
		switch text := advised.FindString(t.Do); text {
		case "":
		case "the same command":
			return same
		default:
			return strings.Fields(strings.NewReplacer("FILE", w.Path, "'", "").Replace(text))
		}
	}
	return nil
}

// maxRemedies is how many commands an operator may have to type, one after the other.
const maxRemedies = 3

// correct types what ichor status advises, which must succeed, until it advises nothing more.
func (w *world) correct(all []trouble, same []string) {
	w.T.Helper()
	for range maxRemedies {
		args := w.advice(all, same)
		if args == nil {
			break
		}
		w.wantSuccess(w.begin(args...))
		w.settle()
		w.eventually("the groups are steady", w.steady)
		all = w.wantTrue(true, false)
	}
	if len(all) > 0 {
		w.T.Errorf("ichor status still shows %v", all)
	}
}
