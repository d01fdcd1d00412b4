package lives

import (
	"encoding/json"
	"fmt"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/ichor-project/ichor/internal/model/gitops"
	"github.com/ichor-project/ichor/testsuite/charts"
	"github.com/ichor-project/ichor/workflows/api"
)

// limits are the settings of spec.updates that keep disruptions back.
type limits struct {
	approve string
	Window  Window
	// keepsEmptyDirs is deleteEmptyDir: false for the worker nodes.
	keepsEmptyDirs bool
}

func (m limits) waits() bool { return m.approve != "" || m.Window.Length > 0 }

func (m limits) String() (out string) {
	if m.approve != "" {
		out += "\n    approve: " + m.approve
	}
	if w := m.Window; w.Length > 0 {
		out += fmt.Sprintf("\n    windows: [{days: [%s], start: %q, length: %s", strings.ToLower(w.Opens.Format("Mon")), w.Opens.Format("15:04"), w.Length)
		if w.Zone != nil {
			out += ", timeZone: " + w.Zone.String()
		}
		out += "}]"
	}
	if m.keepsEmptyDirs {
		out += "\n    groups: [{group: worker, deleteEmptyDir: false}]"
	}
	return out
}

const week = 7 * 24 * time.Hour

// Window opens every week. One without a length is always open.
type Window struct {
	Opens  time.Time
	Length time.Duration
	// zone, unless nil, has the clocks that show the day and the time of opens.
	Zone *time.Location
}

// next returns the first moment from t on at which it is open.
func (w Window) next(t time.Time) time.Time {
	if w.Length == 0 {
		return t
	}
	if w.Zone != nil {
		for onClock := (Window{Opens: w.Opens, Length: w.Length}); ; t = t.Truncate(time.Minute).Add(time.Minute) {
			_, offset := t.In(w.Zone).Zone()
			if shown := t.Add(time.Duration(offset) * time.Second); onClock.next(shown).Equal(shown) {
				return t
			}
		}
	}
	if since := (t.Sub(w.Opens)%week + week) % week; since >= w.Length {
		return t.Add(week - since)
	}
	return t
}

// disrupt delivers a file, and agrees to its deletions.
func (l *Life) disrupt(f File) {
	if l.Deliver(f); l.State() == gitops.FollowApproval {
		l.approveDeletions()
	}
}

// partial is a strategy with some fields, and what these do to the limits of the spec.
type partial struct {
	json   string
	change func(*limits)
}

// applyThroughTemporal publishes the newest file, and starts its run.
func (l *Life) applyThroughTemporal() {
	l.seen.applying = time.Time{}
	a := l.Tell("spec", "publish", "-f", "-")
	if a.Code != 0 {
		return
	}
	var in map[string]any
	l.Must(json.Unmarshal([]byte(a.Out), &in))
	in["shrink"], in["prune"] = true, true
	in["removeGroups"] = slices.DeleteFunc([]string{Batch, jobs}, func(g string) bool { return l.File.most(g) > 0 })
	l.startWith(api.TypeApplyCluster, in, *l.strategy)
	l.seen.applying = l.Latest().Started
}

func (l *Life) startWith(kind string, in map[string]any, strategy partial) {
	in["strategy"] = json.RawMessage(strategy.json)
	text, err := json.Marshal(in)
	l.Must(err)
	l.Say("The strategy is %s.", strategy.json)
	l.StartByHand(kind, string(text))
	f := l.File
	strategy.change(&f.Limits)
	l.ledger.files[l.Latest().RunID] = f
}

// ChartFile is beside the spec, and has chart.
const ChartFile = "shop.tgz"

var chart = string(charts.New("shop", "1.0.0", map[string]string{
	"templates/settings.yaml": "{apiVersion: v1, kind: ConfigMap, metadata: {name: shop}, data: {edition: '{{ .Values.edition }}'}}",
}).Archive)

// ProvideChart puts it where commands look for it.
func (l *Life) ProvideChart() {
	l.T.Chdir(l.T.TempDir())
	l.Must(os.WriteFile(ChartFile, []byte(chart), 0o600))
}
