package registry

import (
	"context"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/cloud"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/secrets"
)

type values map[secrets.Ref]string

func (v values) Resolve(_ context.Context, ref secrets.Ref) (secrets.Value, error) {
	text, ok := v[ref]
	if !ok {
		return secrets.Value{}, fault.New(fault.NotFound, "resolve", "nothing at %s", ref)
	}
	return secrets.NewValue([]byte(text)), nil
}

func TestAccounts(t *testing.T) {
	const keys = `{"accessKeyId":"AKIAEXAMPLE","secretAccessKey":"secret"}`
	t.Setenv("AWS_CONFIG_FILE", "/dev/null")
	t.Setenv("AWS_SHARED_CREDENTIALS_FILE", "/dev/null")
	r := New(Options{Secrets: values{"env:A": "token-a", "env:SAME": "token-a", "env:B": "token-b", "env:KEYS": keys, "env:BAD": "not json"}})
	type opened struct {
		p       cloud.Provider
		account string
	}
	open := func(provider, zone, ref string) opened {
		t.Helper()
		p, account, err := r.Open(t.Context(), cluster.Cloud{Provider: provider, Zone: zone, Credentials: ref})
		if err != nil {
			t.Fatalf("%s in %s by %s: %v", provider, zone, ref, err)
		}
		return opened{p, account}
	}
	for key, p := range map[string]cloud.Provider{
		"ichor_cluster": open("cloudscale", "lpg1", "env:A").p, "ichor/cluster": open("aws", "eu-central-1a", "env:KEYS").p,
	} {
		if got := cloud.TagKey(p, cluster.TagCluster); got != key {
			t.Errorf("the tag's key is %s, want %s", got, key)
		}
	}
	for _, tc := range []struct {
		name string
		a, b opened
		same bool
	}{
		{"two references to one token", open("cloudscale", "lpg1", "env:A"), open("cloudscale", "rma1", "env:SAME"), true},
		{"two tokens", open("cloudscale", "lpg1", "env:A"), open("cloudscale", "lpg1", "env:B"), false},
		{"two zones of a region", open("aws", "eu-central-1a", "env:KEYS"), open("aws", "eu-central-1b", "env:KEYS"), true},
		{"two regions", open("aws", "eu-central-1a", "env:KEYS"), open("aws", "eu-west-1a", "env:KEYS"), false},
		{"keys and surroundings", open("aws", "eu-central-1a", "env:KEYS"), open("aws", "eu-central-1a", "chain:"), false},
		{"the surroundings twice", open("aws", "eu-central-1a", "chain:"), open("aws", "eu-central-1c", "chain:"), true},
	} {
		if got := tc.a == tc.b; got != tc.same {
			t.Errorf("%s: one account %t, want %t", tc.name, got, tc.same)
		}
		if (tc.a.account == tc.b.account) != tc.same {
			t.Errorf("%s: accounts %s and %s", tc.name, tc.a.account, tc.b.account)
		}
	}
	if got := open("aws", "eu-central-1a", "chain:").p.Capabilities().Idempotency; got != cloud.NativeToken {
		t.Errorf("what was opened is not AWS: %s", got)
	}
	for name, tc := range map[string]struct {
		provider, zone, ref string
		kind                fault.Kind
	}{
		"an unknown cloud":  {"nimbus", "a", "env:A", fault.Invalid},
		"no such secret":    {"cloudscale", "lpg1", "env:NONE", fault.Unauthorized},
		"no zone of AWS":    {"aws", "lpg1", "env:KEYS", fault.Invalid},
		"keys of no form":   {"aws", "eu-central-1a", "env:BAD", fault.Unauthorized},
		"no such profile":   {"aws", "eu-central-1a", "chain:nobody", fault.Unauthorized},
		"a chain elsewhere": {"cloudscale", "lpg1", "chain:", fault.Unauthorized},
	} {
		if _, _, err := r.Open(t.Context(), cluster.Cloud{Provider: tc.provider, Zone: tc.zone, Credentials: tc.ref}); !fault.Is(err, tc.kind) {
			t.Errorf("%s: %v (%s)", name, err, fault.KindOf(err))
		}
	}
}

