package specfile

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"net/http"
	"net/http/httptest"
	"net/url"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/model/cluster"
)

func TestDocumentsAreDownloadedOnce(t *testing.T) {
	var requests atomic.Int32
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if requests.Add(1); r.URL.Path == "/missing" {
			w.WriteHeader(http.StatusNotFound)
		}
		fmt.Fprint(w, manifest)
	}))
	defer server.Close()
	shared := NewShared()
	for i, tc := range []struct {
		path   string
		policy *Policy
		fails  bool
	}{
		{"/a", nil, false},
		{"/missing", nil, true},
		{"/a", everything(server.URL + "/"), false}, // it may allow fewer redirects
	} {
		err := Each(t.Context(), 20, func(ctx context.Context, _ int) error {
			body, err := Reader{Shared: shared, Policy: tc.policy}.document(ctx, cluster.Source{URL: server.URL + tc.path})
			if (err != nil) != tc.fails || err == nil && string(body) != manifest {
				t.Errorf("%s: %q, %v", tc.path, body, err)
			}
			return nil
		})
		if got := int(requests.Load()); err != nil || got != i+1 {
			t.Errorf("%s: %d requests, want %d; %v", tc.path, got, i+1, err)
		}
	}
}

// countedCharts downloads for a second. Values that say "endless" render until Helm's limit, and others for a second.
type countedCharts struct{ fetched, rendered, atOnce, most atomic.Int32 }

func (c *countedCharts) reader(shared *Shared) Reader {
	return Reader{Shared: shared, Charts: Charts{Fetch: c.fetch, Render: c.render}}
}

func pause(ctx context.Context, d time.Duration) error {
	select {
	case <-time.After(d):
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}

func (c *countedCharts) fetch(ctx context.Context, chart cluster.Chart, _ fs.FS, _ func(*url.URL) bool) ([]byte, error) {
	c.fetched.Add(1)
	if chart.Name == "large" {
		return make([]byte, maxShared/2), nil
	}
	return []byte(chart.Name + chart.Login), pause(ctx, time.Second)
}

func (c *countedCharts) render(ctx context.Context, r cluster.Release) (out cluster.RenderedChart, err error) {
	out.Manifest = fmt.Append(nil, "password: ", c.rendered.Add(1))
	if n := c.atOnce.Add(1); n > rendersAtOnce {
		c.most.Store(n)
	}
	defer c.atOnce.Add(-1)
	if string(r.Values[0]) != "endless" {
		return out, pause(ctx, time.Second)
	}
	if err = pause(ctx, 2*time.Minute); err == nil {
		err = overrunFault("its templates have not ended")
	}
	return out, err
}

func TestChartsAreDownloadedOncePerLogin(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := &countedCharts{}
		r := c.reader(NewShared())
		err := Each(t.Context(), 200, func(ctx context.Context, i int) error {
			chart := cluster.Chart{Repository: "https://example.com", Name: "app", Login: fmt.Sprint(i % 2), SHA256: fmt.Sprint(i)}
			archive, err := r.fetchChart(ctx, chart)
			if string(archive) != "app"+chart.Login {
				t.Errorf("login %s got %s", chart.Login, archive)
			}
			return err
		})
		if err != nil || c.fetched.Load() != 2 {
			t.Errorf("%d downloads, %v", c.fetched.Load(), err)
		}
	})
}

func TestAnAbandonedDownloadIsRepeated(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := NewShared()
		ctx, giveUp := context.WithCancel(t.Context())
		go func() {
			_, _ = s.download(ctx, downloadKey{}, func() ([]byte, error) { return nil, pause(ctx, time.Hour) })
		}()
		synctest.Wait()
		time.AfterFunc(time.Second, giveUp)
		if body, err := s.download(t.Context(), downloadKey{}, func() ([]byte, error) { return []byte("a"), nil }); err != nil || string(body) != "a" {
			t.Errorf("%q, %v", body, err)
		}
	})
}

func TestSharedDownloadsAreBounded(t *testing.T) {
	c := &countedCharts{}
	r := c.reader(NewShared())
	var fetched []int32
	for _, version := range []string{"1", "2", "1", "3", "2", "1"} {
		if _, err := r.fetchChart(t.Context(), cluster.Chart{Name: "large", Version: version}); err != nil || r.Shared.size > maxShared {
			t.Fatalf("%d bytes, %v", r.Shared.size, err)
		}
		fetched = append(fetched, c.fetched.Load())
	}
	if diff := cmp.Diff([]int32{1, 2, 2, 3, 3, 4}, fetched); diff != "" {
		t.Errorf("downloads (-want +got):\n%s", diff)
	}
}

func TestAChartThatNeverEnds(t *testing.T) {
	for name, tc := range map[string]struct {
		endless     func(i int) bool
		mostRenders int32
	}{
		"for no cluster":      {func(int) bool { return false }, 200},
		"for all":             {func(int) bool { return true }, maxOverruns + rendersAtOnce - 1},
		"for the first three": {func(i int) bool { return i < 3 }, 200},
		"for every tenth":     {func(i int) bool { return i%10 == 0 }, 200},
	} {
		synctest.Test(t, func(t *testing.T) {
			c := &countedCharts{}
			r := c.reader(NewShared())
			passwords := make([]string, 200)
			err := Each(t.Context(), len(passwords), func(ctx context.Context, i int) error {
				values := map[bool]string{true: "endless"}[tc.endless(i)]
				made, err := r.Shared.render(ctx, cluster.Release{Archive: []byte("app"), Values: [][]byte{[]byte(values)}}, r.Charts)
				if tc.endless(i) != (err != nil) || err != nil && (!fault.Is(err, fault.Invalid) || !strings.Contains(err.Error(), "have not ended")) {
					t.Errorf("%s: cluster %d: %v", name, i, err)
				}
				passwords[i] = string(made.Manifest)
				return nil
			})
			if err != nil || c.rendered.Load() > tc.mostRenders || c.most.Load() > 0 {
				t.Errorf("%s: %d renderings, %d at once, %v", name, c.rendered.Load(), c.most.Load(), err)
			}
			seen := map[string]bool{}
			for i, p := range passwords {
				if !tc.endless(i) && seen[p] {
					t.Errorf("%s: two clusters have %s", name, p)
				}
				seen[p] = true
			}
		})
	}
}

func TestEachEndsAtTheFirstError(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		failure := errors.New("the store is away")
		var begun atomic.Int32
		err := Each(t.Context(), 200, func(ctx context.Context, i int) error {
			if begun.Add(1); i == 3 {
				time.Sleep(time.Second)
				return failure
			}
			return pause(ctx, time.Hour)
		})
		if !errors.Is(err, failure) || begun.Load() != specsAtOnce {
			t.Errorf("%v after %d calls", err, begun.Load())
		}
	})
}
