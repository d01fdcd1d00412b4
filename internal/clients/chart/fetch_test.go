package chart_test

import (
	"context"
	"net/http/httptest"
	"net/url"
	"strings"
	"testing"
	"testing/fstest"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/clients/chart"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/secrets"
	"github.com/ichor-project/ichor/testsuite/charts"
)

// logins resolves references to themselves without their scheme.
type logins struct{}

func (logins) Resolve(_ context.Context, ref secrets.Ref) (secrets.Value, error) {
	return secrets.NewValue([]byte(ref.Path())), nil
}

func TestFetch(t *testing.T) {
	app := charts.New("app", "1.2.3+build", map[string]string{"templates/a.yaml": ""})
	serve := func(login string) (repository, registry string) {
		a, b := httptest.NewServer(charts.Repository(login, app)), httptest.NewServer(charts.Registry(login, app))
		t.Cleanup(a.Close)
		t.Cleanup(b.Close)
		return a.URL, "oci://" + strings.TrimPrefix(b.URL, "http://") + "/charts"
	}
	repository, registry := serve("")
	private, privateRegistry := serve("user:canary-password")
	from := func(at string, change ...string) cluster.Chart {
		c := cluster.Chart{Repository: at, Name: "app", Version: "1.2.3+build"}
		if len(change) > 0 {
			c.Name, c.Version = change[0], change[1]
		}
		return c
	}
	login := func(c cluster.Chart, text string) cluster.Chart { c.Login = "env:" + text; return c }
	for name, tc := range map[string]struct {
		chart cluster.Chart
		kind  fault.Kind
		want  string // in the error
	}{
		"repository":                 {chart: from(repository)},
		"repository, v before":       {chart: from(repository+"/", "app", "v1.2.3+build")},
		"no such chart":              {from(repository, "other", "1.0.0"), fault.Invalid, "has no chart other"},
		"no such version":            {from(repository, "app", "1.0.0"), fault.Invalid, "no version 1.0.0 of chart app; the first in its list is 1.2.3+build"},
		"no repository":              {from(repository + "/archives"), fault.Invalid, "there is no index.yaml"},
		"private":                    {from(private), fault.Unauthorized, "needs login"},
		"private, with login":        {chart: login(from(private), "user:canary-password")},
		"private, with wrong login":  {login(from(private), "user:canary"), fault.Unauthorized, "needs login"},
		"registry":                   {chart: from(registry)},
		"registry, no such version":  {from(registry, "app", "1.0.0"), fault.Invalid, "the registry has no chart app 1.0.0"},
		"private registry":           {from(privateRegistry), fault.Unauthorized, "needs login"},
		"private registry and login": {chart: login(from(privateRegistry), "user:canary-password")},
		"file":                       {chart: cluster.Chart{File: "charts/app.tgz"}},
		"no such file":               {cluster.Chart{File: "app.tgz"}, fault.Invalid, "file does not exist"},
	} {
		t.Run(name, func(t *testing.T) {
			body, err := chart.Charts{Secrets: logins{}}.Fetch(t.Context(), tc.chart, fstest.MapFS{"charts/app.tgz": {Data: app.Archive}}, nil)
			if fault.KindOf(err) != tc.kind || err == nil && string(body) != string(app.Archive) || err != nil && !strings.Contains(err.Error(), tc.want) {
				t.Errorf("%d bytes, %v; want %q", len(body), err, tc.want)
			}
			if err != nil && strings.Contains(err.Error(), "canary") {
				t.Errorf("the error has the login: %v", err)
			}
		})
	}
}

// A repository may lead anywhere, so each URL is checked.
func TestFetchAsksForEachURL(t *testing.T) {
	s := httptest.NewServer(charts.Repository("", charts.New("app", "1.0.0", map[string]string{})))
	defer s.Close()
	var asked []string
	allows := func(u *url.URL) bool {
		asked = append(asked, u.Path)
		return u.Path == "/index.yaml"
	}
	_, err := chart.Charts{}.Fetch(t.Context(), cluster.Chart{Repository: s.URL, Name: "app", Version: "1.0.0"}, nil, allows)
	if !fault.Is(err, fault.Invalid) || !strings.Contains(err.Error(), "not allowed") || len(asked) != 2 {
		t.Errorf("%v, asked for %v", err, asked)
	}
}

// So is each URL of a registry, also that of its tokens.
func TestPullAsksForEachURL(t *testing.T) {
	s := httptest.NewServer(charts.Registry("", charts.New("app", "1.0.0", map[string]string{})))
	defer s.Close()
	from := cluster.Chart{Repository: "oci://" + strings.TrimPrefix(s.URL, "http://") + "/charts", Name: "app", Version: "1.0.0"}
	_, err := chart.Charts{}.Fetch(t.Context(), from, nil, func(u *url.URL) bool { return u.Path != "/token" })
	if !fault.Is(err, fault.Invalid) || !strings.Contains(err.Error(), "not allowed") {
		t.Error(err)
	}
}
