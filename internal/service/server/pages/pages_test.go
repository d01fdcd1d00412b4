package pages

import (
	"flag"
	"os"
	"path/filepath"
	"reflect"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/gitops"
	"github.com/ichor-project/ichor/internal/model/health"
	"github.com/ichor-project/ichor/internal/people/audit"
	"github.com/ichor-project/ichor/internal/service/ops"
	"github.com/ichor-project/ichor/internal/service/ops/clusterview"
	"github.com/ichor-project/ichor/internal/service/ops/report"
	"github.com/ichor-project/ichor/internal/service/ops/runs"
	"github.com/ichor-project/ichor/internal/service/ops/sourceview"
	"github.com/ichor-project/ichor/workflows/api"
)

var folder = flag.String("examples", "", "folder that gets the HTML of the examples, for work on the style sheet")

func html(t *testing.T, p Page) string {
	t.Helper()
	body, err := Render(p)
	if err != nil {
		t.Fatalf("%T: %v", p, err)
	}
	return string(body)
}

// changed returns a copy of a page with other values.
func changed(p Page, change func(reflect.Value)) Page {
	v := reflect.New(reflect.TypeOf(p)).Elem()
	v.Set(reflect.ValueOf(p))
	change(v)
	return v.Interface().(Page)
}

func TestPagesFitTheContentPolicyAndTheScript(t *testing.T) {
	inline := regexp.MustCompile(`<style|<script>| style=| on[a-z]+=| (?:src|action)="[^/]|ZgotmplZ`)
	ids, targets := regexp.MustCompile(` id="([^"]*)"`), regexp.MustCompile(`(?:popovertarget="|aria-labelledby="|href="#)([^"]*)"`)
	for name, p := range examples() {
		if login, ok := p.(Login); ok {
			login.Path = "/terminal"
			p = login
		}
		text, seen := html(t, p), map[string]bool{}
		if found := inline.FindString(text); found != "" {
			t.Errorf("%s has %q", name, found)
		}
		for _, m := range ids.FindAllStringSubmatch(text, -1) {
			if seen[m[1]] {
				t.Errorf("%s has the id %s twice", name, m[1])
			}
			seen[m[1]] = true
		}
		for _, m := range targets.FindAllStringSubmatch(text, -1) {
			if !seen[m[1]] {
				t.Errorf("%s refers to the missing id %s", name, m[1])
			}
		}
		if *folder != "" {
			if err := os.WriteFile(filepath.Join(*folder, name+".html"), []byte(text), 0o600); err != nil {
				t.Fatal(err)
			}
		}
	}
}

const markup = `javascript:x//"'><img src=x onerror=x>`

// poison puts markup into every exported string. With keep, it leaves states and kinds alone, which choose the parts of a page.
func poison(v reflect.Value, keep bool, depth int) {
	if !v.CanSet() || depth > 12 {
		return
	}
	switch v.Kind() {
	case reflect.String:
		if !keep || v.Type() == reflect.TypeFor[string]() || strings.Contains(v.String(), " ") {
			v.SetString(markup)
		}
	case reflect.Pointer:
		if v.IsNil() {
			v.Set(reflect.New(v.Type().Elem()))
		}
		poison(v.Elem(), keep, depth+1)
	case reflect.Struct:
		for i := range v.NumField() {
			poison(v.Field(i), keep, depth+1)
		}
	case reflect.Slice:
		if v.Len() == 0 {
			v.Set(reflect.MakeSlice(v.Type(), 1, 1))
		}
		for _, item := range v.Seq2() {
			poison(item, keep, depth+1)
		}
	case reflect.Map:
		key, item := reflect.New(v.Type().Key()).Elem(), reflect.New(v.Type().Elem()).Elem()
		poison(key, false, depth+1)
		poison(item, keep, depth+1)
		v.Set(reflect.MakeMap(v.Type()))
		v.SetMapIndex(key, item)
	}
}

func TestMarkupInAnyFieldStaysText(t *testing.T) {
	shown := map[string]bool{}
	for _, keep := range []bool{false, true} {
		for name, p := range examples() {
			p = changed(p, func(v reflect.Value) {
				if poison(v, keep, 0); keep {
					v.FieldByName("Away").SetString("") // otherwise there are no forms
					for _, filter := range []string{"Name", "Selector", "Show"} {
						if f := v.FieldByName(filter); f.IsValid() {
							f.SetString("")
						}
					}
				}
			})
			text := html(t, p)
			for _, raw := range []string{"<img src=x", `x//"`, `href="javascript`, `action="javascript`} {
				if i := strings.Index(text, raw); i >= 0 {
					t.Errorf("%s has markup: %s", name, text[max(0, i-80):i+len(raw)])
				}
			}
			if strings.Contains(text, "&lt;img src=x onerror=x&gt;") {
				shown[p.view().template] = true
			}
		}
	}
	for name := range templates() {
		if !shown[name] && name != "layout" && name != "parts" {
			t.Errorf("no example shows the markup as text with the template %s", name)
		}
	}
}

