package httpcall

import (
	"compress/gzip"
	"context"
	"errors"
	"io"
	"net/http"
	"net/url"
	"strings"

	"github.com/ichor-project/ichor/internal/base/fault"
)

// Factory downloads images for clouds that cannot fetch them. It sends no credentials.
type Factory struct {
	// URL is that of the Image Factory; empty allows any.
	URL       string
	Transport http.RoundTripper
}

// Has reports whether an image's URL is one of the factory.
func (f Factory) Has(image string) bool {
	if f.URL == "" {
		return true
	}
	base, err := url.Parse(f.URL)
	if err != nil {
		return false
	}
	u, err := url.Parse(image)
	return err == nil && u.Scheme == base.Scheme && u.Host == base.Host && u.User == nil && strings.HasPrefix(u.Path, strings.TrimSuffix(base.Path, "/")+"/")
}

// maxRedirects is the number of redirects that a download follows.
const maxRedirects = 5

// checkRedirect lets the factory redirect a download to its storage, which is on another host (a
// bucket, a content delivery network). From an encrypted connection it allows only encrypted
// ones, so that a redirect cannot reach unencrypted services in the worker's network.
func checkRedirect(req *http.Request, via []*http.Request) error {
	switch {
	case len(via) > maxRedirects:
		return errors.New("the factory redirects too often")
	case req.URL.Scheme != "https" && via[0].URL.Scheme == "https":
		return errors.New("the factory redirects to an unencrypted address")
	}
	return nil
}

// Download starts to read an image. The error is Invalid if the factory does not have it.
func (f Factory) Download(ctx context.Context, from string) (io.ReadCloser, error) {
	const op = "download image"
	if !f.Has(from) { // the URL is from a tag, which may have been changed
		return nil, fault.New(fault.Invalid, op, "the image's URL does not lead to %s", f.URL)
	}
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, from, nil)
	if err != nil {
		return nil, fault.New(fault.Invalid, op, "the image's URL is not valid")
	}
	resp, err := (&http.Client{Transport: f.Transport, CheckRedirect: checkRedirect}).Do(req)
	if failed, ok := errors.AsType[*url.Error](err); ok {
		err = failed.Err // the URL of a redirect may be signed
	}
	if err != nil {
		return nil, fault.New(fault.Unavailable, op, "%s", Describe(err))
	}
	if resp.StatusCode == http.StatusOK {
		return resp.Body, nil
	}
	_ = resp.Body.Close() // nothing is read from it
	kind := fault.Unavailable
	if s := resp.StatusCode; s >= 400 && s < 500 && s != http.StatusRequestTimeout && s != http.StatusTooManyRequests {
		kind = fault.Invalid
	}
	return nil, fault.New(kind, op, "expected HTTP 200, got HTTP %d", resp.StatusCode)
}

// OpenDisk starts to read the disk in an image, which it decompresses if its name ends with ".gz".
func (f Factory) OpenDisk(ctx context.Context, op, from string) (io.ReadCloser, error) {
	body, err := f.Download(ctx, from)
	if name, _, _ := strings.Cut(from, "?"); err != nil || !strings.HasSuffix(name, ".gz") {
		return body, err
	}
	z, err := gzip.NewReader(body)
	if err != nil {
		_ = body.Close() // only read from
		return nil, DiskError(op, err)
	}
	return struct {
		io.Reader
		io.Closer
	}{z, body}, nil
}

// DiskError returns the error for a disk that cannot be read. It is Invalid if the image
// has another format, and Unavailable if the download ended early.
func DiskError(op string, err error) error {
	if errors.Is(err, gzip.ErrHeader) || errors.Is(err, gzip.ErrChecksum) {
		return fault.New(fault.Invalid, op, "the image is not in the format of its name")
	}
	return fault.New(fault.Unavailable, op, "the download ended early: %s", Describe(err))
}
