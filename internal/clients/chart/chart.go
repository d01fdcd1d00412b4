// Package chart fetches Helm charts from repositories and registries.
package chart

import (
	"context"
	"fmt"
	"io"
	"io/fs"
	"net/http"
	"net/url"
	"strings"
	"time"

	"github.com/ichor-project/ichor/internal/base/download"
	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/secrets"
)

const (
	// maxArchive is the size limit of an archive, in bytes. The store takes 16 MiB; the largest charts in use have 2 MB.
	maxArchive = 15 << 20
	// maxIndex is the size limit of the index of a repository, in bytes. Large repositories have 30 MB.
	maxIndex = 128 << 20
	// fetchTimeout limits the download of a chart with all requests that it needs.
	fetchTimeout = 2 * time.Minute

	opFetch = "fetch the chart"
)

// Charts fetches charts.
type Charts struct {
	// Secrets resolves logins.
	Secrets secrets.Resolver
}

// Fetch returns the archive of a chart from files, or from its repository as far as allows, unless nil, lets it. Errors: Invalid
// when there is no such chart, Unauthorized, and Unavailable, NotFound and others of the login.
func (c Charts) Fetch(ctx context.Context, from cluster.Chart, files fs.FS, allows func(*url.URL) bool) ([]byte, error) {
	if from.File != "" {
		return readArchive(files, from.File)
	}
	ctx, cancel := context.WithTimeout(ctx, fetchTimeout)
	defer cancel()
	base, err := url.Parse(strings.TrimSuffix(from.Repository, "/"))
	if err != nil {
		return nil, fault.New(fault.Invalid, opFetch, "the URL of its repository is malformed")
	}
	if base.Path == "" {
		base.Path = "/"
	}
	s := server{allows: allows, host: base.Host}
	if from.Login != "" {
		if s.login, err = c.Secrets.Resolve(ctx, secrets.Ref(from.Login)); err != nil {
			return nil, fault.New(fault.KindOf(err), opFetch, "the login of its repository: %v", err)
		}
	}
	if base.Scheme == "oci" {
		return s.pull(ctx, base, from)
	}
	return s.chart(ctx, base, from)
}

func readArchive(files fs.FS, name string) ([]byte, error) {
	f, err := files.Open(name)
	if err != nil {
		return nil, fault.Wrap(fault.Invalid, opFetch, err)
	}
	defer func() { _ = f.Close() }() // opened for reading
	return readAll(f, maxArchive, name)
}

// readAll reads up to a limit.
func readAll(from io.Reader, most int64, name string) ([]byte, error) {
	body, err := io.ReadAll(io.LimitReader(from, most+1))
	switch {
	case err != nil:
		return nil, fault.New(fault.Unavailable, opFetch, "%s cannot be read to its end: %v", name, err)
	case int64(len(body)) > most:
		return nil, fault.New(fault.Invalid, opFetch, "%s has more than %d MiB", name, most>>20)
	}
	return body, nil
}

// server makes requests to a repository, and to where it leads.
type server struct {
	host   string
	login  secrets.Value
	allows func(*url.URL) bool
}

// basic returns the login as user and password. Registries take any user with a token.
func (s server) basic() (user, password string, ok bool) {
	if s.login.Empty() {
		return "", "", false
	}
	text := s.login.RevealString()
	if user, password, ok = strings.Cut(text, ":"); ok {
		return user, password, true
	}
	return "token", text, true
}

// RoundTrip makes a request, and follows its redirects. The header Authorization is only sent to the host of the request.
func (s server) RoundTrip(req *http.Request) (*http.Response, error) {
	if s.allows != nil && !s.allows(req.URL) {
		return nil, fault.New(fault.Invalid, opFetch, "it leads to %s://%s/, which is not allowed; Ichor's administrator can allow it",
			req.URL.Scheme, req.URL.Host)
	}
	resp, err := download.Do(req, s.allows)
	if err != nil {
		return nil, fault.New(fault.Unavailable, opFetch, "%s does not answer: %v", req.URL.Host, err)
	}
	return resp, nil
}

// refusal is the error for an answer without success; missing says what is not there.
func refusal(host string, code int, missing string) error {
	kind, text := fault.Unavailable, fmt.Sprint(host, " answers ", code, " ", http.StatusText(code))
	switch {
	case code == http.StatusNotFound:
		kind, text = fault.Invalid, missing
	case code == http.StatusUnauthorized || code == http.StatusForbidden:
		kind, text = fault.Unauthorized, text+"; a private repository needs login"
	case code == http.StatusTooManyRequests:
		kind = fault.RateLimited
	case code < http.StatusInternalServerError:
		kind = fault.Invalid
	}
	return fault.New(kind, opFetch, "%s", text)
}
