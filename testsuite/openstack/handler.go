package openstack

import (
	"bytes"
	"io"
	"net/http"
	"net/http/httputil"
	"net/url"
	"regexp"
	"strconv"
	"strings"
)

// services are the addresses of the APIs in the namespace, by the first element of a path.
var services = map[string]string{
	"identity": "127.0.0.1:5000", "compute": "127.0.0.1:8774", "network": "127.0.0.1:9696", "load-balancer": "127.0.0.1:9876",
	"image": "127.0.0.1:9292", "volume": "127.0.0.1:8776", "placement": "127.0.0.1:8778",
}

var loopbackURL = regexp.MustCompile(`http://127\.0\.0\.1:\d+`)

// locate returns the URL in the namespace of one whose path begins with a service.
func locate(u *url.URL) (*url.URL, bool) {
	service, rest, _ := strings.Cut(strings.TrimPrefix(u.Path, "/"), "/")
	return &url.URL{Scheme: "http", Host: services[service], Path: "/" + rest, RawQuery: u.RawQuery}, services[service] != ""
}

// rebase replaces the services' own addresses in a text by their paths below base.
func rebase(text []byte, base string) []byte {
	return loopbackURL.ReplaceAllFunc(text, func(found []byte) []byte {
		for service, address := range services {
			if string(found) == "http://"+address {
				return []byte(base + "/" + service)
			}
		}
		return found
	})
}

// Handler serves all APIs below one URL, as /identity, /compute, /network, /load-balancer, /image and /volume. The catalog and the
// links in its answers begin with base or, if that is empty, with the scheme and host of the request.
func (c *Cloud) Handler(base string) http.Handler { return proxy(c.transport, base) }

func proxy(transport http.RoundTripper, base string) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		target, ok := locate(r.URL)
		if !ok {
			http.NotFound(w, r)
			return
		}
		base := strings.TrimSuffix(base, "/")
		switch {
		case base != "":
		case r.TLS != nil:
			base = "https://" + r.Host
		default:
			base = "http://" + r.Host
		}
		(&httputil.ReverseProxy{
			Transport: transport,
			Rewrite: func(p *httputil.ProxyRequest) {
				p.Out.URL, p.Out.Host = target, ""
				p.Out.Header.Del("Accept-Encoding")
			},
			ModifyResponse: func(answer *http.Response) error { return rebaseAnswer(answer, base) },
			ErrorHandler: func(w http.ResponseWriter, _ *http.Request, err error) {
				http.Error(w, err.Error(), http.StatusBadGateway)
			},
		}).ServeHTTP(w, r)
	})
}

func rebaseAnswer(answer *http.Response, base string) error {
	if location := answer.Header.Get("Location"); location != "" {
		answer.Header.Set("Location", string(rebase([]byte(location), base)))
	}
	if !strings.Contains(answer.Header.Get("Content-Type"), "json") {
		return nil
	}
	defer answer.Body.Close()
	body, err := io.ReadAll(answer.Body)
	body = rebase(body, base)
	answer.Body, answer.ContentLength = io.NopCloser(bytes.NewReader(body)), int64(len(body))
	answer.Header.Set("Content-Length", strconv.Itoa(len(body)))
	return err
}