var green = regexp.MustCompile(`class="(?:[^"]* )?ok(?: [^"]*)?"`)

var readyNodes = regexp.MustCompile(`\d ready`)

func TestOldDataIsNeverGreen(t *testing.T) {
	for _, name := range []string{"fleet", "cluster", "sources", "source"} {
		if !green.MatchString(html(t, examples()[name])) {
			t.Errorf("%s has nothing green while it is current", name)
		}
	}
	for why, spoil := range map[string]func(*Frame){
		"This page is not current.</strong> Its data was read": func(f *Frame) { f.Read = now.Add(-OldAfter - time.Second); f.Now = now },
		"the store is away":       func(f *Frame) { f.Unread = "the store is away" },
		"Temporal is unreachable": func(f *Frame) { f.Away = "refused" },
	} {
		for name, p := range examples() {
			text := html(t, changed(p, func(v reflect.Value) { spoil(v.FieldByName("Frame").Addr().Interface().(*Frame)) }))
			if green.MatchString(text) || readyNodes.MatchString(text) || !strings.Contains(text, why) {
				t.Errorf("%s is green, or does not say %q", name, why)
			}
		}
	}
}

func TestUnknownIsNeverGreen(t *testing.T) {
	for _, state := range []report.State{"", report.Unknown, report.Troubled, "of a later release"} {
		s := healthyStatus("shop")
		s.State, s.Owner.State = state, "of a later release"
		for i := range s.Nodes {
			s.Nodes[i].Phase = report.StateUnknown
		}
		source := followed(false)
		source.Fleet, source.View.Status = nil, gitops.SourceStatus{Commit: commit}
		source.View.Schedule.Checked = ago(60)
		source.View.Conclude(now)
		for _, p := range []Page{
			Fleet{Frame: frame(), Clusters: []clusterview.ListedCluster{row(s, "prod")}},
			Cluster{Frame: frame(), Status: s},
			Cluster{Frame: frame(), Status: s, Drift: &gitops.FollowedDrift{Read: ago(1), Unknown: []string{"nodes"}}},
			Cluster{Frame: frame(), Status: s, Drift: &gitops.FollowedDrift{Read: ago(1000)}},
			Source{frame(), source},
		} {
			if found := green.FindString(html(t, p)); found != "" {
				t.Errorf("state %q: %T has %s", state, p, found)
			}
		}
	}
}

func TestWhatPagesSayInOrder(t *testing.T) {
	all := examples()
	filtered := all["fleet-broken"].(Fleet)
	filtered.Name, filtered.Selector = " SHOP", "env=prod"
	all["filtered"] = filtered
	grows := all["cluster-viewer"].(Cluster)
	grows.Refusal = func(_ report.Action, shrinks bool) string {
		return map[bool]string{true: "Needs the role admin."}[shrinks]
	}
	all["grows"] = grows
	asks := operationsExample()
	asks.Latest = askingStatus("shop-eu").Lifecycle
	asks.Operations[1].From.Talos, asks.Operations[1].To.Talos = "v1.12.7", "v1.13.0"
	all["asks"] = asks
	for name, want := range map[string][]string{
		"fleet-broken":      {"Waiting for a person", "Review wave", "Review deletions", `popovertarget="approve-billing"`, "cluster-search", "cluster-dev"},
		"machines":          {"Pool of", ">edge<", ">lab<", "rack1-01", "rack1-02", "Other machines", "rack1-03"},
		"cluster-upgrading": {">Cancel upgrade<", "5 of 5 ready", "Cancel upgrade on shop-eu"},
		"fleet":             {"cluster-shop-stage", ">v1.13.0 to v1.13.2<", ">v1.34.3<"},
		"asks":              {">Needs approval<", commit.Subject, "Talos v1.12.7 to v1.13.0"},
		"fleet-away":        {"/ 32 were ready"},
		"filtered":          {"approve-billing", "2 of 8", "cluster-shop-eu", "cluster-shop-us"},
		"change":            {"spec.nodeGroups[batch]", "deletes 24 machines", "spec.talos.version", "9f2c41d07b3e55aa", "Type <strong>shop-us</strong>"},
		"cluster-away": {
			"not current", "disabled", "Off while Temporal is unreachable.", "The state of the nodes is unknown.", "ichor kubeconfig shop-eu",
		},
		"cluster-viewer": {"disabled", "Needs the role operator.", `<div id="dialogs">` + "\n</div>"},
		"grows":          {"Its size is 5 now. A smaller size deletes local volumes. Needs the role admin.", `name="to" min="5"`},
		"cluster-broken": {"<code>ichor resume shop-eu</code>", "%2Flifecycle/run2/history", "group-" + cluster.ControlPlaneGroup, "group-web"},
	} {
		rest := html(t, all[name])
		for _, text := range want {
			var found bool
			if _, rest, found = strings.Cut(rest, text); !found {
				t.Errorf("%s lacks %q at its place", name, text)
				break
			}
		}
	}
}

