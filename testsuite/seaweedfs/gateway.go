package seaweedfs

import (
	"crypto/tls"
	"io"
	"log"
	"net"
	"net/http"
	"net/http/httputil"
	"net/url"
	"sync/atomic"
	"time"

	"github.com/ichor-project/ichor/testsuite/selfsigned"
)

// Gateway is a way to a server, with TLS, on which a test can count requests and cause faults.
type Gateway struct {
	// CA verifies its certificate, in PEM.
	CA               []byte
	endpoint, secret string
	server           *http.Server
	transport        http.Transport
	hook             atomic.Pointer[Hook]
}

// Hook answers in place of the server. It may call pass, and Cut.
type Hook func(w http.ResponseWriter, r *http.Request, pass http.Handler)

// Cut ends the connection of a request.
func Cut() { panic(http.ErrAbortHandler) }

// Away is the hook of an outage.
func Away(http.ResponseWriter, *http.Request, http.Handler) { Cut() }

// NoDeletions answers as AWS does to a key without s3:DeleteObject. SeaweedFS lets each key that may write call DeleteObjects.
func NoDeletions(w http.ResponseWriter, r *http.Request, pass http.Handler) {
	if !r.URL.Query().Has("delete") {
		pass.ServeHTTP(w, r)
		return
	}
	_, _ = io.WriteString(w, `<DeleteResult><Error><Key>any</Key><Code>AccessDenied</Code></Error></DeleteResult>`) // the client notices
}

// Gateway opens one at an IP address of this machine.
func (s *Server) Gateway(host string) (*Gateway, error) {
	public, withKey, err := selfsigned.New(host)
	if err != nil {
		return nil, err
	}
	pair, err := tls.X509KeyPair(withKey, withKey)
	if err != nil {
		return nil, err
	}
	listener, err := tls.Listen("tcp", net.JoinHostPort(host, "0"), &tls.Config{MinVersion: tls.VersionTLS12, Certificates: []tls.Certificate{pair}})
	if err != nil {
		return nil, err
	}
	g, quiet := &Gateway{CA: public, endpoint: "https://" + listener.Addr().String(), secret: s.secret}, log.New(io.Discard, "", 0)
	pass := &httputil.ReverseProxy{
		Transport: &g.transport, ErrorLog: quiet,
		Rewrite: func(r *httputil.ProxyRequest) { r.Out.URL.Scheme, r.Out.URL.Host = "http", s.address }, // the header Host is signed, and stays
	}
	g.Intercept(nil)
	g.server = &http.Server{ErrorLog: quiet, ReadHeaderTimeout: time.Minute, Handler: http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if hook := *g.hook.Load(); hook != nil {
			hook(w, r, pass)
		} else {
			pass.ServeHTTP(w, r)
		}
	})}
	go g.server.Serve(listener) //nolint:errcheck // it ends only by Close
	return g, nil
}

// Intercept gives all further requests to a hook, or to the server again for nil.
func (g *Gateway) Intercept(h Hook) { g.hook.Store(&h) }

// URL returns a value for spec.kine.url.
func (g *Gateway) URL(key, prefix string) string {
	return "s3://" + url.UserPassword(key, g.secret).String() + "@" + Bucket + "/" + prefix + "?endpoint=" + g.endpoint
}

// Close ends all its connections.
func (g *Gateway) Close() error {
	defer g.transport.CloseIdleConnections()
	return g.server.Close()
}
