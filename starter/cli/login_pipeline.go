package cli

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"os"
	"regexp"
	"sync"
	"time"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/cluster/input"
	"github.com/ichor-project/ichor/internal/service/remote"
)

// ServerVariable lets a pipeline use a server with a token. It wins over a saved sign-in.
const ServerVariable = "ICHOR_SERVER"

const (
	tokenVariable, tokenFileVariable, caVariable = "ICHOR_TOKEN", "ICHOR_TOKEN_FILE", "ICHOR_SERVER_CA" //nolint:gosec // names of variables
	// GitHub Actions sets these for a job with the permission id-token: write.
	actionsURL, actionsKey = "ACTIONS_ID_TOKEN_REQUEST_URL", "ACTIONS_ID_TOKEN_REQUEST_TOKEN"
	// keepIDToken is a part of the few minutes for which GitHub's are valid.
	keepIDToken  = time.Minute
	longestToken = 16 << 10
)

var tokenForm = regexp.MustCompile(`^[-\w.]+$`)

// PresentLogin returns the server and the token that variables name, or else the saved sign-in; nil if there is neither.
func PresentLogin(a *App) (*SavedLogin, error) {
	get := func(name string) string { return input.Trim(a.Getenv(name)) }
	if get(ServerVariable) == "" {
		return a.Config.LoginFiles().Read()
	}
	server, err := remote.ParseURL(get(ServerVariable))
	if err != nil {
		return nil, UsageError{Err: fmt.Errorf("%s: %w", ServerVariable, err)}
	}
	text, file := get(tokenVariable), get(tokenFileVariable)
	// User keeps the cached certificates of different tokens apart.
	login := &SavedLogin{URL: server, User: cluster.Digest([]byte(text + "\n" + get(actionsKey)))}
	switch {
	case text != "" && file != "":
		err = fmt.Errorf("set either %s or %s", tokenVariable, tokenFileVariable)
	case text != "":
		login.Token, err = checkToken(tokenVariable, text)
	case file != "":
		login.fresh = func(context.Context) (string, error) { return tokenIn(file) } // the kubelet replaces the file before its token expires
		login.Token, err = tokenIn(file)
		login.User = cluster.Digest([]byte(login.Token))
	case get(actionsURL) != "":
		login.fresh = (&actionsTokens{url: get(actionsURL), key: get(actionsKey), audience: server}).token
	default:
		err = fmt.Errorf("%s needs a token: set %s or %s, or give the job of GitHub Actions the permission id-token: write",
			ServerVariable, tokenVariable, tokenFileVariable)
	}
	if ca := get(caVariable); err == nil && ca != "" {
		pem, unread := os.ReadFile(ca)
		if login.CA = string(pem) + "\n"; unread != nil { // an empty file must not select the system's CAs
			err = fmt.Errorf("%s: %w", caVariable, unread)
		}
	}
	if err != nil {
		return nil, UsageError{Err: err}
	}
	return login, nil
}

// checkToken does not quote the text.
func checkToken(from, text string) (string, error) {
	if len(text) > longestToken || !tokenForm.MatchString(text) {
		return "", fmt.Errorf("%s has no token; it must have only the token, on one line and without quotes", from)
	}
	return text, nil
}

func tokenIn(file string) (string, error) {
	f, err := os.Open(file)
	if failure, is := errors.AsType[*os.PathError](err); is { // without the path, which may be a token in the wrong variable
		return "", fmt.Errorf("%s must be the path of a file with the token: %w", tokenFileVariable, failure.Err)
	}
	defer func() { _ = f.Close() }() // it was only read
	data, err := io.ReadAll(io.LimitReader(f, 2*longestToken))
	if err != nil {
		return "", fmt.Errorf("%s: %w", tokenFileVariable, err)
	}
	text, _ := input.Text(data) // what is no text is no token either
	return checkToken("the file "+file, input.Trim(string(text)))
}

// actionsTokens requests ID tokens from GitHub Actions.
type actionsTokens struct {
	url, key, audience string

	mu   sync.Mutex
	last string
	at   time.Time
}

func (g *actionsTokens) token(ctx context.Context) (string, error) {
	const op = "request an ID token from GitHub Actions"
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.last != "" && time.Since(g.at) < keepIDToken {
		return g.last, nil
	}
	r, err := http.NewRequestWithContext(ctx, http.MethodGet, g.url, nil)
	if err != nil {
		return "", fault.Wrap(fault.Invalid, op, err)
	}
	r.URL.RawQuery += "&audience=" + url.QueryEscape(g.audience)
	r.Header.Set("Authorization", "Bearer "+g.key)
	r.Close = true
	answer, err := http.DefaultClient.Do(r)
	if err != nil {
		return "", fault.Wrap(fault.Unavailable, op, err)
	}
	defer answer.Body.Close()
	var got struct{ Value string }
	if json.NewDecoder(io.LimitReader(answer.Body, 2*longestToken)).Decode(&got) != nil || got.Value == "" {
		return "", fault.New(fault.Unavailable, op, "the answer, %s, has none", answer.Status)
	}
	g.last, g.at = got.Value, time.Now()
	return g.last, nil
}
