package secrets_test

import (
	"strings"
	"testing"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/secrets"
)

func parseBucket(text string) (secrets.Database, error) {
	return secrets.ParseBucket(secrets.NewValue([]byte(text)), secrets.Value{})
}

func TestParseBucket(t *testing.T) {
	for text, want := range map[string]string{
		"s3://key:a/b+c=@bucket/a/b/?region=eu-west-1":        "s3://key:a%2Fb+c=@bucket/a/b?region=eu-west-1",
		"s3://key:a%40b%25:?#@my.bucket?region=auto":          "s3://key:a%40b%25%3A%3F%23@my.bucket?region=auto",
		"s3://key:secret@bucket/?endpoint=http://[::1]:9000/": "s3://key:secret@bucket?endpoint=http%3A%2F%2F%5B%3A%3A1%5D%3A9000&region=us-east-1",
	} {
		for _, text := range []string{text, want} {
			if got, err := parseBucket(text); err != nil || got.URL.RevealString() != want {
				t.Errorf("%s: got %s, want %s: %v", text, got.URL.RevealString(), want, err)
			}
		}
	}
}

func TestParseBucketRefuses(t *testing.T) {
	for text, want := range map[string]string{
		"s3://canary/prefix?region=a":                 "must have the form",
		"postgres://user:canary@host/database":        "must have the form",
		"s3://key:a@canary/b@bucket?region=a":         "percent-encoded",
		"s3://key:canary%@bucket?region=a":            "percent-encoded",
		"s3://key:canary@host:9000/bucket":            "&endpoint=",
		"s3://key:canary@bucket/a/../b?region=a":      "folders of its prefix",
		"s3://key:canary@bucket/a//b?region=a":        "folders of its prefix",
		"s3://key:canary@bucket":                      "needs a region",
		"s3://key:canary@bucket?region=a&prefix=b":    "only the parameters",
		"s3://key:canary@bucket?region=a&region=b":    "each once",
		"s3://key:canary@bucket?endpoint=example.com": "https://HOST",
		"s3://key:" + strings.Repeat("canary", 1<<10): "longer than",
	} {
		_, err := parseBucket(text)
		if !fault.Is(err, fault.Invalid) || !strings.Contains(err.Error(), want) || strings.Contains(err.Error(), "canary") {
			t.Errorf("%.60s: got %v, want %q", text, err, want)
		}
	}
}
