//go:build !slim

package gitsource

import (
	"bytes"
	"context"
	"crypto/ecdsa"
	"crypto/ed25519"
	"crypto/elliptic"
	"crypto/rand"
	"encoding/pem"
	"fmt"
	"io"
	"io/fs"
	"net"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"runtime"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/go-git/go-git/v5/plumbing/filemode"
	"github.com/go-git/go-git/v5/plumbing/object"
	"github.com/google/go-cmp/cmp"
	"golang.org/x/crypto/ssh"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/secrets"
	"github.com/ichor-project/ichor/testsuite/gitserver"
)

const token = "token-4711"

func serve(t *testing.T) (*gitserver.Server, Branch) {
	t.Helper()
	s, err := gitserver.Start(t.Context(), t.TempDir(), token)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := s.Close(); err != nil {
			t.Error(err)
		}
	})
	return s, Branch{URL: s.URL, Name: "main", Login: secrets.NewValue([]byte(token + "\n"))}
}

func push(t *testing.T, s *gitserver.Server, files map[string]string) string {
	t.Helper()
	id, err := s.Push(t.Context(), files)
	if err != nil {
		t.Fatal(err)
	}
	return id
}

func gitRun(t *testing.T, s *gitserver.Server, args ...string) string {
	t.Helper()
	out, err := s.Git(t.Context(), args...)
	if err != nil {
		t.Fatal(err)
	}
	return out
}

func wantKind(t *testing.T, what string, err error, want fault.Kind, words ...string) {
	t.Helper()
	if fault.KindOf(err) != want {
		t.Errorf("%s: %v (%s), want %s", what, err, fault.KindOf(err), want)
		return
	}
	for _, w := range words {
		if !strings.Contains(err.Error(), w) {
			t.Errorf("%s: %v, want %q", what, err, w)
		}
	}
}

func TestFilesOfTheNewestCommit(t *testing.T) {
	s, b := serve(t)
	push(t, s, map[string]string{"clusters/a.yaml": "old"})
	gitRun(t, s, "config", "core.symlinks", "true")
	id := push(t, s, map[string]string{"clusters/a.yaml": "new", "clusters/prod/b.yaml": "b", "README": "r"})
	head, err := b.Head(t.Context())
	if err != nil || head != id {
		t.Fatalf("the head is %s, %v; want %s", head, err, id)
	}
	c, err := b.Read(t.Context())
	if err != nil || c.ID != id || c.Author != "Test" || c.Subject != "Change the fleet" || c.Time.IsZero() {
		t.Fatalf("%+v, %v", c, err)
	}
	for folder, want := range map[string][]string{
		"":              {"README", "clusters/a.yaml", "clusters/prod/b.yaml"},
		"clusters":      {"clusters/a.yaml", "clusters/prod/b.yaml"},
		"clusters/prod": {"clusters/prod/b.yaml"},
		"none":          nil,
	} {
		got, _, err := c.Files.List(folder)
		slices.Sort(got)
		if diff := cmp.Diff(want, got); diff != "" || err != nil {
			t.Errorf("%q: %v\n%s", folder, err, diff)
		}
	}
	text, err := fs.ReadFile(c.Files, "clusters/a.yaml")
	if err != nil || string(text) != "new" {
		t.Errorf("the file has %q, %v", text, err)
	}
	for _, name := range []string{"clusters", "none.yaml", "clusters/none.yaml", "../a", "/README"} {
		if f, err := c.Files.Open(name); err == nil {
			t.Errorf("%s was opened: %v", name, f)
		}
	}
}

