// Package download reads what a spec has by URL.
package download

import (
	"errors"
	"fmt"
	"net/http"
	"net/url"
)

// mostRedirects limits how often a request is sent to another place.
const mostRedirects = 5

// Do sends a request and follows its redirects: never from https to http, and only to URLs that are allowed. nil allows all. Its
// errors do not contain the URL, which may have a token.
func Do(req *http.Request, allows func(*url.URL) bool) (*http.Response, error) {
	client := &http.Client{CheckRedirect: func(next *http.Request, via []*http.Request) error {
		switch {
		case via[0].URL.Scheme == "https" && next.URL.Scheme != "https":
			return errors.New("it redirects from https to http")
		case allows != nil && !allows(next.URL):
			return fmt.Errorf("it redirects to %s, which is not allowed", next.URL.Host)
		case len(via) > mostRedirects:
			return errors.New("it redirects too often")
		}
		return nil
	}}
	resp, err := client.Do(req) //nolint:gosec // the URL is that of a spec, and allows limits it
	if u, ok := errors.AsType[*url.Error](err); ok {
		err = u.Err
	}
	return resp, err
}
