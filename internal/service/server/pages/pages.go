// Package pages renders the console. A page is a struct of the values that package ops returns; rendering reads nothing else, not even the
// clock. Callers pass only what the person may see.
package pages

import (
	"bytes"
	"cmp"
	"crypto/sha256"
	"embed"
	"encoding/hex"
	"html/template"
	"io/fs"
	"net/url"
	"path"
	"strings"
	"sync"
	"time"

	"github.com/ichor-project/ichor/internal/base/phrase"
	"github.com/ichor-project/ichor/internal/service/ops/report"
	"github.com/ichor-project/ichor/internal/service/ops/runs"
)

//go:embed templates static
var files embed.FS

// OldAfter is the age from which data no longer counts as current: three times the longest interval between two reads.
const OldAfter = 90 * time.Second

// Frame is what all pages have.
type Frame struct {
	// User is who has signed in; empty for nobody. Claimed is access.Person.Claimed. Local says that the server has no issuer.
	User, Claimed string
	Local         bool
	// AccessProblem says that the access file is broken.
	AccessProblem string
	// URL is the page's own path and query.
	URL string
	// Read is when the oldest data of the page was read; zero for a page without data.
	Now, Read time.Time
	// Unread is why the latest read has failed, and Away why Temporal cannot be reached.
	Unread, Away string
	// Workflows is the URL of the list of workflows in Temporal's UI; empty without a UI.
	Workflows string
	// RequestID goes into the forms. It must differ for each rendering.
	RequestID string
	// Result is that of the form which has led to the page.
	Result *Result
	// Refusal says why the person may not use a button; empty if they may. shrinks asks about a smaller size. Nil refuses nothing.
	Refusal func(a report.Action, shrinks bool) string
}

// Result is what became of a request.
type Result struct {
	Text     string
	Warnings []string
	// Failed says that it was refused or has failed, and Open that it may still be applied.
	Failed, Open bool
	// Started says that it has only begun something, which may yet fail.
	Started bool
}

// Page is one of the structs of this package that embed a Frame.
type Page interface{ view() *view }

// view is the input of the layout. Body is that of the page's own template.
type view struct {
	Frame
	template       string
	Title, Section string
	// Live says that the script refreshes the page.
	Live    bool
	Body    any
	Dialogs []dialog
	opens   map[string]bool
	// running has the operations that buttons may cancel, by cluster.
	running map[string]*runs.Lifecycle
}

// Render returns the HTML of a page.
func Render(p Page) ([]byte, error) {
	v := p.view()
	var out bytes.Buffer
	err := templates()[v.template]().ExecuteTemplate(&out, "layout.html", v)
	return out.Bytes(), err
}

// templates parses each page when it is first asked for.
var templates = sync.OnceValue(func() map[string]func() *template.Template {
	layout := template.Must(template.New("").Funcs(template.FuncMap{
		"at": at, "prose": prose, "sentence": sentence, "count": phrase.Count, "short": phrase.Short, "asset": AssetPath,
		"clusterPath": ClusterPath, "changePath": ChangePath, "sourcePath": SourcePath, "size": size, "every": every, "tokenRows": tokenRows,
		"commitURL": commitURL,
	}).ParseFS(files, "templates/layout.html", "templates/parts.html"))
	names, _ := fs.Glob(files, "templates/*.html") // the pattern is valid
	out := map[string]func() *template.Template{}
	for _, name := range names {
		out[strings.TrimSuffix(path.Base(name), ".html")] = sync.OnceValue(func() *template.Template {
			return template.Must(template.Must(layout.Clone()).ParseFS(files, name))
		})
	}
	return out
})

// Asset returns a file below /static/; nil if there is none.
func Asset(name string) []byte {
	body, _ := files.ReadFile("static/" + name) // nil says that
	return body
}

var assetVersion = sync.OnceValue(func() string {
	return digest(string(Asset("console.css")), string(Asset("console.js")), string(Asset("icon.svg")))
})

// AssetPath is where pages load a file from. It changes with the content, so that browsers may keep the file.
func AssetPath(name string) string { return "/static/" + name + "?v=" + assetVersion() }

func digest(parts ...string) string {
	sum := sha256.Sum256([]byte(strings.Join(parts, "\x00")))
	return hex.EncodeToString(sum[:8])
}

// ClusterPath is the page of a cluster.
func ClusterPath(name string) string { return "/clusters/" + url.PathEscape(name) }

// ChangePath is the page of what a source changes in a cluster.
func ChangePath(name string) string { return ClusterPath(name) + "/change" }

// SourcePath is the page of a source.
func SourcePath(name string) string { return "/sources/" + url.PathEscape(name) }

// WavePath is the page on which a wave is approved.
func WavePath(source, wave string) string {
	return SourcePath(source) + "/waves/" + url.PathEscape(wave)
}

// Old reports whether the data is from an earlier read than it should be.
func (f Frame) Old() bool { return f.Unread != "" || !f.Read.IsZero() && f.Now.Sub(f.Read) > OldAfter }

// Current reports whether the page may say that something is fine.
func (f Frame) Current() bool { return f.Away == "" && !f.Read.IsZero() && !f.Old() }

// RunURL is a run in Temporal's UI, or the latest one of a workflow; empty without a UI.
func (f Frame) RunURL(workflowID, runID string) string {
	if f.Workflows == "" || workflowID == "" {
		return ""
	}
	if runID != "" {
		runID = "/" + url.PathEscape(runID) + "/history"
	}
	return f.Workflows + "/" + url.PathEscape(workflowID) + runID
}

// tone is the colour and the icon of a state. Only toneOK is green.
type tone string

const (
	toneOK      tone = "ok"
	toneDone    tone = "done"
	toneBusy    tone = "busy"
	toneWait    tone = "wait"
	toneWarn    tone = "warn"
	toneBad     tone = "bad"
	toneIdle    tone = "idle"
	toneUnknown tone = "unknown"
)

// badge is a state in words.
type badge struct {
	Tone tone
	Text string
}

// badge returns a state as the page may show it. One without a tone is not known to this version.
func (f Frame) badge(t tone, text string) badge {
	if t == toneOK && !f.Current() {
		return badge{toneUnknown, "Was " + strings.ToLower(text)}
	}
	return badge{cmp.Or(t, toneUnknown), sentence(cmp.Or(text, "unknown"))}
}

// stateTones lacks the ways in which an operation can end without success, and the states of later releases.
var stateTones = map[report.State]tone{
	report.Healthy: toneOK, report.Syncing: toneOK, report.Completed: toneDone, report.Deleted: toneIdle, report.Unmanaged: toneIdle,
	report.Creating: toneBusy, report.Deleting: toneBusy, report.Running: toneBusy, report.RollingOut: toneBusy,
	report.Degraded: toneWarn, report.Waiting: toneWait, report.Paused: toneWait, report.NeedsApproval: toneWait, report.Blocked: toneWait,
	report.Troubled: toneBad, report.Failed: toneBad, report.Halted: toneBad, report.Unreachable: toneBad, report.Refused: toneBad,
}

// state shows what package ops has derived.
func (f Frame) state(s report.State) badge { return f.badge(stateTones[s], string(s)) }
