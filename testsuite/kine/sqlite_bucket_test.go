//go:build systems

package kine

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/secrets"
	"github.com/ichor-project/ichor/testsuite/seaweedfs"
)

func TestSQLiteProbe(t *testing.T) {
	t.Parallel()
	b := emptyBucket(t)
	must(t, b.Probe(t.Context()))
	good := b.at(b.gateway, seaweedfs.Writer)
	for _, c := range [][3]string{
		{seaweedfs.Writer + ":", "nobody:", "correct the key"},
		{canary, canary + "x", "correct the secret"},
		{seaweedfs.Writer + ":", seaweedfs.Reader + ":", "AccessDenied"},
		{"@" + seaweedfs.Bucket, "@other", "refuses to list"},
	} {
		db := secrets.Database{URL: secrets.NewValue([]byte(strings.Replace(good.URL.RevealString(), c[0], c[1], 1))), CA: good.CA}
		wantError(t, b.open(db, demo).Probe(t.Context()), fault.Invalid, c[2])
	}
	wantError(t, b.open(secrets.Database{URL: good.URL}, demo).Probe(t.Context()), fault.Invalid, cluster.KineCAField)
	b.gateway.Intercept(seaweedfs.NoDeletions)
	wantError(t, b.Probe(t.Context()), fault.Invalid, "refuses to delete")
	b.gateway.Intercept(seaweedfs.Away)
	wantError(t, b.Probe(t.Context()), fault.Unavailable, "does not answer")
	if left := b.objects(b.prefix + "/"); len(left) > 0 {
		t.Errorf("the probes have left %q", left)
	}
}

// The keys are more than one part of an upload.
func TestSQLiteKeysPassThroughGenerations(t *testing.T) {
	t.Parallel()
	want, random := []cluster.StoredKey{aNamespace}, rand.NewChaCha8([32]byte{})
	for i := range int64(12) {
		k := cluster.StoredKey{Key: fmt.Sprint("/registry/secrets/ü'%", i), Value: make([]byte, 1<<20), Created: 10 + i - i%2*8, Modified: 10 + i}
		k.Lease = i * 86400         // seconds, so that none expires during the test
		_, _ = random.Read(k.Value) // it never fails
		want = append(want, k)
	}
	b := newBucket(t, want[1:]...)
	_, err := b.Copy(t.Context(), 1, 10)
	must(t, errors.Join(err, b.Fill(t.Context(), 2, nil)))
	var got []cluster.StoredKey
	must(t, b.Read(t.Context(), 10, func(k cluster.StoredKey) error {
		got = append(got, k)
		return nil
	}))
	if !cmp.Equal(got, want, cmp.Comparer(slices.Equal[[]byte])) {
		t.Error("the copy has other keys")
	}
	if all, err := b.Generations(t.Context()); err != nil || !slices.Equal(all, []int{1, 2, 10}) {
		t.Errorf("generations %v: %v", all, err)
	}
	wantError(t, b.Verify(t.Context(), 2), fault.Invalid, "has no objects")
	wantError(t, b.Fill(t.Context(), 3, giving(nil)), fault.Invalid, "has no objects")
	n := b.serving(10)
	n.want(want[1].Key, string(want[1].Value))
	n.put(want[2].Key, "changed", want[2].Modified)
	b.await(10, want[2].Key, "changed")
}

func TestSQLiteDrop(t *testing.T) {
	t.Parallel()
	b := newBucket(t)
	ready := b.open(b.at(b.gateway, seaweedfs.Writer), other)
	must(t, errors.Join(ready.Fill(t.Context(), 1, giving([]cluster.StoredKey{aNamespace})), ready.Keep(t.Context()), ready.Drop(t.Context())))
	must(t, errors.Join(b.Drop(t.Context()), b.Drop(t.Context()), ready.Verify(t.Context(), 1)))
	if left := b.objects(b.folder(1)); len(left) > 0 {
		t.Errorf("%q are left", left)
	}
}

// Neither the worker nor a control plane takes a damaged replica.
func TestSQLiteDamagedReplica(t *testing.T) {
	t.Parallel()
	const first = "0000/0000000000000001-0000000000000001.ltx"
	rewrite := func(to string, change func([]byte) []byte) func(*bucket) error {
		return func(b *bucket) error {
			whole, err := s3.Get(t.Context(), b.folder(1)+first)
			must(b.t, err)
			return s3.Put(t.Context(), b.folder(1)+to, change(whole))
		}
	}
	for cause, damage := range map[string]func(*bucket) error{
		"is empty":     func(b *bucket) error { return s3.Delete(t.Context(), b.folder(1)) },
		"damaged file": rewrite(first, func(whole []byte) []byte { whole[len(whole)/2] ^= 1; return whole }),
		"lacks files":  rewrite("0000/0000000000000003-0000000000000003.ltx", slices.Clone),
		"ends before":  rewrite("final", func([]byte) []byte { return []byte("0000000000000002") }),
		"belongs to": func(b *bucket) error {
			err := b.open(b.at(b.gateway, seaweedfs.Writer), other).Fill(t.Context(), 1, giving([]cluster.StoredKey{aNamespace}))
			return errors.Join(err, s3.Copy(t.Context(), b.prefix+"/"+other.UID+"/1/", b.folder(1)))
		},
	} {
		t.Run(cause, func(t *testing.T) {
			t.Parallel()
			b := newBucket(t)
			must(t, damage(b))
			before := b.objects(b.prefix + "/")
			_, err := b.Copy(t.Context(), 1, 2)
			if wantError(t, err, fault.Invalid, cause); fault.ReasonOf(err) != fault.DamagedReplica {
				t.Errorf("the reason is %q", fault.ReasonOf(err))
			}
			n := b.node(1)
			n.start(n.db)
			n.wantRefusal("--snapshot", 1)
			if diff := cmp.Diff(before, b.objects(b.prefix+"/")); diff != "" {
				t.Error(diff)
			}
		})
	}
}

func TestSQLiteUploadsHaveAChecksum(t *testing.T) {
	t.Parallel()
	b := emptyBucket(t)
	b.gateway.Intercept(func(w http.ResponseWriter, r *http.Request, pass http.Handler) {
		if r.Method == http.MethodPut {
			r.Body = io.NopCloser(bytes.NewReader(make([]byte, r.ContentLength)))
		}
		pass.ServeHTTP(w, r)
	})
	wantError(t, b.Fill(t.Context(), 1, nil), fault.Unavailable, "fails to write")
}

// A file that ends early is damaged. A transfer that does so says nothing about it.
func TestSQLiteShortDownloads(t *testing.T) {
	t.Parallel()
	b := newBucket(t)
	for missing := 1; missing < 120; missing += 3 {
		for _, kind := range []fault.Kind{fault.Invalid, fault.Unavailable} {
			b.gateway.Intercept(func(w http.ResponseWriter, r *http.Request, pass http.Handler) {
				if !strings.HasSuffix(r.URL.Path, ".ltx") {
					pass.ServeHTTP(w, r)
					return
				}
				whole := httptest.NewRecorder()
				if pass.ServeHTTP(whole, r); kind == fault.Unavailable {
					w.Header().Set("Content-Length", fmt.Sprint(whole.Body.Len()))
				}
				_, _ = w.Write(whole.Body.Next(whole.Body.Len() - missing)) // the client notices
			})
			wantError(t, b.Verify(t.Context(), 1), kind, "")
		}
	}
}
