package aws

import (
	"net/http"
	"net/http/httptest"
	"net/url"
	"sync/atomic"
	"testing"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/secrets"
)

// Without keys the SDK asks the metadata service, which most machines lack. Here it is a server on loopback that hangs up.
func TestMetadataServiceThatDoesNotAnswer(t *testing.T) {
	var answers atomic.Bool
	service := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		switch {
		case r.Method == http.MethodPut: // without tokens, to spare the test the SDK's pauses between their retries
			http.NotFound(w, r)
		case !answers.Load():
			panic(http.ErrAbortHandler)
		case r.URL.Path == "/latest/meta-data/iam/security-credentials/":
			_, _ = w.Write([]byte("role"))
		default:
			_, _ = w.Write([]byte(`{"Code":"Success","AccessKeyId":"AKID","SecretAccessKey":"secret","Expiration":"2999-01-01T00:00:00Z"}`))
		}
	}))
	defer service.Close()
	withoutKeys(t)
	t.Setenv("AWS_EC2_METADATA_SERVICE_ENDPOINT", service.URL)
	t.Setenv("AWS_EC2_METADATA_DISABLED", "false")
	w := &fakeAPI{answer: map[string]func(url.Values) (int, string){"DescribeInstances": nothing}}
	p := open(t, w, func(o *Options) { o.Credentials = secrets.Value{} })
	want := func(kind fault.Kind, reason fault.Reason) {
		t.Helper()
		if _, err := p.ListMachines(t.Context(), sample().Owner); fault.KindOf(err) != kind || fault.ReasonOf(err) != reason {
			t.Errorf("got %v with the reason %q, want %q with %q", err, fault.ReasonOf(err), kind, reason)
		}
	}
	want(fault.Unavailable, fault.NoCredentials)
	answers.Store(true)
	want("", "")
	answers.Store(false)
	p.credentials.(interface{ Invalidate() }).Invalidate()
	want(fault.Unavailable, "") // an outage
}

// withoutKeys empties all sources of credentials, and turns the metadata service off.
func withoutKeys(t *testing.T) {
	t.Helper()
	for _, name := range []string{
		"AWS_ACCESS_KEY_ID", "AWS_SECRET_ACCESS_KEY", "AWS_PROFILE", "AWS_WEB_IDENTITY_TOKEN_FILE",
		"AWS_CONTAINER_CREDENTIALS_FULL_URI", "AWS_CONTAINER_CREDENTIALS_RELATIVE_URI",
	} {
		t.Setenv(name, "")
	}
	t.Setenv("AWS_EC2_METADATA_DISABLED", "true")
	t.Setenv("AWS_CONFIG_FILE", t.TempDir()+"/none")
	t.Setenv("AWS_SHARED_CREDENTIALS_FILE", t.TempDir()+"/none")
}