func TestOddEntries(t *testing.T) {
	s, b := serve(t)
	id := push(t, s, map[string]string{"clusters/Icon\r": "i", "clusters/a\t.yaml": "a", "clusters/b.yaml": "b"})
	blob := gitRun(t, s, "rev-parse", "HEAD:clusters/b.yaml")
	gitRun(t, s, "update-index", "--add", "--cacheinfo", "120000,"+blob+",clusters/link.yaml", "--cacheinfo", "160000,"+id+",clusters/module")
	gitRun(t, s, "commit", "--quiet", "--message", "Add a link and a submodule")
	gitRun(t, s, "push", "--quiet", "origin", "HEAD:main")
	c, err := b.Read(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	for folder, want := range map[string][2][]string{
		"clusters":             {{"clusters/Icon\r", "clusters/a\t.yaml", "clusters/b.yaml"}, {"clusters/link.yaml", "clusters/module"}},
		"clusters/module/prod": {nil, {"clusters/module"}},
	} {
		regular, others, err := c.Files.List(folder)
		if diff := cmp.Diff(want, [2][]string{regular, others}); diff != "" || err != nil {
			t.Errorf("%s: %v\n%s", folder, err, diff)
		}
	}
	if text, err := fs.ReadFile(c.Files, "clusters/a\t.yaml"); err != nil || string(text) != "a" {
		t.Errorf("the file has %q, %v", text, err)
	}
	for _, name := range []string{"clusters/link.yaml", "clusters/module/a", "clusters/b.yaml/b.yaml"} {
		if _, err := c.Files.Open(name); err == nil {
			t.Errorf("%s was opened", name)
		}
	}
}

func TestOnlyDescendantsAreRead(t *testing.T) {
	s, b := serve(t)
	first := push(t, s, map[string]string{"a": "1"})
	second := push(t, s, map[string]string{"a": "2"})
	if c, err := b.Read(t.Context(), second); err != nil || c.ID != second {
		t.Errorf("the same commit: %+v, %v", c, err)
	}
	var last string
	for i := range depths[2] + 5 { // more than are fetched at first
		last = push(t, s, map[string]string{"a": fmt.Sprint("x", i)})
	}
	if c, err := b.Read(t.Context(), first); err != nil || c.ID != last {
		t.Errorf("a descendant: %+v, %v", c, err)
	}

	gitRun(t, s, "reset", "--quiet", "--hard", first)
	other := push(t, s, map[string]string{"a": "3"})
	c, err := b.Read(t.Context(), second)
	wantKind(t, "rewritten", err, fault.Conflict, "was rewritten", other[:7], second[:7])
	if c.ID != other || c.Files != nil {
		t.Errorf("the refused commit is %+v", c)
	}
	if c, err := b.Read(t.Context(), second, other[:7]); err != nil || c.ID != other {
		t.Errorf("rewritten and accepted: %+v, %v", c, err)
	}
	gitRun(t, s, "reset", "--quiet", "--hard", first)
	gitRun(t, s, "push", "--quiet", "--force", "origin", "HEAD:main")
	_, err = b.Read(t.Context(), second)
	wantKind(t, "back to an older commit", err, fault.Conflict)
}

func TestRepositoriesThatCannotBeRead(t *testing.T) {
	s, b := serve(t)
	_, err := b.Head(t.Context())
	wantKind(t, "empty", err, fault.NotFound)
	push(t, s, map[string]string{"a": "1"})
	for name, tc := range map[string]struct {
		change func(*Branch)
		want   fault.Kind
	}{
		"wrong branch":     {func(b *Branch) { b.Name = "none" }, fault.NotFound},
		"wrong repository": {func(b *Branch) { b.URL = strings.Replace(b.URL, "fleet", "none", 1) }, fault.NotFound},
		"wrong token":      {func(b *Branch) { b.Login = secrets.NewValue([]byte("wrong-4712")) }, fault.Unauthorized},
		"no token":         {func(b *Branch) { b.Login = secrets.Value{} }, fault.Unauthorized},
		"another protocol": {func(b *Branch) { b.URL = "file://" + t.TempDir() }, fault.Invalid},
	} {
		other := b
		tc.change(&other)
		_, err := other.Head(t.Context())
		wantKind(t, name, err, tc.want)
		_, err = other.Read(t.Context())
		wantKind(t, name, err, tc.want)
		if err != nil && strings.Contains(err.Error(), "471") {
			t.Errorf("%s: the token is in the error: %v", name, err)
		}
	}
	s.Away(true)
	_, err = b.Head(t.Context())
	wantKind(t, "away", err, fault.Unavailable)
	s.Away(false)
}

func TestTooLargeRepositories(t *testing.T) {
	const limit, large = 1 << 20, 48 << 20
	s, b := serve(t)
	first := push(t, s, map[string]string{"a": "1"})
	push(t, s, map[string]string{"large": strings.Repeat("x", large)})
	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	_, err := b.read(t.Context(), limit, []string{first})
	runtime.ReadMemStats(&after)
	wantKind(t, "too large", err, fault.Quota)
	if n := after.TotalAlloc - before.TotalAlloc; n > large/2 {
		t.Errorf("%d bytes were allocated", n)
	}
	// Files of earlier commits do not count, also as differences to each other.
	push(t, s, map[string]string{"large": ""})
	var last string
	text := strings.Repeat("a line of a rendered addon\n", limit/4/27)
	for i := range 12 {
		last = push(t, s, map[string]string{"a": fmt.Sprint(text, i), "b": fmt.Sprint(i, text)})
	}
	c, err := b.read(t.Context(), limit, []string{first})
	if err != nil || c.ID != last {
		t.Fatalf("after the large file is gone: %+v, %v", c, err)
	}
	for name, want := range map[string]string{"a": fmt.Sprint(text, 11), "b": fmt.Sprint(11, text)} {
		if got, err := fs.ReadFile(c.Files, name); err != nil || string(got) != want {
			t.Errorf("%s has %d bytes, %v", name, len(got), err)
		}
	}

	// The newest commit fits, and the commits before it do not.
	last = push(t, s, map[string]string{"a": "1", "b": ""})
	c, err = b.read(t.Context(), 4000, []string{first})
	wantKind(t, "long history", err, fault.Conflict, "within 5 commits", last[:7], first[:7])
	if c.ID != last {
		t.Errorf("the refused commit is %+v, want %s", c, last)
	}
	if c, err := b.read(t.Context(), 4000, []string{first, last[:7]}); err != nil || c.ID != last {
		t.Errorf("accepted: %+v, %v", c, err)
	}
}

func TestALargeHistoryIsNotDownloadedToItsEnd(t *testing.T) {
	const limit = 64 << 10
	s, b := serve(t)
	var noise strings.Builder
	for noise.Len() < 8*limit {
		noise.WriteString(rand.Text())
	}
	push(t, s, map[string]string{"a": "oldest"})
	push(t, s, map[string]string{"a": noise.String(), "b": "after it in the pack"})
	push(t, s, map[string]string{"a": "1", "b": ""})
	for range recentCommits {
		gitRun(t, s, "commit", "--quiet", "--allow-empty", "--message", "Change nothing")
	}
	last := push(t, s, map[string]string{"a": "2"})
	_, err := b.read(t.Context(), limit, []string{strings.Repeat("0", 40)})
	wantKind(t, "rewritten", err, fault.Conflict, "within 50 commits", last[:7])
}

// Folders with the same content are one object, so a small commit can have any number of paths.
func TestTooManyPaths(t *testing.T) {
	s := newStorage(maxBytes)
	entry := object.TreeEntry{Mode: filemode.Regular, Hash: [20]byte{1}}
	var tree *object.Tree
	for range 5 {
		tree = &object.Tree{}
		for i := range 10 {
			entry.Name = fmt.Sprint(i, strings.Repeat("x", 200))
			tree.Entries = append(tree.Entries, entry)
		}
		o := s.NewEncodedObject()
		if err := tree.Encode(o); err != nil {
			t.Fatal(err)
		}
		id, err := s.SetEncodedObject(o)
		if err != nil {
			t.Fatal(err)
		}
		entry = object.TreeEntry{Mode: filemode.Dir, Hash: id}
	}
	_, _, err := files{s, tree}.List("")
	wantKind(t, "100000 long paths", err, fault.Quota)
}

// Azure DevOps answers 400 to a fetch without multi_ack.
func TestServersThatNeedMultiAck(t *testing.T) {
	s, b := serve(t)
	first := push(t, s, map[string]string{"a": "1"})
	push(t, s, map[string]string{"a": "2"})
	last := push(t, s, map[string]string{"a": "3"})
	at, err := url.Parse(b.URL)
	if err != nil {
		t.Fatal(err)
	}
	proxy := httputil.NewSingleHostReverseProxy(&url.URL{Scheme: at.Scheme, Host: at.Host})
	azure := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		body, err := io.ReadAll(r.Body)
		if err != nil || r.Method == http.MethodPost && !bytes.Contains(body, []byte("multi_ack")) {
			http.Error(w, "clients must support multi_ack", http.StatusBadRequest)
			return
		}
		r.Body = io.NopCloser(bytes.NewReader(body))
		proxy.ServeHTTP(w, r)
	}))
	defer azure.Close()
	b.URL = azure.URL + at.Path
	if c, err := b.Read(t.Context(), first); err != nil || c.ID != last {
		t.Errorf("%+v, %v; want %s", c, err, last)
	}
}

