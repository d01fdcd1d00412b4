package aws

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

// fromFactory reports whether an image's URL is one of the configured Image Factory.
func (i *images) fromFactory(image string) bool {
	if i.factory == "" {
		return true
	}
	base, err := url.Parse(i.factory)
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

// download starts to read an image.
func (i *images) download(ctx context.Context, from string) (io.ReadCloser, error) {
	const op = "download image"
	if !i.fromFactory(from) { // the URL is from a tag, which may have been changed
		return nil, fault.New(fault.Invalid, op, "the image's URL does not lead to %s", i.factory)
	}
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, from, nil)
	if err != nil {
		return nil, fault.New(fault.Invalid, op, "the image's URL is not valid")
	}
	resp, err := i.plain.Do(req)
	if err != nil {
		return nil, fault.New(fault.Unavailable, op, "%s", describe(err))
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

// openDisk starts to read the disk in an image, which it decompresses.
func (i *images) openDisk(ctx context.Context, op, from string) (io.ReadCloser, error) {
	body, err := i.download(ctx, from)
	if err != nil || format(from) != ".raw.gz" {
		return body, err
	}
	z, err := gzip.NewReader(body)
	if err != nil {
		_ = body.Close() // only read from
		return nil, imageReadError(op, err)
	}
	return struct {
		io.Reader
		io.Closer
	}{z, body}, nil
}

// imageReadError returns the error for an image that cannot be read. It is Invalid if the image
// has another format, and Unavailable if the download ended early.
func imageReadError(op string, err error) error {
	if errors.Is(err, gzip.ErrHeader) || errors.Is(err, gzip.ErrChecksum) {
		return fault.New(fault.Invalid, op, "the image is not in the format of its name")
	}
	return fault.New(fault.Unavailable, op, "the download ended early: %s", describe(err))
}
