package openstack

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"slices"
	"sync"
	"time"
)

// tokenUse is half of the life of a token.
const tokenUse = 30 * time.Minute

type object = map[string]any

// Client sends requests as one user, in the project that has the user's name.
type Client struct {
	cloud          *Cloud
	name, password string

	mu     sync.Mutex
	token  string
	issued time.Time
}

// StatusError is an answer that is no success.
type StatusError struct {
	Status int
	Body   string
}

func (e *StatusError) Error() string { return fmt.Sprintf("status %d: %s", e.Status, e.Body) }

func hasStatus(err error, statuses ...int) bool {
	var answer *StatusError
	return errors.As(err, &answer) && slices.Contains(statuses, answer.Status)
}

// Token returns a token that is valid for at least half an hour.
func (c *Client) Token(ctx context.Context) (string, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if time.Since(c.issued) < tokenUse {
		return c.token, nil
	}
	domain := object{"id": "default"}
	header, err := c.send(ctx, "", http.MethodPost, "/identity/v3/auth/tokens", object{"auth": object{
		"identity": object{"methods": []string{"password"}, "password": object{"user": object{"name": c.name, "domain": domain, "password": c.password}}},
		"scope":    object{"project": object{"name": c.name, "domain": domain}},
	}}, nil)
	if err != nil {
		return "", fmt.Errorf("log in as %s: %w", c.name, err)
	}
	c.token, c.issued = header.Get("X-Subject-Token"), time.Now()
	return c.token, nil
}

// Do sends in as JSON to a path of Handler, such as "/compute/v2.1/servers", and decodes the answer into out. Both may be nil.
// Nova is asked for microversion 2.72. An answer that is no success is a *StatusError.
func (c *Client) Do(ctx context.Context, method, path string, in, out any) error {
	token, err := c.Token(ctx)
	if err == nil {
		_, err = c.send(ctx, token, method, path, in, out)
	}
	if err != nil {
		return fmt.Errorf("%s %s: %w", method, path, err)
	}
	return nil
}

func (c *Client) send(ctx context.Context, token, method, path string, in, out any) (http.Header, error) {
	parsed, err := url.Parse(path)
	if err != nil {
		return nil, err
	}
	target, ok := locate(parsed)
	if !ok {
		return nil, errors.New("the path begins with no service")
	}
	var body []byte
	if in != nil {
		if body, err = json.Marshal(in); err != nil {
			return nil, err
		}
	}
	request, err := http.NewRequestWithContext(ctx, method, target.String(), bytes.NewReader(body))
	if err != nil {
		return nil, err
	}
	request.Header = http.Header{"X-Auth-Token": {token}, "Accept": {"application/json"}, "Content-Type": {"application/json"}}
	if target.Host == services["compute"] {
		request.Header.Set("OpenStack-API-Version", "compute 2.72")
	}
	answer, err := c.cloud.transport.RoundTrip(request)
	if err != nil {
		return nil, err
	}
	defer answer.Body.Close()
	switch body, err = io.ReadAll(answer.Body); {
	case err != nil:
		return nil, err
	case answer.StatusCode >= http.StatusMultipleChoices:
		return nil, &StatusError{Status: answer.StatusCode, Body: string(body)}
	case out == nil:
		return answer.Header, nil
	}
	return answer.Header, json.Unmarshal(rebase(body, ""), out)
}

// List returns the items under key on all pages of a list. A service may refuse a page if the last item of the page before has been deleted.
// The list then begins again, and fails only if it leads to the same page once more.
func List[T any](ctx context.Context, c *Client, path, key string) ([]T, error) {
	var all []T
	refused := map[string]bool{}
	for next := path; next != ""; {
		var page map[string]json.RawMessage
		err := c.Do(ctx, http.MethodGet, next, nil, &page)
		if next != path && !refused[next] && hasStatus(err, http.StatusNotFound, http.StatusBadRequest) {
			refused[next] = true
			all, next = nil, path
			continue
		}
		if err != nil {
			return nil, err
		}
		var items []T
		if err := json.Unmarshal(page[key], &items); err != nil {
			return nil, fmt.Errorf("%s of %s: %w", key, path, err)
		}
		all, next = append(all, items...), nextPage(page, key)
	}
	return all, nil
}

func nextPage(page map[string]json.RawMessage, key string) string {
	var glance string
	if json.Unmarshal(page["next"], &glance) == nil {
		return "/image" + glance
	}
	var links []struct{ Rel, Href string }
	// The last page may have none.
	_ = json.Unmarshal(page[key+"_links"], &links)
	for _, link := range links {
		if link.Rel == "next" {
			return link.Href
		}
	}
	return ""
}