func TestPageOfANodeHasOnlyItsProblems(t *testing.T) {
	p := nodeExample()
	other := p.Node + "0"
	p.Status.Problems = []report.Problem{{Node: other, What: other + " is down"}, {Node: p.Node, What: "its drain is blocked"}}
	if text := html(t, p); strings.Contains(text, other) || !strings.Contains(text, "Its drain is blocked") {
		t.Errorf("the page of %s has the problem of %s, or lacks its own:\n%s", p.Node, other, text)
	}
}

func TestOnlyTheCancellationOfACreationWarnsOfADeletion(t *testing.T) {
	for kind, warns := range map[string]bool{api.TypeProvisionCluster: true, api.TypeApplyCluster: true, api.TypeRollingUpgrade: false} {
		s := healthyStatus("shop-eu")
		s.Lifecycle = &runs.Lifecycle{Type: kind, Running: true} // an apply without a phase may yet create
		if got := strings.Contains(html(t, clusterPage(s)), "deletes a cluster"); got != warns {
			t.Errorf("the dialog for %s warns: %t", kind, got)
		}
	}
}

func TestTimesHaveTheirZoneWithoutTheScript(t *testing.T) {
	zone, _ := now.Local().Zone()
	if text := html(t, nodeExample()); !strings.Contains(strings.ReplaceAll(text, "&#43;", "+"), `data-zone="`+zone+`">2026-12-14 10:12:00<`) {
		t.Errorf("a time lacks the zone %s:\n%s", zone, text)
	}
}

func TestWhatIsLeftHasTheDeletions(t *testing.T) {
	p := begunChange()
	p.Change.Effects, p.Change.Approved = deletion().Effects, []string{"batch", "addon/cilium"}
	_, left, _ := strings.Cut(html(t, p), `id="left"`)
	left, _, _ = strings.Cut(left, "</section>")
	for _, want := range []string{"Talos v1.13.0 to v1.13.2", "spec.nodeGroups[batch]: drains and deletes 24 machines", "Addon cilium: deletes"} {
		if !strings.Contains(left, want) {
			t.Errorf("what is left lacks %q:\n%s", want, left)
		}
	}
}

func TestProseMarksCommandsAndTimes(t *testing.T) {
	want := []fragment{
		{Text: "held until "},
		{Text: "2026-12-14 10:30 UTC", Time: at(now)},
		{Text: "; stop it: "},
		{Text: "ichor cancel a", Command: true},
		{Text: ", then "},
		{Text: "ichor list -l a=b,c=d", Command: true},
		{},
	}
	if diff := cmp.Diff(want, prose("held until 2026-12-14 10:30 UTC; stop it: ichor cancel a, then ichor list -l a=b,c=d")); diff != "" {
		t.Error(diff)
	}
}

func TestSentencesKeepNames(t *testing.T) {
	for text, want := range map[string]string{
		"plan": "Plan", "pre-flight": "Pre-flight", "pre-flight checks": "Pre-flight checks", "shop-cp-aaaaa is down": "shop-cp-aaaaa is down", "etcd": "etcd",
	} {
		if got := sentence(text); got != want {
			t.Errorf("sentence(%q) = %q, want %q", text, got, want)
		}
	}
}

