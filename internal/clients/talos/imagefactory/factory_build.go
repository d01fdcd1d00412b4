package imagefactory

import (
	"context"
	"net/http"
	"strings"
	"time"

	"github.com/siderolabs/image-factory/pkg/client"

	"github.com/ichor-project/ichor/internal/base/fault"
)

// imageTimeout bounds the build of a disk image. It is the factory's own bound.
const imageTimeout = 20 * time.Minute

// BuildImage has the factory build the image that AssetURL named, and returns when it
// can be downloaded at once. A factory sends no byte before an image is built, and a
// cloud that imports it does not wait for that long. An address elsewhere is left alone.
// Errors: Invalid when there is no such image, Unavailable and RateLimited when the
// factory does not serve.
func (f Factory) BuildImage(ctx context.Context, url string) error {
	if !strings.HasPrefix(url, f.base()+"/") {
		return nil
	}
	return f.requireBuilt(ctx, "build the image", url, imageTimeout, "image "+url)
}

// requireBuilt asks the factory for the head of something, which it builds for this if it has
// never done so.
func (f Factory) requireBuilt(ctx context.Context, op, url string, most time.Duration, what string) error {
	ctx, cancel := context.WithTimeout(ctx, most)
	defer cancel()
	req, err := http.NewRequestWithContext(ctx, http.MethodHead, url, nil)
	if err != nil {
		return fault.New(fault.Invalid, op, "%q is not an address", url)
	}
	h := f.withoutTimeout()
	// The factory sends to the store that holds what it has built; that it does is the
	// answer.
	h.CheckRedirect = func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse }
	resp, err := h.Do(req)
	if err != nil {
		return factoryError(op, err)
	}
	if err := resp.Body.Close(); err != nil {
		return factoryError(op, err)
	}
	if resp.StatusCode < http.StatusBadRequest {
		return nil
	}
	out := factoryError(op, &client.HTTPError{Code: resp.StatusCode, Message: http.StatusText(resp.StatusCode)})
	return fault.Refine(out, func(e *fault.Error) {
		if e.Kind == fault.Invalid {
			e.Message = "the image factory has no " + what
		}
	})
}
