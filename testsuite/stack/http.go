package stack

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"time"
)

var web = &http.Client{Timeout: 30 * time.Second, Transport: &http.Transport{DisableKeepAlives: true}}

func httpOK(url string) func(context.Context) error {
	return func(ctx context.Context) error { return request(ctx, http.MethodGet, url, nil, nil) }
}

// Cloud calls the cloud's API, or devcloud's own under /_devcloud/, without the product.
func (s *Stack) Cloud(ctx context.Context, method, path string, in, out any) error {
	return request(ctx, method, s.CloudURL+path, in, out)
}

func request(ctx context.Context, method, url string, in, out any) error {
	return send(ctx, http.Header{"Authorization": {"Bearer test"}}, method, url, in, out)
}

func send(ctx context.Context, header http.Header, method, url string, in, out any) error {
	var body io.Reader
	if in != nil {
		b, err := json.Marshal(in)
		if err != nil {
			return err
		}
		body = bytes.NewReader(b)
	}
	req, err := http.NewRequestWithContext(ctx, method, url, body)
	if err != nil {
		return err
	}
	req.Header = header
	req.Header.Set("Content-Type", "application/json")
	res, err := web.Do(req)
	if err != nil {
		return err
	}
	defer func() { _ = res.Body.Close() }() // read to its end or given up
	b, err := io.ReadAll(res.Body)
	if err != nil {
		return err
	}
	if res.StatusCode >= 300 {
		return fmt.Errorf("%s %s: %s: %s", method, url, res.Status, b)
	}
	if out == nil || len(b) == 0 {
		return nil
	}
	return json.Unmarshal(b, out)
}
