package notify

import (
	"context"
	"time"
)

// postTimeout limits one message to a webhook.
const postTimeout = 10 * time.Second

// Post sends a JSON document to a URL, with further headers. Its errors do not contain the URL, which may be a secret. Errors:
// Invalid when the server refuses the document, Unavailable when it did not take it, Ambiguous when that is not known.
type Post func(ctx context.Context, url string, headers map[string]string, body []byte) error

// PostForTime is a Post that returns the server's time from its answer, rounded down to the second; zero if the answer has none.
type PostForTime func(ctx context.Context, url string, headers map[string]string, body []byte) (time.Time, error)

// PostRequest is a JSON document for a webhook, chat or other receiver.
type PostRequest struct {
	URL     string
	headers map[string]string
	Body    []byte
}

// Send posts a document within the time limit.
func (p Post) Send(ctx context.Context, r PostRequest) error {
	ctx, cancel := context.WithTimeout(ctx, postTimeout)
	defer cancel()
	return p(ctx, r.URL, r.headers, r.Body)
}
