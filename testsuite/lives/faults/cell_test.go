package faults

import (
	"cmp"
	"encoding/json"
	"fmt"
	"html"
	"slices"
	"strings"
	"testing"
	"time"

	enumspb "go.temporal.io/api/enums/v1"

	"github.com/ichor-project/ichor/internal/model/cluster/live"
	"github.com/ichor-project/ichor/internal/model/health"
	"github.com/ichor-project/ichor/testsuite/lives"
	"github.com/ichor-project/ichor/testsuite/lives/world"
	"github.com/ichor-project/ichor/testsuite/people"
	"github.com/ichor-project/ichor/workflows/api"
)

// row says what a fault has to lead to.
type row struct {
	name string
	// on are the providers that can have it; nil for all.
	on []provider
	needs
	// plane says that it strikes a control plane, or in the turn of one. Otherwise it is a worker node.
	plane  bool
	strike func(*cell)
	// shows is the reason of its condition, which has the type of unless that is empty. named says that the condition names the victim.
	shows health.Reason
	of    health.Type
	named bool
	// cured are the occasions whose operation ends a part of the fault, after which it shows left.
	cured when
	left  health.Reason
	// mild says that the first page may call the cluster healthy beside it.
	mild bool
	// unreadable says that commands and the console cannot read the cluster, which they must not call healthy.
	unreadable bool

	// Where it stops an operation, no other node has a turn and there is no success. Where it fails one, there is no success, but turns that it
	// does not concern may follow. Where either is right, the first page has to show that there is none. All other operations go on to their success.
	stops, fails, either when
	// quiet are the occasions on which nothing brings it to light, and never those on which it cannot strike.
	quiet, never when
	// why is the reason for a row without a condition, and for either, quiet and never.
	why string
}

func (r row) providers() []provider {
	if r.on != nil {
		return r.on
	}
	return slices.Concat(clouds, pools)
}

// workerFlags shorten the waits of the worker, so that a cell has seen all deadlines pass after watchTime.
const workerFlags = "--poll 15s --joined-deadline 5m --provision-deadline 8m --boot-deadline 2m --drain-deadline 3m --reconcile-interval 5m --sweep report "

const watchTime = 20 * time.Minute

// cell is one fault on one occasion and one provider.
type cell struct {
	*lives.Life
	Database *world.Database
	row      row
	at       occasion
	spec     spec
	// before are the machines from before the operation, and begun the number of events by then.
	before map[string]world.Machine
	begun  int
	// victim is the machine that the fault strikes, and inTurn the node that the operation is at.
	victim world.Machine
	inTurn string
	admin  *people.Person
}

func newCell(t *testing.T, r row, o occasion, p provider) *cell {
	c := &cell{Life: lives.NewLife(t, nil), row: r, at: o, before: map[string]world.Machine{}}
	c.spec = spec{needs: r.needs, on: p, flavor: map[string]int{}, patch: map[string]string{}}
	c.Worker.Kill()
	c.WorkerFlags = strings.Fields(workerFlags + r.flags)
	c.StartWorker()
	return c
}

func (c *cell) group() string {
	if c.row.plane {
		return lives.Planes
	}
	return lives.Workers
}

