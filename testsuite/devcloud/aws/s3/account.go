package s3

import (
	"bytes"
	"context"
	"encoding/base64"
	"encoding/binary"
	"encoding/xml"
	"errors"
	"hash/crc32"
	"io"
	"net/http"
	"path"
	"slices"
	"strings"

	"github.com/ichor-project/ichor/testsuite/devcloud/aws/iam"
)

// Account is what S3 knows of the account that owns the buckets.
type Account struct {
	ID string
	// BlockPublicPolicy refuses public policies; RestrictPublicBuckets lets those that exist admit no stranger.
	BlockPublicPolicy, RestrictPublicBuckets bool
	// Foreign are the buckets of other accounts, as patterns of path.Match.
	Foreign []string
}

func (a Account) foreign(bucket string) bool {
	return slices.ContainsFunc(a.Foreign, func(pattern string) bool {
		ok, _ := path.Match(pattern, bucket) // a malformed pattern matches nothing
		return ok
	})
}

// publicAccess decides what anybody may do with a bucket. The zero value is that of a new one: Block Public Access is on.
type publicAccess struct {
	policiesAllowed, unrestricted bool
	policy                        iam.Policy
}

// refusal is an error of S3.
type refusal struct {
	status int
	code   string
}

func (r *refusal) Error() string { return r.code }

var (
	errDenied   = &refusal{http.StatusForbidden, "AccessDenied"}
	errNoBucket = &refusal{http.StatusNotFound, "NoSuchBucket"}
)

const arn = "arn:aws:s3:::"

// target returns the bucket and the key of a request.
func (s *Server) target(r *http.Request) (bucket, key string) {
	bucket, key, _ = strings.Cut(strings.TrimPrefix(strings.TrimPrefix(r.URL.Path, s.prefix), "/"), "/")
	return bucket, key
}

func (s *Server) has(bucket string) bool {
	exists, _ := s.back.BucketExists(bucket) // never fails in memory
	return exists
}

// Buckets returns the names that begin with a prefix, sorted.
func (s *Server) Buckets(prefix string) (out []string) {
	all, _ := s.back.ListBuckets() // never fails in memory
	for _, b := range all {
		if strings.HasPrefix(b.Name, prefix) {
			out = append(out, b.Name)
		}
	}
	slices.Sort(out)
	return out
}

// Remove deletes a bucket with its objects, if it exists.
func (s *Server) Remove(bucket string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	_ = s.back.ForceDeleteBucket(bucket) // fails only if there is none
	delete(s.public, bucket)
}

// Public returns an object as a client without credentials gets it, without a request over the network.
func (s *Server) Public(ctx context.Context, bucket, key string) ([]byte, error) {
	if refused := s.anonymous(bucket, key); refused != nil {
		return nil, refused
	}
	return s.Body(ctx, bucket, key)
}

// anonymous returns why a client without credentials cannot read an object, or nil. It does not learn that the object is missing.
func (s *Server) anonymous(bucket, key string) *refusal {
	account := s.account()
	s.mu.Lock()
	access := s.public[bucket]
	s.mu.Unlock()
	read := iam.Need{Action: "s3:GetObject", Resource: arn + bucket + "/" + key, Context: map[string][]string{"aws:SecureTransport": {"true"}}}
	switch {
	case account.foreign(bucket):
		return errDenied
	case !s.has(bucket):
		return errNoBucket
	case key == "", account.RestrictPublicBuckets, !access.unrestricted, !access.policy.Allows(read):
		return errDenied
	}
	if _, err := s.back.HeadObject(bucket, key); err != nil {
		return errDenied
	}
	return nil
}

func (s *Server) serveAnonymous(w http.ResponseWriter, r *http.Request) {
	refused := s.anonymous(s.target(r))
	if refused == nil && (r.Method != http.MethodGet && r.Method != http.MethodHead || s.otherOwner(r)) {
		refused = errDenied
	}
	if refused != nil {
		refuse(w, r, refused.status, refused.code)
		return
	}
	r.URL.RawQuery = ""
	http.StripPrefix(s.prefix, s.fake).ServeHTTP(w, r)
}

func (s *Server) otherOwner(r *http.Request) bool {
	expected := r.Header.Get("X-Amz-Expected-Bucket-Owner")
	return expected != "" && expected != s.account().ID
}

// servesAccount answers a signed request that S3 treats otherwise than gofakes3, and reports whether it has.
func (s *Server) servesAccount(w http.ResponseWriter, r *http.Request) bool {
	status, err := s.onAccount(r)
	var refused *refusal
	switch {
	case errors.As(err, &refused):
		refuse(w, r, refused.status, refused.code)
	case err != nil:
		refuse(w, r, http.StatusBadRequest, "IncompleteBody")
	case status != 0:
		w.WriteHeader(status)
	default:
		return false
	}
	return true
}