func TestWhatKeepsASourceFromSyncingIsShown(t *testing.T) {
	refused := withFile(gitops.FollowApplied, "")
	refused.View.Status.Refused = "the commit is not signed"
	for cause, source := range map[string]Followed{
		"he token has expired": unreachable(), "he commit is not signed": refused, "line 7": withFile(gitops.FollowInvalid, "line 7"),
		"may not use the secret": withFile(gitops.FollowRefused, "may not use the secret"), "no capacity": withFile(gitops.FollowFailed, "no capacity"),
		"shop-eu.yaml is gone": withFile(gitops.FollowMissing, ""),
	} {
		s, v := healthyStatus("shop-eu"), source.View
		source.View.Conclude(now)
		s.Owner = sourceview.OwnerIn(gitops.Following{Source: v.Source, Status: v.Status, Cluster: v.Status.Clusters[0]}, cluster.Record{}, sourceview.Fleets{})
		s.Conclude(now)
		fleet := html(t, Fleet{Frame: frame(), Clusters: []clusterview.ListedCluster{row(s, "prod")}, Sources: []Followed{source}})
		_, listed, _ := strings.Cut(fleet, `id="failing"`)
		if listed, _, _ = strings.Cut(listed, "</section>"); !strings.Contains(listed, cause) || green.MatchString(fleet) {
			t.Errorf("the first page does not list %q, or is green:\n%s", cause, fleet)
		}
		page := clusterPage(s)
		page.Source = source
		if text := html(t, page); !strings.Contains(text, cause) || strings.Contains(text, ">Healthy<") || strings.Contains(text, ">Applied<") {
			t.Errorf("the cluster's page lacks %q, or is green:\n%s", cause, text)
		}
		change := Change{Frame: frame(), Status: s, Followed: source, Change: ops.Change{Source: "main", State: s.Owner.State}}
		for _, p := range []Page{change, Sources{frame(), []Followed{source}}} {
			if text := html(t, p); green.MatchString(text) {
				t.Errorf("%T is green although %s:\n%s", p, cause, text)
			}
		}
	}
	for _, p := range []Page{Sources{frame(), []Followed{unreachable()}}, Source{frame(), unreachable()}} {
		if text := html(t, p); green.MatchString(text) || !strings.Contains(text, "Failing since") || strings.Contains(text, "20 s ago") {
			t.Errorf("%T shows a sync:\n%s", p, text)
		}
	}
	unread := clusterPage(healthyStatus("shop-eu"))
	if unread.Source = (Followed{}); !strings.Contains(html(t, unread), ">Was applied<") {
		t.Error("a file counts as applied although its source could not be read")
	}
}

func TestStartedRunIsNotDone(t *testing.T) {
	e := audit.Entry{Action: "backup", Result: audit.Result{Outcome: audit.Done, Run: audit.Run{RunID: "1", Started: true}}}
	if _, rows, _ := strings.Cut(html(t, Trail{Frame: frame(), Page: audit.Page{Entries: []audit.Entry{e}}}), "<tbody>"); !strings.Contains(rows, ">Started<") {
		t.Errorf("the entry is shown as %s", rows)
	}
}

func TestReasonsStayAsTyped(t *testing.T) {
	var converted []string
	for _, f := range prose("paused since 2026-12-14 10:30 UTC by ada (until 2027-01-04 08:00 (or 2027-01-05 08:00)): it opens 2026-12-15 10:30:00") {
		if f.Time.ISO != "" {
			converted = append(converted, f.Text)
		}
	}
	if diff := cmp.Diff([]string{"2026-12-14 10:30 UTC", "2026-12-15 10:30:00"}, converted); diff != "" {
		t.Error(diff)
	}
}

func TestCommitURL(t *testing.T) {
	for repository, want := range map[string]string{
		"https://me:t0ken@github.com/a/b.git":   "https://github.com/a/b/commit/4be81c0",
		"git@gitlab.com:a/b/c.git":              "https://gitlab.com/a/b/c/commit/4be81c0",
		"ssh://git@git.example.com:2222/a/b/":   "https://git.example.com/a/b/commit/4be81c0",
		"https://bitbucket.org/a/b.git?token=x": "https://bitbucket.org/a/b/commits/4be81c0",
		"file:///srv/b.git":                     "",
		"javascript://x/%0aalert(1)":            "",
	} {
		if got := commitURL(repository, "4be81c0"); got != want {
			t.Errorf("%s leads to %q", repository, got)
		}
	}
}

// Pages know no type and no reason.
func TestPagesShowAnyCondition(t *testing.T) {
	s := healthyStatus("shop-eu")
	s.Conditions = health.Conditions{{Type: "FansTurn", Status: health.False, Reason: "FanStuck", Message: "its fan is stuck"}}
	s.Nodes[1].Conditions, s.Addons[0].Conditions = s.Conditions, s.Conditions
	for name, tc := range map[string]struct {
		page Page
		want string
	}{
		"first":   {Fleet{Frame: frame(), Clusters: []clusterview.ListedCluster{clusterview.ListedCluster{}.With(s)}}, `>FanStuck<`},
		"cluster": {Cluster{Frame: frame(), Status: s}, `(?s)id="node-.*>Degraded<.*Its fan is stuck.*id="addons".*Its fan is stuck.*>Degraded<`},
		"node":    {Node{Frame: frame(), Status: s, Node: s.Nodes[1].Name}, `(?s)id="health">[^\n]*>Degraded<.*FansTurn.*FanStuck: its fan is stuck`},
	} {
		if text := html(t, tc.page); !regexp.MustCompile(tc.want).MatchString(text) {
			t.Errorf("the %s page lacks %s:\n%s", name, tc.want, text)
		}
	}
}