func (c *cell) run() {
	defer c.LogStory()
	c.create()
	for _, m := range c.World.Machines() {
		if c.spec.link {
			c.World.SetLinks(m.Name, live.Link{Name: secondLink})
		}
	}
	if c.row.unreadable {
		c.signIn()
	}
	time.Sleep(6 * time.Minute) // until each node has been read
	for _, m := range c.World.Machines() {
		if c.before[m.Name] = m; c.victim.Name == "" && m.Cluster.Name == lives.Demo && m.Group == c.group() {
			c.victim = m
		}
	}
	c.begun = len(c.World.Events())
	c.at.reach(c)
	c.Say("The fault strikes %s. The node in its turn is %q.", c.victim.Name, c.inTurn)
	struck := len(c.World.Events())
	c.row.strike(c)

	switch is, r := c.at.is, c.row; {
	case is&(r.stops|r.fails|r.either|rest) == 0:
		c.wantSuccess()
	case is == wave:
		time.Sleep(soakTime + 5*time.Minute)
	default:
		time.Sleep(watchTime)
		if is&r.either != 0 && c.Busy() && c.Progress().Blocked == "" {
			time.Sleep(watchTime) // no flag shortens the deadline of an installation
		}
	}
	c.wantShown()
	if c.at.is&(c.row.stops|rest) != 0 {
		c.wantNoTurn(struck)
	}
	if c.at.is&(c.row.stops|c.row.fails) != 0 && c.succeeded() {
		c.T.Error("the operation reports a success")
	}
	for _, broken := range c.World.Violations() {
		c.T.Error(broken)
	}
}

// succeeded reports whether the operation has, or whether the next wave has begun.
func (c *cell) succeeded() bool {
	if c.at.is == wave {
		return slices.ContainsFunc(c.turnsSince(c.begun), func(e world.Event) bool { return e.Cluster.Name == follower })
	}
	run := c.Latest()
	if !c.IsMet(run) {
		return c.at.is == rotation && run.Status == enumspb.WORKFLOW_EXECUTION_STATUS_COMPLETED
	}
	var result api.ApplyResult
	c.Must(c.Options.DataConverter.FromPayloads(c.LastEvent(run).GetWorkflowExecutionCompletedEventAttributes().GetResult(), &result))
	return len(result.FailedAddons) == 0
}

func (c *cell) wantNoTurn(struck int) {
	for _, e := range c.turnsSince(struck) {
		if e.Machine != c.inTurn && e.Machine != c.victim.Name {
			c.T.Errorf("another node is disturbed: %s", e)
			return
		}
	}
}

// wantSuccess wants that the operation ends well, and has passed over no node that is left of its group.
func (c *cell) wantSuccess() {
	for end := time.Now().Add(2 * watchTime); !c.succeeded(); time.Sleep(30 * time.Second) {
		if time.Now().After(end) || c.at.is != wave && c.Idle() {
			c.T.Errorf("the operation does not go on: %s%s", c.Failure(c.Latest()), c.Progress().Blocked)
			return
		}
	}
	group, turns := c.group(), c.turnsSince(c.begun)
	if c.at.is == removal {
		group = lives.Batch
	}
	for _, m := range c.Machines(group) {
		had := slices.ContainsFunc(turns, func(e world.Event) bool { return e.Machine == m.Name })
		if c.before[m.Name].ID == m.ID && (!had || c.at.is&(replacement|removal) != 0 || m.Cordoned && c.at.is != wave) {
			c.T.Errorf("the operation has succeeded without %s, or has left it cordoned", m.Name)
		}
	}
}

// wantShown wants the condition of the row, also on the first page. A fault without one raises no alarm, unless it holds up the operation.
func (c *cell) wantShown() {
	r, holds := c.row, c.at.is&(c.row.stops|c.row.fails) != 0
	switch {
	case r.unreadable:
		if page := c.firstPage(); strings.Contains(rowOf(page), ">Healthy<") {
			c.T.Errorf("the first page calls the cluster healthy: %s", words(page))
		}
	case r.shows != "" && c.at.is&r.quiet == 0:
		c.wantCondition()
	case holds, c.at.is&r.either != 0 && !c.succeeded():
		if page := c.firstPage(); strings.Contains(rowOf(page), ">Healthy<") && !strings.Contains(page, `class="card attention"`) {
			c.T.Errorf("the first page asks for no attention: %s", words(page))
		}
	case c.at.is&r.either == 0:
		if all, ok := c.awaitConditions(health.Conditions.AllTrue); !ok {
			c.T.Errorf("a false alarm: %s", describe(all))
		}
	}
}

