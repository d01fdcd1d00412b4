// Package s3 is object storage in memory behind the REST protocol of S3, path style only.
// gofakes3 stores the objects; this package adds the behaviour of services with this protocol:
// they check signatures, refuse checksums that they do not support, differ in conditional
// writes, and some responses arrive damaged.
package s3

import (
	"context"
	"encoding/xml"
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"time"

	"github.com/johannesboyne/gofakes3"
	"github.com/johannesboyne/gofakes3/backend/s3mem"
)

// Conditions is how a service treats writes with If-None-Match.
type Conditions int

const (
	// Honoured is what S3 and Ceph do: 412 for what exists.
	Honoured Conditions = iota
	// Ignored writes over what exists and says nothing.
	Ignored
	// Refused answers 501.
	Refused
	// Contended answers the first of them with 409, as S3 does to concurrent
	// conditional writes, and then honours them.
	Contended
)

// Options configure a Server.
type Options struct {
	// Buckets exist from the beginning.
	Buckets []string
	// Secret returns the secret of an access key and, if it is a temporary one,
	// its session token. Without it, requests need no signature.
	Secret func(key string) (secret, session string, ok bool)
	// Refuses says that the owner of a key may not do what a request asks for, whose
	// path begins with the bucket.
	Refuses func(key string, r *http.Request, path string) bool
	// Account makes the server S3 itself, with the settings of an account as they are now; nil for other services.
	Account func() Account
	// Prefix is the part of paths before the bucket.
	Prefix     string
	Conditions Conditions
}

// OneKey is an Options.Secret that knows one key.
func OneKey(key, secret string) func(string) (string, string, bool) {
	return func(k string) (string, string, bool) { return secret, "", k == key }
}

// Server answers S3 requests. It is safe for concurrent use.
type Server struct {
	secret  func(key string) (secret, session string, ok bool)
	refuses func(key string, r *http.Request, path string) bool
	account func() Account
	prefix  string
	fake    http.Handler
	back    *s3mem.Backend

	mu         sync.Mutex
	conditions Conditions
	damage     []damage
	public     map[string]publicAccess // by bucket; missing until it is changed
}

// New returns an object storage with empty buckets.
func New(o Options) (*Server, error) {
	back := s3mem.New(s3mem.WithTimeSource(seconds{}))
	for _, b := range o.Buckets {
		if err := back.CreateBucket(b); err != nil {
			return nil, fmt.Errorf("bucket %s: %w", b, err)
		}
	}
	fake := gofakes3.New(back, gofakes3.WithLogger(gofakes3.DiscardLog()))
	return &Server{
		secret: o.Secret, refuses: o.Refuses, account: o.Account, prefix: o.Prefix, fake: fake.Server(), back: back, conditions: o.Conditions,
		public: map[string]publicAccess{},
	}, nil
}

// ServeHTTP implements http.Handler.
func (s *Server) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	if s.account != nil && r.Header.Get("Authorization") == "" {
		s.serveAnonymous(w, r)
		return
	}
	if s.secret != nil {
		key, code := s.signed(r)
		if code == "" && s.refuses != nil && s.refuses(key, r, strings.TrimPrefix(r.URL.Path, s.prefix)) {
			code = "AccessDenied"
		}
		if code != "" {
			refuse(w, r, http.StatusForbidden, code)
			return
		}
	}
	if s.account != nil && s.servesAccount(w, r) {
		return
	}
	if hasChecksum(r.Header) {
		refuse(w, r, http.StatusNotImplemented, "NotImplemented")
		return
	}
	if s.createsAgain(r) {
		refuse(w, r, http.StatusConflict, "BucketAlreadyOwnedByYou")
		return
	}
	if r.Method == http.MethodPut && r.Header.Get("If-None-Match") != "" {
		switch s.condition() {
		case Ignored:
			r.Header.Del("If-None-Match")
		case Refused:
			refuse(w, r, http.StatusNotImplemented, "NotImplemented")
			return
		case Contended:
			refuse(w, r, http.StatusConflict, "ConditionalRequestConflict")
			return
		case Honoured:
		}
	}
	http.StripPrefix(s.prefix, s.fake).ServeHTTP(w, r)
}

// createsAgain reports whether a request creates a bucket that exists. gofakes3 would answer as S3 does for that of another account.
func (s *Server) createsAgain(r *http.Request) bool {
	exists, _ := s.back.BucketExists(strings.Trim(strings.TrimPrefix(r.URL.Path, s.prefix), "/")) // never fails in memory
	return exists && r.Method == http.MethodPut && r.URL.RawQuery == ""
}

// hasChecksum reports whether a request carries a checksum of the kind that newer
// SDKs add unasked, in a header or after a chunked body.
func hasChecksum(h http.Header) bool {
	for name := range h {
		if name == "X-Amz-Trailer" || name == "X-Amz-Sdk-Checksum-Algorithm" || strings.HasPrefix(name, "X-Amz-Checksum-") {
			return true
		}
	}
	return strings.Contains(h.Get("Content-Encoding"), "aws-chunked")
}

// seconds is the clock of objects, with a resolution of one second as in S3.
type seconds struct{}

func (seconds) Now() time.Time                  { return time.Now().Truncate(time.Second) }
func (seconds) Since(t time.Time) time.Duration { return time.Since(t) }

// condition returns how to treat this conditional write.
func (s *Server) condition() Conditions {
	s.mu.Lock()
	defer s.mu.Unlock()
	c := s.conditions
	if c == Contended {
		s.conditions = Honoured
	}
	return c
}

// SetConditions changes how conditional writes are treated from now on.
func (s *Server) SetConditions(c Conditions) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.conditions = c
}

// Body returns a stored object without a request over the network.
func (s *Server) Body(ctx context.Context, bucket, key string) ([]byte, error) {
	r, err := http.NewRequestWithContext(ctx, http.MethodGet, "/"+bucket+"/"+key, http.NoBody)
	if err != nil {
		return nil, err
	}
	a := httptest.NewRecorder()
	s.fake.ServeHTTP(a, r)
	if a.Code != http.StatusOK {
		return nil, fmt.Errorf("object %s: HTTP %d", key, a.Code)
	}
	return a.Body.Bytes(), nil
}

func refuse(w http.ResponseWriter, r *http.Request, status int, code string) {
	w.Header().Set("Content-Type", "application/xml")
	w.WriteHeader(status)
	if r.Method != http.MethodHead {
		_, _ = w.Write(ErrorBody(code, "refused by the simulator", r.URL.Path)) // fails when the client has gone
	}
}

// ErrorBody returns the document for an error.
func ErrorBody(code, message, resource string) []byte {
	body, err := xml.Marshal(struct {
		XMLName  xml.Name `xml:"Error"`
		Code     string   `xml:"Code"`
		Message  string   `xml:"Message"`
		Resource string   `xml:"Resource"`
	}{Code: code, Message: message, Resource: resource})
	if err != nil {
		panic(err) // strings can always be encoded
	}
	return body
}
