package specfile

import (
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/cluster/input"
	"github.com/ichor-project/ichor/internal/model/gitops"
)

const someWaves = `apiVersion: ichor.dev/v1alpha1
kind: Waves
waves:
  - {name: test, labels: {env: test}, soak: 0s}
  - {name: staging, labels: {env: staging}, soak: 24h, maxParallel: 2}
  - {name: rest, approve: true, maxParallel: 10%, failureBudget: 1}
gates:
  - {name: shop, url: "https://shop.example.com/healthz"}
`

func TestWavesGetDefaults(t *testing.T) {
	soak := func(d time.Duration) *cluster.Duration { return new(cluster.Duration(d)) }
	want := gitops.Waves{
		APIVersion: cluster.APIVersion, Kind: cluster.WavesKind,
		Waves: []gitops.Wave{
			{Name: "test", Labels: map[string]string{"env": "test"}, Soak: soak(0), MaxParallel: "1"},
			{Name: "staging", Labels: map[string]string{"env": "staging"}, Soak: soak(24 * time.Hour), MaxParallel: "2"},
			{Name: "rest", Soak: soak(30 * time.Minute), Approve: true, MaxParallel: "10%", FailureBudget: 1},
		},
		Gates: []cluster.Gate{{Name: "shop", URL: "https://shop.example.com/healthz"}},
	}
	for name, text := range map[string]string{
		"as it is":     someWaves,
		"from Windows": "\ufeff---\r\n" + strings.ReplaceAll(someWaves, "\n", "\r\n"),
		"other words":  strings.NewReplacer("true", "yes", "24h", "24 hours", "0s", "0", "Parallel: 2", `Parallel: "2"`).Replace(someWaves),
	} {
		got, err := Reader{}.Waves([]byte(text))
		if diff := cmp.Diff(want, got); err != nil || diff != "" {
			t.Errorf("%s: %v (-want +got):\n%s", name, err, diff)
		}
	}
}