// onAccount returns the status of a request that it has served, or zero.
func (s *Server) onAccount(r *http.Request) (int, error) {
	bucket, key := s.target(r)
	creates := key == "" && r.Method == http.MethodPut && r.URL.RawQuery == ""
	switch foreign := s.account().foreign(bucket); {
	case foreign && creates:
		return 0, &refusal{http.StatusConflict, "BucketAlreadyExists"}
	case foreign, !creates && s.has(bucket) && s.otherOwner(r):
		return 0, errDenied
	}
	checked, err := takeChecksum(r)
	if err != nil || key != "" || r.Method != http.MethodPut && r.Method != http.MethodDelete {
		return 0, err
	}
	body, err := io.ReadAll(r.Body)
	if err != nil {
		return 0, err
	}
	if creates {
		return 0, located(r, body)
	}
	return s.changeBucket(bucket, r.Method+" "+r.URL.Query().Encode(), body, checked)
}

// takeChecksum checks the CRC32 that SDKs add, removes the headers that gofakes3 would store, and reports whether the body has a checksum.
func takeChecksum(r *http.Request) (bool, error) {
	sum := r.Header.Get("X-Amz-Checksum-Crc32")
	for _, name := range []string{"Checksum-Crc32", "Checksum-Mode", "Sdk-Checksum-Algorithm", "Expected-Bucket-Owner"} {
		r.Header.Del("X-Amz-" + name)
	}
	if sum == "" {
		return r.Header.Get("Content-Md5") != "" || hasChecksum(r.Header), nil
	}
	body, err := io.ReadAll(r.Body)
	if err != nil {
		return false, err
	}
	r.Body = io.NopCloser(bytes.NewReader(body))
	if sum != base64.StdEncoding.EncodeToString(binary.BigEndian.AppendUint32(nil, crc32.ChecksumIEEE(body))) {
		return false, &refusal{http.StatusBadRequest, "BadDigest"}
	}
	return true, nil
}

// located checks that a new bucket names the region for which the request is signed. For us-east-1 it names none (SDK, CreateBucket).
func located(r *http.Request, body []byte) error {
	var in struct{ LocationConstraint string }
	if len(body) > 0 && xml.Unmarshal(body, &in) != nil {
		return &refusal{http.StatusBadRequest, "MalformedXML"}
	}
	switch in.LocationConstraint {
	case "us-east-1":
		return &refusal{http.StatusBadRequest, "InvalidLocationConstraint"}
	case "":
		in.LocationConstraint = "us-east-1"
	}
	if !strings.Contains(r.Header.Get("Authorization"), "/"+in.LocationConstraint+"/s3/") {
		return &refusal{http.StatusBadRequest, "IllegalLocationConstraintException"}
	}
	return nil
}

// changeBucket deletes a bucket or changes who may read it; what is the method and the query.
func (s *Server) changeBucket(bucket, what string, body []byte, checked bool) (int, error) {
	account := s.account()
	s.mu.Lock()
	defer s.mu.Unlock()
	access := s.public[bucket]
	switch {
	case !s.has(bucket):
		return 0, errNoBucket
	case what == "DELETE ":
		if s.back.DeleteBucket(bucket) != nil {
			return 0, &refusal{http.StatusConflict, "BucketNotEmpty"}
		}
		delete(s.public, bucket)
		return http.StatusNoContent, nil
	case what != "PUT policy=" && what != "PUT publicAccessBlock=":
		return 0, &refusal{http.StatusNotImplemented, "NotImplemented"}
	case !checked: // the API model demands one
		return 0, &refusal{http.StatusBadRequest, "InvalidRequest"}
	case what == "PUT policy=":
		policy, public, ok := bucketPolicy(bucket, body)
		if !ok {
			return 0, &refusal{http.StatusBadRequest, "MalformedPolicy"}
		}
		if public && (account.BlockPublicPolicy || !access.policiesAllowed) {
			return 0, errDenied
		}
		access.policy = policy
		s.public[bucket] = access
		return http.StatusNoContent, nil
	}
	var in struct{ BlockPublicPolicy, RestrictPublicBuckets bool }
	if xml.Unmarshal(body, &in) != nil {
		return 0, &refusal{http.StatusBadRequest, "MalformedXML"}
	}
	access.policiesAllowed, access.unrestricted = !in.BlockPublicPolicy, !in.RestrictPublicBuckets
	s.public[bucket] = access
	return http.StatusOK, nil
}

// bucketPolicy reads a policy, which may name no other bucket, and reports whether it allows something to everybody.
func bucketPolicy(bucket string, body []byte) (p iam.Policy, public, ok bool) {
	p, err := iam.ParseBucket(body)
	if err != nil {
		return p, false, false
	}
	for _, s := range p.Statement {
		if slices.ContainsFunc(s.Resource, func(r string) bool { return !strings.HasPrefix(r+"/", arn+bucket+"/") }) {
			return p, false, false
		}
		public = public || s.Effect == "Allow" && s.Principal.Everybody()
	}
	return p, public, true
}
