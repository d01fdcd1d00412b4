package adapter

import (
	"bytes"
	"context"
	"errors"
	"net"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"time"

	"github.com/ichor-project/ichor/internal/base/fault"
)

// maxRetryAfter limits the pause that a receiver of messages can ask for.
const maxRetryAfter = 10 * time.Minute

// PostJSON implements notify.Post.
func PostJSON(ctx context.Context, address string, headers map[string]string, body []byte) error {
	_, err := PostForTime(ctx, address, headers, body)
	return err
}

// PostForTime implements notify.PostForTime. It follows no redirect, since the document may have a key.
func PostForTime(ctx context.Context, address string, headers map[string]string, body []byte) (time.Time, error) {
	const op = "post to the webhook"
	req, err := http.NewRequestWithContext(ctx, http.MethodPost, address, bytes.NewReader(body))
	if err != nil {
		return time.Time{}, fault.New(fault.Invalid, op, "its URL is not valid")
	}
	req.Header.Set("Content-Type", "application/json")
	for name, value := range headers {
		req.Header.Set(name, value)
	}
	client := http.Client{CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse }}
	resp, err := client.Do(req)
	if err != nil {
		kind := fault.Ambiguous // it may have arrived
		if dial, ok := errors.AsType[*net.OpError](err); ok && dial.Op == "dial" {
			kind = fault.Unavailable
		}
		if u, ok := errors.AsType[*url.Error](err); ok {
			err = u.Err
		}
		return time.Time{}, fault.Wrap(kind, op, err)
	}
	defer resp.Body.Close()
	if resp.StatusCode < http.StatusMultipleChoices {
		at, _ := http.ParseTime(resp.Header.Get("Date")) // zero without one
		return at, nil
	}
	refused := fault.New(fault.Invalid, op, "it answers %s", resp.Status)
	later := []int{http.StatusRequestTimeout, http.StatusTooEarly, http.StatusTooManyRequests}
	if resp.StatusCode >= http.StatusInternalServerError || slices.Contains(later, resp.StatusCode) {
		refused.Kind = fault.Unavailable
		if seconds, err := strconv.Atoi(resp.Header.Get("Retry-After")); err == nil && seconds > 0 {
			refused.RetryAfter = min(time.Duration(seconds)*time.Second, maxRetryAfter)
		}
	}
	return time.Time{}, refused
}
