package server

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"path"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/base/phrase"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/gitops"
	"github.com/ichor-project/ichor/internal/people/access"
	"github.com/ichor-project/ichor/internal/service/ops"
	"github.com/ichor-project/ichor/internal/service/ops/report"
	ui "github.com/ichor-project/ichor/internal/service/server/pages"
)

// answerWithin is how long a button waits for a worker. Proxies often give up after 30 seconds.
const answerWithin = 20 * time.Second

// buttonForm is the form of a button.
type buttonForm struct {
	report.Action
	request ops.Request
	typed   url.Values
	api     ops.API
}

// button is what a form does. bound reports whether it names what its page has shown, without which ops would act on what holds now.
type button struct {
	bound func(report.Seen) bool
	send  func(buttonForm, context.Context) (string, report.Warned, error)
}

var buttons = map[report.ActionKind]button{
	ui.ActionPause:                {nil, buttonForm.pause},
	report.ActionResume:           {nil, buttonForm.resume},
	report.ActionCancel:           {nil, buttonForm.cancel},
	report.ActionApprove:          {func(s report.Seen) bool { return s.PendingApproval != "" && s.RunID != "" }, buttonForm.approve},
	report.ActionSkipNode:         {nil, buttonForm.skipNode},
	report.ActionBackup:           {nil, buttonForm.backUp},
	ui.ActionScale:                {func(s report.Seen) bool { return s.Target != nil }, buttonForm.scale},
	report.ActionResumeGroup:      {nil, buttonForm.resumeGroup},
	report.ActionApproveDeletions: {func(s report.Seen) bool { return s.Digest != "" }, buttonForm.approveDeletions},
	report.ActionResumeSource:     {nil, buttonForm.resumeSource},
	ui.ActionFleetPause:           {nil, buttonForm.steerFleet},
	report.ActionFleetResume:      {nil, buttonForm.steerFleet},
	report.ActionFleetApprove:     {func(s report.Seen) bool { return s.Digest != "" }, buttonForm.steerFleet},
	report.ActionFleetSkip:        {func(s report.Seen) bool { return len(s.Digests) > 0 }, buttonForm.steerFleet},
}

// begins are the buttons that are answered before their work is done. The page shows how that ends.
var begins = []report.ActionKind{report.ActionBackup, report.ActionCancel, ui.ActionScale, report.ActionResumeSource}

// outcome is that of a form, for the page that shows it.
type (
	outcome struct {
		ui.Result
		status int
	}
	outcomeKey struct{}
)

// act sends the request of a button, and answers with the page that had it.
func (p *pages) act(kind report.ActionKind) handler {
	return func(w http.ResponseWriter, r *http.Request, v *visitor) error {
		b, err := readButton(r, kind)
		if err != nil {
			return err
		}
		b.api = v.API
		text, warned, err := buttons[kind].send(b, r.Context())
		o, back := outcome{ui.Result{Text: text, Started: slices.Contains(begins, kind)}, http.StatusOK}, pagePath(b.typed.Get("back"))
		for _, warning := range warned.Notices {
			o.Warnings = append(o.Warnings, warning.Text)
		}
		if err != nil {
			o.Text, o.Failed, o.status = err.Error(), true, statusOf(err)
			if run, refused := errors.AsType[*report.RunError](err); refused { // without its kind, which is for scripts
				o.Text = strings.TrimPrefix(run.Message, b.Cluster+": ")
			}
			o.Open = report.ExitCode(err) == report.ExitUnanswered || report.KindOf(err) == fault.Ambiguous
		} else if kind == report.ActionFleetApprove {
			back = ui.SourcePath(b.Source)
		} else if kind == report.ActionApproveDeletions { // its form stays until the source has read the approval
			back = ui.ClusterPath(b.Cluster)
		}
		if mayHaveSent(r.Context(), v, b.Action, o.status) {
			ctx, cancel := context.WithTimeout(r.Context(), pagePatience)
			defer cancel()
			p.reader.acted(ctx, b.Action)
		}
		// The page passes its own row of the table.
		page := r.Clone(context.WithValue(r.Context(), outcomeKey{}, o))
		page.Method, page.Body, page.ContentLength, page.Form, page.PostForm = http.MethodGet, http.NoBody, 0, nil, nil
		page.URL, _ = url.Parse(back) // pagePath has parsed it
		p.s.ServeHTTP(w, page)
		return nil
	}
}

// mayHaveSent is false for a request that has ended before the limit of changes, so that nobody can cause reads beyond that.
func mayHaveSent(ctx context.Context, v *visitor, a report.Action, status int) bool {
	if status == http.StatusNotFound && a.Source == "" { // either the cluster is hidden, or its operation has ended
		_, err := v.guard.checkCluster(ctx, access.View, a.Cluster)
		return err == nil
	}
	return !slices.Contains([]int{http.StatusBadRequest, http.StatusForbidden, http.StatusNotFound, http.StatusTooManyRequests}, status)
}

// pagePath returns the address of a page that has buttons: the given one, or else the first.
func pagePath(back string) string {
	u, err := url.Parse(back)
	if err != nil || u.Path != path.Clean(u.Path) || u.Path != "/" && !strings.HasPrefix(u.Path, "/clusters/") && !strings.HasPrefix(u.Path, "/sources/") {
		return "/"
	}
	return (&url.URL{Path: u.Path, RawQuery: u.Query().Encode()}).RequestURI()
}

