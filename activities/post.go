package activities

import (
	"context"
	"time"

	"github.com/ichor-project/ichor/internal/secrets"
)

// postTimeout limits one message to a webhook.
const postTimeout = 10 * time.Second

// Post sends a JSON document to a URL, with further headers. Its errors do not contain the URL, which may be a secret. Errors:
// Invalid when the server refuses the document, Unavailable when it did not take it, Ambiguous when that is not known.
type Post func(ctx context.Context, url string, headers map[string]string, body []byte) error

// PostForTime is a Post that returns the server's time from its answer, rounded down to the second; zero if the answer has none.
type PostForTime func(ctx context.Context, url string, headers map[string]string, body []byte) (time.Time, error)

// postRequest is a JSON document for a webhook, chat or other receiver.
type postRequest struct {
	url     string
	headers map[string]string
	body    []byte
}

// send posts a document within the time limit.
func (p Post) send(ctx context.Context, r postRequest) error {
	ctx, cancel := context.WithTimeout(ctx, postTimeout)
	defer cancel()
	return p(ctx, r.url, r.headers, r.body)
}

// revealed resolves an optional reference.
func revealed(ctx context.Context, from secrets.Resolver, ref string) (string, error) {
	if ref == "" {
		return "", nil
	}
	v, err := from.Resolve(ctx, secrets.Ref(ref))
	if err != nil {
		return "", err
	}
	return v.RevealString(), nil
}
