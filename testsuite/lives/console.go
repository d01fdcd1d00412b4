package lives

import (
	"encoding/json"
	"html"
	"maps"
	"net/http"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/ichor-project/ichor/internal/service/ops/clusterview"
	"github.com/ichor-project/ichor/internal/service/ops/sourceview"
	"github.com/ichor-project/ichor/testsuite/people"
)

var notALetter = regexp.MustCompile(`[^a-z]+`)

// letters is a text without what a page changes, and without the numbers of its durations.
func letters(text string) string { return notALetter.ReplaceAllString(strings.ToLower(text), "") }

// failures is what the commands report.
type failures struct {
	// problems are those that ichor status, source show and fleet show print. Those of the cluster are true.
	problems map[string]bool
	// run is the id of the last run, if that has failed.
	run string
}

func (l *Life) reported() failures {
	all := failures{problems: map[string]bool{}}
	read := func(into any, args ...string) {
		_ = json.Unmarshal([]byte(l.RunWith("", append(args, "-o", "json")...).Out), into) // a command that fails reports nothing
	}
	var status clusterview.ClusterStatus
	read(&status, "status", Demo)
	for _, p := range status.Problems {
		all.problems[p.What] = true
	}
	if run := status.Lifecycle; run != nil && run.Failed() {
		all.run = run.RunID
	}
	if !l.Followed {
		return all
	}
	var source sourceview.SourceView
	var waves sourceview.FleetView
	if read(&source, "source", "show", Fleet); source.Trouble() != "" {
		all.problems[source.Trouble()] = false
	}
	if l.waves != nil {
		read(&waves, "fleet", "show", Fleet)
	}
	for _, p := range slices.Concat(waves.Problems, source.FileProblems()) {
		if _, has := all.problems[p.What]; !has {
			all.problems[p.What] = false
		}
	}
	return all
}

// between returns the part of a page from one text up to the next other one; empty if it lacks the first.
func between(page, from, to string) string {
	_, part, _ := strings.Cut(page, from)
	part, _, _ = strings.Cut(part, to)
	return part
}

// loaded asks again for a page that is still being read, as its script does. The queries to a worker that has just died take their time.
func loaded(get func(path string) people.Answer, path string) people.Answer {
	for end := time.Now().Add(time.Minute); ; time.Sleep(2 * time.Second) {
		if page := get(path); !strings.Contains(page.Body, "<h1>Reading…</h1>") || time.Now().After(end) {
			return page
		}
	}
}

// checkPages takes what the commands report both before and after the pages are read. The console's first page must have each problem. No
// page may call a cluster with a problem healthy, or a failed run completed. Each check has a new server, which has no earlier read.
func (l *Life) checkPages() {
	before := l.reported()
	if len(before.problems) == 0 {
		return
	}
	if l.console == nil {
		l.console = l.Serve("{groups: [platform], role: admin}")
	} else {
		l.console.Restart()
	}
	root := l.console.SignIn("root", "platform")
	first, own, past := loaded(root.Get, "/"), loaded(root.Get, "/clusters/"+Demo).Body, loaded(root.Get, "/clusters/"+Demo+"/operations").Body
	l.console.stop()
	after, stays := l.reported(), map[string]bool{}
	for what := range after.problems {
		stays[letters(what)] = true
	}
	health := between(first.Body, `<tr id="cluster-`+Demo+`"`, "</tr>") + between(own, `id="health"`, "</div>")
	shown := letters(html.UnescapeString(AnyTag.ReplaceAllString(first.Body, "")))
	for _, what := range slices.Sorted(maps.Keys(before.problems)) {
		switch ofCluster := before.problems[what]; {
		case !stays[letters(what)]:
		case first.Status != http.StatusOK || !strings.Contains(shown, letters(what)):
			l.T.Fatalf("the first page lacks a problem: %s\n%s", what, between(first.Body, "<main", "</main>"))
		case ofCluster && strings.Contains(health, ">Healthy<"):
			l.T.Fatalf("a page calls the cluster healthy, although %s\n%s", what, health)
		default:
			l.onFirstPage++
		}
	}
	if before.run != "" && before.run == after.run {
		state := between(own, `id="operation"`, "</header>") + between(past, `<section id="run-`, "</header>")
		if !strings.Contains(state, `class="badge bad"`) || strings.Contains(state, ">Completed<") {
			l.T.Fatalf("the pages do not say that run %s has failed:\n%s", before.run, state)
		}
	}
}
