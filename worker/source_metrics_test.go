package worker

import (
	"context"
	"fmt"
	"log/slog"
	"maps"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"
	"github.com/prometheus/client_golang/prometheus"

	"github.com/ichor-project/ichor/internal/model/gitops"
)

// someSources has the source "plain", and "fleet" with waves. The status of the one that hangs gets no answer.
type someSources struct {
	statuses map[string]gitops.SourceStatus
	hangs    string
	listed   int
}

func (s *someSources) Names(context.Context) ([]string, error) {
	s.listed++
	return slices.Sorted(maps.Keys(s.statuses)), nil
}

func (s *someSources) Get(_ context.Context, name string) (gitops.GitSource, error) {
	return gitops.GitSource{Name: name, Waves: s.statuses[name].Fleet.File}, nil
}

func (s *someSources) Status(ctx context.Context, src gitops.GitSource) (gitops.SourceStatus, error) {
	if src.Name == s.hangs {
		<-ctx.Done()
		return gitops.SourceStatus{}, ctx.Err()
	}
	return s.statuses[src.Name], nil
}

func troubledSources() *someSources {
	held := func(name string, since int64) gitops.FollowedCluster {
		return gitops.FollowedCluster{Name: name, Wave: "prod", State: gitops.FollowHeld, Rollout: gitops.RolloutStatus{Since: time.Unix(since, 0)}}
	}
	test := map[string]string{"env": "test"}
	return &someSources{statuses: map[string]gitops.SourceStatus{
		"plain": {Unreachable: "no answer", Since: time.Unix(50, 0), Clusters: []gitops.FollowedCluster{{Name: "a", State: gitops.FollowApplied}}},
		"fleet": {
			Fleet: gitops.Fleet{
				File: "waves.yaml", Since: time.Unix(100, 0), Halt: gitops.Halt{Since: time.Unix(300, 0), Clusters: []string{"t"}},
				Waves: gitops.Waves{Waves: []gitops.Wave{{Name: "test", Labels: test}, {Name: "prod", Approve: true}}},
			},
			Clusters: []gitops.FollowedCluster{
				held("p", 200), held("q", 100),
				{Name: "t", Wave: "test", Labels: test, State: gitops.FollowFailed, Rollout: gitops.RolloutStatus{Since: time.Unix(100, 0)}},
			},
		},
	}}
}

// scraper returns a function that gathers the metrics of sources as lines, with the values of labels in the order of their names.
func scraper(t *testing.T, sources storedSources) func() []string {
	t.Helper()
	registry := prometheus.NewPedanticRegistry()
	registry.MustRegister(&sourceMetrics{sources: sources, logger: slog.New(slog.DiscardHandler)})
	return func() (lines []string) {
		families, err := registry.Gather()
		if err != nil {
			t.Fatal(err)
		}
		for _, f := range families {
			for _, m := range f.GetMetric() {
				var values []string
				for _, l := range m.GetLabel() {
					values = append(values, l.GetValue())
				}
				lines = append(lines, fmt.Sprintf("%s{%s} %g", f.GetName(), strings.Join(values, ","), m.GetGauge().GetValue()))
			}
		}
		return lines
	}
}

func TestMetricsOfSources(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		sources := troubledSources()
		scrape := scraper(t, sources)
		want := []string{
			"ichor_fleet_halt_timestamp_seconds{failure,fleet} 300", "ichor_fleet_halt_timestamp_seconds{operator,fleet} 0",
			"ichor_fleet_rollout_timestamp_seconds{fleet} 100",
			"ichor_fleet_wave_clusters{fleet,failed,test} 1", "ichor_fleet_wave_clusters{fleet,held,prod} 2",
			"ichor_fleet_wave_held_timestamp_seconds{fleet,prod} 100", "ichor_fleet_wave_held_timestamp_seconds{fleet,test} 0",
			"ichor_fleet_wave_state{fleet,halted,prod} 1", "ichor_fleet_wave_state{fleet,halted,test} 1",
			"ichor_source_clusters{fleet,failed,test} 1", "ichor_source_clusters{fleet,held,prod} 2", "ichor_source_clusters{plain,applied,} 1",
			"ichor_source_condition{ChangeFailed,fleet,False,FilesApplied} 1", "ichor_source_condition{RepositoryUnreachable,plain,False,RepositoryReadable} 1",
			"ichor_source_condition{WavesHalted,fleet,False,WavesProceeding} 1",
			"ichor_source_problem{refused,fleet} 0", "ichor_source_problem{refused,plain} 0", "ichor_source_problem{unreachable,fleet} 0",
			"ichor_source_problem{unreachable,plain} 1", "ichor_source_problem{waves,fleet} 0",
			"ichor_source_unreachable_timestamp_seconds{fleet} 0", "ichor_source_unreachable_timestamp_seconds{plain} 50", "ichor_sources_readable{} 1",
		}
		for range 2 {
			if diff := cmp.Diff(want, scrape()); diff != "" || sources.listed != 1 {
				t.Errorf("after %d readings (-want +got):\n%s", sources.listed, diff)
			}
		}
		delete(sources.statuses, "fleet")
		sources.hangs = "plain"
		time.Sleep(sourceMetricsLife)
		began := time.Now()
		if diff := cmp.Diff([]string{"ichor_sources_readable{} 0"}, scrape()); diff != "" || time.Since(began) != sourceMetricsTimeout {
			t.Errorf("of a removed source and one that cannot be read, after %s (-want +got):\n%s", time.Since(began), diff)
		}
	})
}

// The reference explains each metric of sources, and the guide's alerts use no other.
func TestMetricsOfSourcesAreThoseOfTheGuide(t *testing.T) {
	var page []byte
	for _, file := range []string{"../docs/reference/metrics.md", "../docs/guides/monitoring.md"} {
		text, err := os.ReadFile(file)
		if err != nil {
			t.Fatal(err)
		}
		page = append(page, text...)
	}
	names := func(pattern, text string) (out []string) {
		for _, m := range regexp.MustCompile(pattern).FindAllStringSubmatch(text, -1) {
			out = append(out, m[1])
		}
		return slices.Compact(slices.Sorted(slices.Values(out)))
	}
	const name = `(ichor_(?:source|fleet)[a-z_]+)`
	served := names(name, strings.Join(scraper(t, troubledSources())(), "\n"))
	for what, pattern := range map[string]string{"the table": "(?m)^\\| `" + name, "the page": name} {
		if diff := cmp.Diff(served, names(pattern, string(page))); diff != "" {
			t.Errorf("%s (-served +named):\n%s", what, diff)
		}
	}
}