func TestSSH(t *testing.T) {
	s, b := serve(t)
	id := push(t, s, map[string]string{"a": "1"})
	_, private, err := ed25519.GenerateKey(rand.Reader)
	if err != nil {
		t.Fatal(err)
	}
	block, err := ssh.MarshalPrivateKey(private, "deploy key")
	if err != nil {
		t.Fatal(err)
	}
	client, err := ssh.NewSignerFromKey(private)
	if err != nil {
		t.Fatal(err)
	}
	// Clients prefer the host's other key, which is not among the known ones.
	other, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		t.Fatal(err)
	}
	preferred, err := ssh.NewSignerFromKey(other)
	if err != nil {
		t.Fatal(err)
	}
	host, known := sshKey(t)
	b.URL, err = s.ServeSSH(t.Context(), client.PublicKey(), preferred, host)
	if err != nil {
		t.Fatal(err)
	}
	at, err := url.Parse(b.URL)
	if err != nil {
		t.Fatal(err)
	}
	name := "[" + at.Hostname() + "]:" + at.Port()
	b.Login, b.KnownHosts = secrets.NewValue(pem.EncodeToMemory(block)), name+" "+known+"\n"
	if head, err := b.Head(t.Context()); err != nil || head != id {
		t.Errorf("the head is %s, %v; want %s", head, err, id)
	}
	last := push(t, s, map[string]string{"a": "2"})
	if c, err := b.Read(t.Context(), id); err != nil || c.ID != last {
		t.Errorf("%+v, %v; want %s", c, err, last)
	}

	wrong := b
	_, stranger := sshKey(t)
	wrong.KnownHosts = name + " " + stranger
	_, err = wrong.Head(t.Context())
	wantKind(t, "host key does not match", err, fault.Unavailable, "host key")
	wrong = b
	if block, err = ssh.MarshalPrivateKey(other, ""); err != nil {
		t.Fatal(err)
	}
	wrong.Login = secrets.NewValue(pem.EncodeToMemory(block))
	_, err = wrong.Head(t.Context())
	wantKind(t, "another key", err, fault.Unavailable, "unable to authenticate")
	wrong.Login = secrets.NewValue([]byte(token))
	_, err = wrong.Head(t.Context())
	wantKind(t, "no key", err, fault.Unauthorized, "not a private key")
}

