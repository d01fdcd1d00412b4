package gitsource

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"io"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/model/gitops"
	"github.com/ichor-project/ichor/internal/secrets"
)

const (
	opStatus = "write the status of a commit"
	// maxAnswer limits what is read of an answer, and maxReason what is repeated of it.
	maxAnswer = 1 << 20
	maxReason = 200
)

// states are the words of the servers. GitLab refuses to go from running back to pending, so it gets one of them only.
var states = map[gitops.GitVendor]map[gitops.CommitState]string{
	gitops.GitHub: {
		gitops.CommitPending: "pending", gitops.CommitSuccess: "success", gitops.CommitFailure: "failure", gitops.CommitReplaced: "error",
	},
	gitops.Gitea: {
		gitops.CommitPending: "pending", gitops.CommitSuccess: "success", gitops.CommitFailure: "failure", gitops.CommitReplaced: "warning",
	},
	gitops.GitLab: {
		gitops.CommitPending: "running", gitops.CommitSuccess: "success", gitops.CommitFailure: "failed", gitops.CommitReplaced: "canceled",
	},
}

// SetStatus writes the status of a commit to the server of a source's repository. Errors: Invalid and NotFound concern
// this commit only, as far as the server tells; all others concern the token or the server. Safe to repeat.
func SetStatus(ctx context.Context, src gitops.GitSource, token secrets.Value, status gitops.CommitStatus) error {
	server, problem := src.StatusServer()
	if problem.Reason != "" {
		return fault.New(fault.Unsafe, opStatus, "--%s %s", problem.Field, problem.Reason)
	}
	a := statusAPI{server: server, token: token}
	state := states[server.Vendor][status.State]
	if server.Vendor != gitops.GitLab {
		return a.call(ctx, http.MethodPost, "/repos/"+escaped(server.Project)+"/statuses/"+status.Commit,
			map[string]string{"state": state, "context": status.Context, "description": status.Text}, nil)
	}
	project := "/projects/" + url.PathEscape(server.Project)
	err := a.call(ctx, http.MethodPost, project+"/statuses/"+status.Commit,
		map[string]string{"state": state, "name": status.Context, "description": status.Text, "ref": src.Branch}, nil)
	if !fault.Is(err, fault.Invalid) {
		return err
	}
	// GitLab refuses a state that the commit has already, as after a lost answer. Then nothing is left to do.
	var known []struct {
		Name   string `json:"name"`
		Status string `json:"status"`
	}
	query := url.Values{"name": {status.Context}, "ref": {src.Branch}}
	if a.call(ctx, http.MethodGet, project+"/repository/commits/"+status.Commit+"/statuses?"+query.Encode(), nil, &known) != nil {
		return err
	}
	for _, k := range known {
		if k.Name == status.Context && k.Status == state {
			return nil
		}
	}
	return err
}

// escaped escapes the parts of a path, and keeps its slashes.
func escaped(path string) string {
	parts := strings.Split(path, "/")
	for i, p := range parts {
		parts[i] = url.PathEscape(p)
	}
	return strings.Join(parts, "/")
}

type statusAPI struct {
	server gitops.StatusServer
	token  secrets.Value
}

// call sends a request, and reads the answer into out unless that is nil.
func (a statusAPI) call(ctx context.Context, method, path string, in map[string]string, out any) error {
	var body io.Reader
	if in != nil {
		data, err := json.Marshal(in)
		if err != nil {
			return fault.Wrap(fault.Internal, opStatus, err)
		}
		body = bytes.NewReader(data)
	}
	req, err := http.NewRequestWithContext(ctx, method, a.server.API+path, body)
	if err != nil {
		return fault.New(fault.Invalid, opStatus, "the address of the API is not valid")
	}
	scheme := "token " // Gitea has known it for longer than Bearer
	if a.server.Vendor == gitops.GitLab {
		scheme = "Bearer "
	}
	req.Header.Set("Authorization", scheme+a.token.RevealString())
	req.Header.Set("Accept", "application/json")
	req.Header.Set("Content-Type", "application/json")
	// The token goes to no other address.
	client := http.Client{CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse }}
	resp, err := client.Do(req)
	if err != nil {
		if u, ok := errors.AsType[*url.Error](err); ok {
			err = u.Err
		}
		return fault.Wrap(fault.Unavailable, opStatus, err)
	}
	defer func() { _ = resp.Body.Close() }() // it was only read
	data, err := io.ReadAll(io.LimitReader(resp.Body, maxAnswer))
	if resp.StatusCode >= http.StatusMultipleChoices {
		return refusal(resp, data)
	}
	if err == nil && out != nil {
		err = json.Unmarshal(data, out)
	}
	return fault.Wrap(fault.Unavailable, opStatus, err)
}

// refusal returns why a server does not accept a request.
func refusal(resp *http.Response, body []byte) error {
	var answer struct {
		Message any `json:"message"`
	}
	_ = json.Unmarshal(body, &answer) // proxies answer with other formats
	reason, _ := answer.Message.(string)
	reason = fault.ClipRunes(reason, maxReason)
	out := fault.New(kindOf(resp), opStatus, "%s", cmp.Or(reason, http.StatusText(resp.StatusCode), "the server refused the request"))
	out.HTTPStatus = resp.StatusCode
	if seconds, err := strconv.Atoi(resp.Header.Get("Retry-After")); err == nil && seconds > 0 {
		out.RetryAfter = time.Duration(seconds) * time.Second
	}
	return out
}

func kindOf(resp *http.Response) fault.Kind {
	// GitHub answers 403 to too many requests, too.
	limited := resp.Header.Get("Retry-After") != "" || resp.Header.Get("X-Ratelimit-Remaining") == "0"
	switch code := resp.StatusCode; {
	case code == http.StatusTooManyRequests, code == http.StatusForbidden && limited:
		return fault.RateLimited
	case code == http.StatusUnauthorized, code == http.StatusForbidden:
		return fault.Unauthorized
	case code == http.StatusNotFound:
		return fault.NotFound
	// Gitea answers 500 if it does not have the commit.
	case slices.Contains([]int{http.StatusBadRequest, http.StatusConflict, http.StatusUnprocessableEntity, http.StatusInternalServerError}, code):
		return fault.Invalid
	}
	return fault.Unavailable
}