func (c *cell) wantCondition() {
	r := c.row
	if c.at.is&r.cured != 0 {
		r.shows = r.left
	}
	is := func(k health.Condition) bool {
		return k.Reason == r.shows && cmp.Or(r.of, k.Type) == k.Type && (!r.named || k.Node == c.victim.Name)
	}
	all, ok := c.awaitConditions(func(all health.Conditions) bool { return slices.ContainsFunc(all, is) })
	if !ok {
		c.T.Errorf("no condition has the reason %s: %s", r.shows, describe(all))
		return
	}
	found, page := all[slices.IndexFunc(all, is)], c.firstPage()
	shown := rowOf(page)
	if r.source {
		shown, _, _ = strings.Cut(page, `id="counts"`)
	}
	message, _, _ := strings.Cut(found.Message, ", and ") // it may count others
	text := letters(words(shown))
	says := strings.Contains(text, letters(message)) || strings.Contains(text, letters(string(found.Reason))) || found.Status == health.Unknown
	names := !r.named || found.Status == health.Unknown || strings.Contains(shown, c.victim.Name)
	if !says || !names || shown == "" || !r.mild && strings.Contains(shown, ">Healthy<") {
		c.T.Errorf("the first page does not show %s: %s", describe(health.Conditions{found}), words(cmp.Or(shown, page)))
	}
}

// awaitConditions reads those of the cluster and of its source until they are as wanted, for at most watchTime.
func (c *cell) awaitConditions(wanted func(health.Conditions) bool) (all health.Conditions, ok bool) {
	commands := [][]string{{"status", lives.Demo}}
	if c.row.source {
		commands = append(commands, []string{"source", "show", lives.Fleet})
	}
	for end := time.Now().Add(watchTime); ; time.Sleep(watchTime / 4) {
		all = nil
		for _, command := range commands {
			var answer struct{ Conditions health.Conditions }
			if a := c.RunWith("", append(command, "-o", "json")...); json.Unmarshal([]byte(a.Out), &answer) != nil {
				c.T.Fatalf("ichor %s exits with %d: %s", command[0], a.Code, a.ErrOut)
			}
			all = append(all, answer.Conditions...)
		}
		if ok = len(all) > 0 && wanted(all); ok || !time.Now().Before(end) {
			return all, ok
		}
	}
}

func (c *cell) signIn() {
	if c.admin == nil {
		c.admin = c.Serve("{groups: [platform], role: admin}").SignIn("root", "platform")
	}
}

func (c *cell) firstPage() string {
	c.signIn()
	for end := time.Now().Add(time.Minute); ; time.Sleep(2 * time.Second) {
		if page := c.admin.Get("/").Body; !strings.Contains(page, "<h1>Reading…</h1>") || time.Now().After(end) {
			_, page, _ = strings.Cut(page, "<main")
			return page
		}
	}
}

// rowOf returns that of the cluster.
func rowOf(page string) string {
	_, row, _ := strings.Cut(page, `<tr id="cluster-`+lives.Demo+`"`)
	row, _, _ = strings.Cut(row, "</tr>")
	return row
}

func words(page string) string {
	return strings.Join(strings.Fields(html.UnescapeString(lives.AnyTag.ReplaceAllString(page, " "))), " ")
}

// letters is a text without what a page changes, and without the numbers of its durations.
func letters(text string) string {
	return strings.Map(func(r rune) rune {
		if r < 'a' || r > 'z' {
			return -1
		}
		return r
	}, strings.ToLower(text))
}

// describe tells of the conditions that are not True.
func describe(all health.Conditions) string {
	var out []string
	for _, k := range all {
		if k.Status != health.True {
			out = append(out, fmt.Sprintf("%s %s (%s)", k.Type, k.Reason, k.Message))
		}
	}
	return cmp.Or(strings.Join(out, "; "), "all are True")
}