// With credentials from the environment, an account is identified by the cloud's id. If the cloud
// does not return it, the account is unproven.
func TestAccountIsWhatTheCloudSays(t *testing.T) {
	var silent bool
	sts := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		id := "111111111111"
		if strings.Contains(r.Header.Get("Authorization"), "AKIATWO") {
			id = "222222222222"
		}
		if silent {
			w.WriteHeader(http.StatusForbidden)
			return
		}
		_, _ = io.WriteString(w, `<GetCallerIdentityResponse xmlns="https://sts.amazonaws.com/doc/2011-06-15/"><GetCallerIdentityResult><Account>`+id+
			`</Account></GetCallerIdentityResult></GetCallerIdentityResponse>`)
	}))
	t.Cleanup(sts.Close)
	t.Setenv("AWS_ENDPOINT_URL_STS", sts.URL)
	t.Setenv("AWS_CONFIG_FILE", "/dev/null")
	t.Setenv("AWS_SHARED_CREDENTIALS_FILE", "/dev/null")
	open := func(key, zone string) string {
		t.Helper()
		t.Setenv("AWS_ACCESS_KEY_ID", key)
		t.Setenv("AWS_SECRET_ACCESS_KEY", "secret")
		_, account, err := New(Options{Secrets: values{}, Identify: true}).Open(t.Context(), cluster.Cloud{Provider: "aws", Zone: zone, Credentials: "chain:"})
		if err != nil {
			t.Fatal(err)
		}
		return account
	}
	one, renewed, otherRegion, two := open("AKIAONE", "eu-central-1a"), open("AKIARENEWED", "eu-central-1b"), open("AKIAONE", "eu-west-1a"), open("AKIATWO",
		"eu-central-1a")
	if one != "111111111111.eu-central-1" || renewed != one || otherRegion != "111111111111.eu-west-1" || two != "222222222222.eu-central-1" {
		t.Errorf("accounts %q, %q, %q, %q", one, renewed, otherRegion, two)
	}
	silent = true
	if got := open("AKIAONE", "eu-central-1a"); !cloud.IsUnproven(got) {
		t.Errorf("an account without an id is called %q", got)
	}
}

func TestRegionsOfAProjectAreAccountsOfTheirOwn(t *testing.T) {
	var regions []string
	r := New(Options{Secrets: values{"env:A": "a"}, Clouds: map[string]cloud.Open{"openstack": func(_ context.Context, a cloud.Access) (cloud.Provider, error) {
		regions = append(regions, a.Region)
		return struct{ cloud.Provider }{}, nil
	}}})
	names := map[string]bool{}
	for _, region := range []string{"one", "two", "one", ""} {
		_, name, err := r.Open(t.Context(), cluster.Cloud{Provider: "openstack", Zone: "nova", Region: region, Credentials: "env:A"})
		if err != nil {
			t.Fatal(err)
		}
		names[name] = true
	}
	if got := strings.Join(regions, ","); got != "one,two," || len(names) != 3 {
		t.Errorf("opened the regions %q as %v", got, names)
	}
}

// The token and the name of the first project must not serve for the file of a second one.
func TestReplacedCloudsFileIsOpenedAgain(t *testing.T) {
	file := filepath.Join(t.TempDir(), "clouds.yaml")
	t.Setenv("OS_CLIENT_CONFIG_FILE", file)
	r := New(Options{})
	open := func(id string) (cloud.Provider, error) {
		text := "clouds: {one: {auth: {auth_url: 'https://keystone.example', application_credential_id: '" + id + "', application_credential_secret: s}}}"
		if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		p, _, err := r.Open(t.Context(), cluster.Cloud{Provider: "openstack", Zone: "nova", Credentials: "chain:one"})
		return p, err
	}
	first, err := open("a")
	if err != nil {
		t.Fatal(err)
	}
	if again, err := open("a"); err != nil || again != first {
		t.Errorf("the same credentials were opened again: %v", err)
	}
	if second, err := open("b"); err != nil || second == first {
		t.Errorf("other credentials were not opened: %v", err)
	}
	if _, err := open(""); !fault.Is(err, fault.Unauthorized) {
		t.Errorf("a file without credentials gives %v", err)
	}
}