func TestMistakesInWaves(t *testing.T) {
	many := func(n int, entry string) (out string) {
		for i := range n {
			out += fmt.Sprintf("  - "+entry+"\n", i)
		}
		return out
	}
	for name, tc := range map[string]struct {
		old, new string
		want     []string // the beginnings of the problems
	}{
		"empty":            {someWaves, "", []string{"the document is empty"}},
		"a cluster":        {someWaves, "apiVersion: ichor.dev/v1alpha1\nkind: Cluster\nspec: {talos: {}}", []string{"is not a file of waves"}},
		"in Git LFS":       {someWaves, "version https://git-lfs.github.com/spec/v1\n", []string{"is a Git LFS pointer"}},
		"no waves":         {someWaves, "apiVersion: ichor.dev/v1alpha1\nkind: Waves\n", []string{"waves: needs at least one wave"}},
		"kind":             {"kind: Waves", "kind: Wave", []string{"kind (line 2): must be Waves"}},
		"version":          {"v1alpha1", "v1", []string{"apiVersion (line 1): must be ichor.dev/v1alpha1"}},
		"misspelt field":   {"labels: {env: test}", "lables: {env: test}", []string{"waves[0].lables (line 4): unknown field; did you mean labels?"}},
		"labels as a text": {"{env: test}", "env=test", []string{"waves[0].labels (line 4): must be a mapping"}},
		"empty approve":    {"approve: true", "approve: ", []string{"waves[2].approve (line 6): has no value"}},
		"no name":          {"name: staging, ", "", []string{"waves[1].name (line 5): is required"}},
		"name twice":       {"name: staging", "name: test", []string{"waves[1].name (line 5): is used twice, first by waves[0]"}},
		"name":             {"name: staging", "name: Staging", []string{"waves[1].name (line 5): must be a DNS label"}},
		"label":            {"env: test", "env: a b", []string{"waves[0].labels.env (line 4): has a"}},
		"label, no value":  {"env: test", "env: ", []string{"waves[0].labels.env (line 4): has no value"}},
		"last with labels": {"name: rest", "name: rest, labels: {env: prod}", []string{"waves[2].labels (line 6): must be left out in the last wave"}},
		"first without":    {"labels: {env: test}, ", "", []string{"waves[0].labels (line 4): is required in all waves but the last"}},
		"same labels":      {"env: staging", "env: test", []string{"waves[1].labels (line 5): can match no cluster, since waves[0] takes all"}},
		"narrower later":   {"env: staging", "env: test, team: shop", []string{"waves[1].labels (line 5): can match no cluster"}},
		"narrower first":   {"env: test", "env: staging, team: shop", nil},
		"soak in days":     {"24h", "2d", []string{"waves[1].soak (line 5): must be a time span such as 90s or 10m; days are no unit: write 48h"}},
		"soak, no unit":    {"24h", "24", []string{"waves[1].soak (line 5): must be a time span"}},
		"soak too long":    {"24h", "721h", []string{"waves[1].soak (line 5): must be from 0s to 720h"}},
		"soak negative":    {"24h", "-1h", []string{"waves[1].soak (line 5): must be from 0s to 720h"}},
		"none at once":     {"Parallel: 2", "Parallel: 0", []string{"waves[1].maxParallel (line 5): must be at least 1, or no cluster could"}},
		"more than all":    {"10%", "101%", []string{"waves[2].maxParallel (line 6): must be at most 100%"}},
		"no amount":        {"10%", "all", []string{"waves[2].maxParallel (line 6): must be a number or a percentage"}},
		"budget":           {"Budget: 1", "Budget: -1", []string{"waves[2].failureBudget (line 6): must not be negative"}},
		"gate, no name":    {"name: shop, ", "", []string{"gates[0].name (line 8): is required"}},
		"gate elsewhere":   {"shop.example.com", "example.org", []string{"gates[0].url (line 8): is a URL that specs from here may not refer to"}},
		"budget as 10%":    {"Budget: 1", "Budget: 10%", []string{"waves[2].failureBudget (line 6): must be a whole number; this field takes no percentage"}},
		"no space":         {"approve: true", "approve:true", []string{"waves[2].approve (line 6): a space is missing"}},
		"gate, no CEL": {
			"gates:\n", "gates:\n  - {name: a, resource: v1/pods, expression: object.a = 1, selector: 'app: shop'}\n",
			[]string{"gates[0].expression (line 8): does not compile", "gates[0].selector (line 8): must be a label selector"},
		},
		"too many waves": {"waves:\n", "waves:\n" + many(48, "{name: w%d}"), []string{"waves (line 3): has 51 waves; the limit is 50"}},
		"too many gates": {"gates:\n", "gates:\n" + many(20, "{name: g%d}"), []string{"gates (line 7): has 21 gates; the limit is 20"}},
		"all at once": {
			"soak: 24h, maxParallel: 2}\n  - {name: rest", "soak: long, maxParallel: 0}\n  - {name: test",
			[]string{"waves[1].soak (line 5)", "waves[1].maxParallel (line 5)", "waves[2].name (line 6)"},
		},
	} {
		t.Run(name, func(t *testing.T) {
			if !strings.Contains(someWaves, tc.old) {
				t.Fatalf("the file has no %q", tc.old)
			}
			reader := Reader{Policy: &Policy{URLs: []string{"https://shop.example.com/"}}}
			_, err := reader.Waves([]byte(strings.Replace(someWaves, tc.old, tc.new, 1)))
			problems, _ := errors.AsType[input.Problems](err)
			var got []string
			for i, p := range problems {
				if got = append(got, p.String()); i < len(tc.want) && strings.HasPrefix(got[i], tc.want[i]) {
					got[i] = tc.want[i]
				}
			}
			if diff := cmp.Diff(tc.want, got); diff != "" || (err == nil) != (tc.want == nil) {
				t.Errorf("%v (-want +got):\n%s", err, diff)
			}
		})
	}
}