// readButton makes the request id of the page's id and all fields: a double click counts once, and another button or size is another request.
func readButton(r *http.Request, kind report.ActionKind) (b buttonForm, err error) {
	err = r.ParseForm()
	f := r.PostForm
	b = buttonForm{typed: f, Action: report.Action{
		Kind: kind, Cluster: f.Get("cluster"), Group: f.Get("group"), Node: f.Get("node"), Source: f.Get("source"), Wave: f.Get("wave"),
	}}
	err = cmp.Or(err, json.Unmarshal([]byte(f.Get("seen")), &b.Seen))
	if bound := buttons[kind].bound; err != nil || f.Get("id") == "" || bound != nil && !bound(b.Seen) {
		return b, fault.New(fault.Invalid, "", "the form is incomplete, so nothing was done; load its page again")
	}
	b.request = ops.Request{
		ID: cluster.Digest([]byte(string(kind) + "?" + f.Encode()))[:32], Reason: strings.TrimSpace(f.Get("reason")), Seen: b.Seen,
		Timeout: cluster.Duration(answerWithin),
	}
	return b, nil
}

func (b buttonForm) forCluster() ops.ClusterRequest {
	return ops.ClusterRequest{Request: b.request, Cluster: b.Cluster}
}

func (b buttonForm) forGroup() ops.GroupRequest {
	return ops.GroupRequest{Request: b.request, Group: b.Cluster + "/" + b.Group}
}

func (b buttonForm) pause(ctx context.Context) (string, report.Warned, error) {
	r, err := ops.Pause.Call(ctx, b.api, b.forCluster())
	return "Cluster " + b.Cluster + ": " + r.Message, r.Warned, err
}

func (b buttonForm) resume(ctx context.Context) (string, report.Warned, error) {
	r, err := ops.Resume.Call(ctx, b.api, ops.ResumeRequest{ClusterRequest: b.forCluster()})
	text := "Cluster " + b.Cluster + ": " + cmp.Or(r.Upgrade, "resumed")
	if len(r.Paused) > 0 {
		text += "; these groups stay paused: " + phrase.SomeNames(r.Paused)
	}
	return text, r.Warned, err
}

func (b buttonForm) cancel(ctx context.Context) (string, report.Warned, error) {
	r, err := ops.Cancel.Call(ctx, b.api, b.forCluster())
	return cmp.Or(r.Terminated, "The cancellation is requested."), r.Warned, err
}

func (b buttonForm) approve(ctx context.Context) (string, report.Warned, error) {
	r, err := ops.Approve.Call(ctx, b.api, ops.NodeRequest{ClusterRequest: b.forCluster()})
	return "Cluster " + b.Cluster + ": " + r.Message, r.Warned, err
}

func (b buttonForm) skipNode(ctx context.Context) (string, report.Warned, error) {
	r, err := ops.SkipNode.Call(ctx, b.api, ops.NodeRequest{ClusterRequest: b.forCluster(), Node: b.Node})
	return "Cluster " + b.Cluster + ": " + r.Message, r.Warned, err
}

func (b buttonForm) backUp(ctx context.Context) (string, report.Warned, error) {
	r, err := ops.Backup.Call(ctx, b.api, b.forCluster())
	return "For the state of this backup, see Backups on the page of " + b.Cluster + ".", r.Warned, err
}

func (b buttonForm) scale(ctx context.Context) (string, report.Warned, error) {
	to, err := strconv.Atoi(strings.TrimSpace(b.typed.Get("to")))
	if err != nil || to < 0 {
		return "", report.Warned{}, withStatus(http.StatusBadRequest, fault.Invalid, "the size must be a whole number from 0")
	}
	r, err := ops.Scale.Call(ctx, b.api, ops.ScaleRequest{GroupRequest: b.forGroup(), To: &to})
	return fmt.Sprintf("The size of group %s is set to %d.", b.Group, r.Target), r.Warned, err
}

func (b buttonForm) resumeGroup(ctx context.Context) (string, report.Warned, error) {
	r, err := ops.ResumeGroup.Call(ctx, b.api, b.forGroup())
	return "Group " + b.Group + " is resumed.", r.Warned, err
}

func (b buttonForm) approveDeletions(ctx context.Context) (string, report.Warned, error) {
	if strings.TrimSpace(b.typed.Get("confirm")) != b.Cluster {
		return "", report.Warned{}, withStatus(http.StatusBadRequest, fault.Invalid, "nothing was approved; type the name of the cluster to confirm")
	}
	r, err := ops.ApproveDeletions.Call(ctx, b.api, ops.DeletionsRequest{ClusterRequest: b.forCluster()})
	return r.Message, r.Warned, err
}

func (b buttonForm) resumeSource(ctx context.Context) (string, report.Warned, error) {
	r, err := ops.ResumeSource.Call(ctx, b.api, ops.SourceRequest{Request: b.request, Source: b.Source, Cluster: b.Cluster})
	return r.Message, r.Warned, err
}

func (b buttonForm) steerFleet(ctx context.Context) (string, report.Warned, error) {
	r, err := ops.SendFleetRequest.Call(ctx, b.api, ops.FleetRequest{
		Request: b.request, Source: b.Source, Action: gitops.FleetAction(strings.TrimPrefix(string(b.Kind), "fleet-")), Wave: b.Wave,
		Clusters: phrase.NonEmpty(b.Cluster),
	})
	return r.Message, r.Warned, err
}
