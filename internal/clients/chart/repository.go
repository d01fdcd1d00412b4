package chart

import (
	"context"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"sync"

	"go.yaml.in/yaml/v4"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/model/cluster"
)

// repositoryIndex is the part of index.yaml that is needed.
type repositoryIndex struct {
	Entries map[string][]indexEntry `yaml:"entries"`
}

type indexEntry struct {
	Version string   `yaml:"version"`
	URLs    []string `yaml:"urls"`
	// Digest of the archive; older repositories write sha256: before it, or nothing.
	Digest string `yaml:"digest"`
}

// chart reads a chart from a repository with an index.
func (s server) chart(ctx context.Context, base *url.URL, from cluster.Chart) ([]byte, error) {
	body, err := s.read(ctx, base.JoinPath("index.yaml"), maxIndex, "there is no index.yaml at the URL of its repository")
	if err != nil {
		return nil, err
	}
	entry, err := findEntry(body, from)
	if err != nil {
		return nil, err
	}
	at, err := url.Parse(entry.URLs[0])
	if err != nil {
		return nil, fault.New(fault.Invalid, opFetch, "its repository has a malformed URL for %s", from)
	}
	at = base.JoinPath("/").ResolveReference(at)
	switch {
	case at.Scheme == "oci":
		return nil, fault.New(fault.Invalid, opFetch, "its repository refers to the registry %s; name that one, with oci://", at.Host)
	case base.Scheme == "https" && at.Scheme != "https":
		return nil, fault.New(fault.Invalid, opFetch, "its repository uses https, but refers to an archive without https")
	}
	archive, err := s.read(ctx, at, maxArchive, "its repository lists "+from.String()+" but does not have it")
	if err != nil {
		return nil, err
	}
	if want := strings.TrimPrefix(entry.Digest, "sha256:"); want != "" && !strings.EqualFold(want, cluster.Digest(archive)) {
		return nil, fault.New(fault.Invalid, opFetch, "the archive of %s does not match the digest in its repository's index", from)
	}
	return archive, nil
}

// decoding lets one index be decoded at a time, which takes many times its size in memory.
var decoding sync.Mutex

func findEntry(body []byte, from cluster.Chart) (indexEntry, error) {
	decoding.Lock()
	defer decoding.Unlock()
	var index repositoryIndex
	if err := yaml.Unmarshal(body, &index); err != nil {
		return indexEntry{}, fault.New(fault.Invalid, opFetch, "index.yaml of its repository is not YAML")
	}
	return index.find(from)
}

func (i repositoryIndex) find(from cluster.Chart) (indexEntry, error) {
	entries := i.Entries[from.Name]
	if len(entries) == 0 {
		return indexEntry{}, fault.New(fault.Invalid, opFetch, "its repository has no chart %s", from.Name)
	}
	// Some repositories write a v before versions, and people leave it out.
	for _, same := range []func(string) bool{
		func(v string) bool { return v == from.Version },
		func(v string) bool { return strings.TrimPrefix(v, "v") == strings.TrimPrefix(from.Version, "v") },
	} {
		if at := slices.IndexFunc(entries, func(e indexEntry) bool { return same(e.Version) && len(e.URLs) > 0 }); at >= 0 {
			return entries[at], nil
		}
	}
	return indexEntry{}, fault.New(fault.Invalid, opFetch, "its repository has no version %s of chart %s; the first in its list is %s", from.Version, from.Name,
		entries[0].Version)
}

// read requests a file. The login is sent to the host of the repository only.
func (s server) read(ctx context.Context, at *url.URL, most int64, missing string) ([]byte, error) {
	req := (&http.Request{Method: http.MethodGet, URL: at, Header: http.Header{}}).WithContext(ctx)
	if user, password, ok := s.basic(); ok && at.Host == s.host {
		req.SetBasicAuth(user, password)
	}
	resp, err := s.RoundTrip(req)
	if err != nil {
		return nil, err
	}
	defer resp.Body.Close()
	if resp.StatusCode != http.StatusOK {
		return nil, refusal(resp.Request.URL.Host, resp.StatusCode, missing)
	}
	return readAll(resp.Body, most, "what "+resp.Request.URL.Host+" sends")
}