// A server may accept connections and say nothing.
func TestSilentServer(t *testing.T) {
	var listen net.ListenConfig
	l, err := listen.Listen(t.Context(), "tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = l.Close() })
	_, private, err := ed25519.GenerateKey(rand.Reader)
	if err != nil {
		t.Fatal(err)
	}
	block, err := ssh.MarshalPrivateKey(private, "")
	if err != nil {
		t.Fatal(err)
	}
	_, known := sshKey(t)
	address := l.Addr().(*net.TCPAddr)
	b := Branch{Name: "main", Login: secrets.NewValue(pem.EncodeToMemory(block)), KnownHosts: fmt.Sprintf("[127.0.0.1]:%d %s", address.Port, known)}
	for _, scheme := range []string{"http", "ssh"} {
		b.URL = scheme + "://" + address.String() + "/fleet.git"
		ctx, cancel := context.WithTimeout(t.Context(), 100*time.Millisecond)
		_, err := b.Head(ctx)
		wantKind(t, scheme, err, fault.Unavailable, "did not answer in time")
		_, err = b.Read(ctx)
		wantKind(t, scheme, err, fault.Unavailable, "did not answer in time")
		cancel()
	}
}

func TestHostKeys(t *testing.T) {
	_, a := sshKey(t)
	_, b := sshKey(t)
	text := "# git.example.com:22 SSH-2.0\ngit.example.com " + a + "\n[git.example.com]:2222 " + b + "\n"
	for host, want := range map[string]string{"git.example.com": a, "[git.example.com]:2222": b, "other.example.com": ""} {
		keys, err := hostKeys(text, host)
		if want == "" {
			wantKind(t, host, err, fault.Invalid, "ssh-keyscan")
			continue
		}
		if err != nil || len(keys) != 1 || strings.TrimSpace(string(ssh.MarshalAuthorizedKey(keys[0]))) != want {
			t.Errorf("%s: %v, %v", host, keys, err)
		}
	}
}
