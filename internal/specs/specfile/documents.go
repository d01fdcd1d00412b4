package specfile

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net/http"
	"path"
	"time"

	"github.com/ichor-project/ichor/internal/base/download"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/cluster/decode"
	"github.com/ichor-project/ichor/internal/specs/check"
)

// fetchTimeout bounds the download of one document.
const fetchTimeout = time.Minute

// Beside returns the files that a spec in a folder of files can name: by paths relative to that folder, which do
// not lead out of files.
func Beside(files fs.FS, folder string) Folder { return beside{files, folder} }

type beside struct {
	files  fs.FS
	folder string
}

// PathOf implements Folder.
func (b beside) PathOf(name string) string { return path.Join(b.folder, name) }

// Open implements fs.FS.
func (b beside) Open(name string) (fs.File, error) {
	full := path.Join(b.folder, name)
	if path.IsAbs(name) || !fs.ValidPath(full) {
		return nil, &fs.PathError{Op: "open", Path: name, Err: errors.New("the path leads out of the repository")}
	}
	return b.files.Open(full)
}

// load adds a document to a spec, or says why it cannot be read. A pinned document that the cluster has in the store is not
// downloaded from the same URL again. Another URL is asked, since its digest may have been forgotten, but it need not answer.
func (r Reader) load(ctx context.Context, l *Loaded, s cluster.NamedSource) (why string) {
	stored := func(key, sum string) []byte {
		if r.Stored == nil {
			return nil
		}
		body, err := r.Stored(ctx, cluster.Source{Ref: key, SHA256: sum})
		if err != nil {
			return nil
		}
		return body
	}
	var had []byte
	key := cluster.BodyPrefix(l.Cluster.Metadata.Name) + s.Source.SHA256
	if s.Source.URL != "" && s.Source.SHA256 != "" {
		had = stored(key, s.Source.SHA256)
	}
	if had != nil && stored(cluster.OriginKey(key), cluster.Digest(origin(s.Source.URL))) != nil {
		l.Documents[s.Field] = had
		return ""
	}
	body, err := r.document(ctx, *s.Source)
	switch {
	case err != nil && had != nil:
		l.Documents[s.Field] = had
	case r.SkipUnreachable && errors.As(err, new(unreachableError)):
		l.Unread = true
		l.Warnings.Add(s.Field, "was not checked: it %v", err)
	case err != nil:
		l.Unread, why = l.Unread || s.Source.URL != "", err.Error()
	case body != nil:
		l.Documents[s.Field] = body
		if s.Source.URL != "" {
			l.Downloaded = append(l.Downloaded, s.Field)
		}
	}
	return why
}

// origin is what the store keeps of a URL, which may contain secrets.
func origin(url string) []byte { return []byte(cluster.Digest([]byte(url))) }

// document returns a document in the form in which it is stored, or why it cannot be read. The reason has
// neither content nor URLs, which may contain secrets. For references it returns nothing.
func (r Reader) document(ctx context.Context, s cluster.Source) (body []byte, err error) {
	raw, err := r.raw(ctx, s)
	if err != nil || raw == nil || len(raw) > check.MaxBody {
		return raw, err
	}
	var pinned func(sum string) bool
	if s.SHA256 != "" {
		pinned = func(sum string) bool { return sum == s.SHA256 }
	}
	body, bad := cluster.CanonicalBody(raw, pinned)
	if bad != nil {
		return nil, errors.New(cmp.Or(decode.ForeignFile(raw), "the document cannot be read: "+bad.String()))
	}
	if p := decode.Expansion(body); p != nil {
		return nil, errors.New("in the document, " + p.String())
	}
	return body, nil
}

func (r Reader) raw(ctx context.Context, s cluster.Source) (body []byte, err error) {
	switch {
	case s.Inline != "":
		return []byte(s.Inline), nil
	case s.File != "":
		f, err := r.Files.Open(s.File)
		if err != nil {
			return nil, fmt.Errorf("cannot be read: %w", err)
		}
		defer func() { _ = f.Close() }() // opened for reading
		body, err := io.ReadAll(io.LimitReader(f, check.MaxBody+1))
		if err != nil {
			return nil, fmt.Errorf("cannot be read: %w", err)
		}
		return body, nil
	case s.URL != "":
		return r.Shared.download(ctx, downloadKey{url: s.URL, policy: r.Policy.key()}, func() ([]byte, error) { return r.fetch(ctx, s.URL) })
	}
	return nil, nil
}

// unreachableError says that the host of a URL has given no complete answer.
type unreachableError struct {
	host  string
	cause error
}

func (e unreachableError) Error() string {
	return fmt.Sprintf("cannot be fetched from %s: %v", e.host, e.cause)
}

func (r Reader) fetch(ctx context.Context, address string) (body []byte, err error) {
	limit := fetchTimeout
	if end, ok := ctx.Deadline(); ok { // servers that hang leave time for the specs after this one
		limit = min(limit, time.Until(end)/5)
	}
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, address, nil)
	if err != nil {
		return nil, errors.New("cannot be fetched: the URL is malformed")
	}
	if r.Shared.isSilent(req.URL.Host) {
		return nil, unreachableError{req.URL.Host, errors.New("it does not answer in time")}
	}
	defer func() {
		if err != nil && ctx.Err() != nil {
			r.Shared.noteSilent(req.URL.Host)
		}
	}()
	resp, err := download.Do(req, r.Policy.allowsURL)
	if err != nil {
		return nil, unreachableError{req.URL.Host, err}
	}
	defer resp.Body.Close()
	if resp.StatusCode != http.StatusOK {
		return nil, fmt.Errorf("cannot be fetched: %s answers %s", req.URL.Host, resp.Status)
	}
	body, err = io.ReadAll(io.LimitReader(resp.Body, check.MaxBody+1))
	if err != nil {
		return nil, unreachableError{req.URL.Host, err}
	}
	return body, nil
}
