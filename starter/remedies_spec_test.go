package starter

import (
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/ichor-project/ichor/internal/check"
	"github.com/ichor-project/ichor/internal/cluster"
	"github.com/ichor-project/ichor/internal/cluster/decode"
	"github.com/ichor-project/ichor/internal/ops/report"
	"github.com/ichor-project/ichor/internal/remedy"
	"github.com/ichor-project/ichor/testsuite/advice"
	"github.com/ichor-project/ichor/workflows/api"
)

// withoutTemporal returns a person who reads the output of a command with an exit code, and types commands that succeed.
func withoutTemporal(t *testing.T, code int, reads ...string) advice.Person {
	return advice.Person{
		Sees: func() string { return fmt.Sprint(ichor(t, code, reads...)) },
		Types: func(words []string) string {
			out, _ := ichor(t, report.ExitOK, words[1:]...)
			return out
		},
	}
}

func TestAdviceForSpecs(t *testing.T) {
	file := specNamed(t, "demo")
	recorded(t, file)
	text, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	edited := func(more string) string {
		name := filepath.Join(t.TempDir(), "my spec.yaml")
		if err := os.WriteFile(name, []byte(string(text)+more), 0o600); err != nil {
			t.Fatal(err)
		}
		return name
	}
	advice.Look(t, withoutTemporal(t, report.ExitNotFound, "kubeconfig", "dmeo"), "no such cluster", remedy.ListClusters(), "demo")
	advice.Look(t, withoutTemporal(t, report.ExitInvalid, "validate", "-f", edited("  addons: [{preset: something}]\n")),
		"does not exist", remedy.ListPresets(), "cert-manager")
	same := edited("")
	advice.Look(t, withoutTemporal(t, report.ExitFailed, "doctor", "-f", same), "cluster demo", remedy.CompareSpec(same), "demo")

	input, _, _ := decode.Cluster(text)
	advice.Follow(t, advice.Person{
		Sees: func() string { return fmt.Sprint(check.Error(check.Spec(input, check.Options{FromTemporal: true}))) },
		Types: func(words []string) string {
			words[slices.Index(words, remedy.File)], input = file, cluster.Cluster{}
			out, _ := ichor(t, report.ExitOK, words[1:]...)
			if err := json.Unmarshal([]byte(out), &input); err != nil || len(input.Spec.Manifests) != 1 {
				t.Fatalf("%v\n%s", err, out)
			}
			return out
		},
	}, "not sent through Temporal", remedy.PublishSpec(remedy.File))
}

// A file that appears during the questions is not overwritten. In another folder the advised command asks nothing.
func TestInitAgainWithTheSameAnswers(t *testing.T) {
	r := &initTrial{edit: func(api.CheckAccountInput, *api.CheckAccountResult) error {
		return os.WriteFile("shop.yaml", nil, 0o600)
	}}
	_, err := r.try(t, strings.NewReader(strings.Repeat("\n", 30)), "--cloud cloudscale")
	advice.Follow(t, advice.Person{
		Sees: func() string { return fmt.Sprint(err, r.screen.String()) },
		Types: func(words []string) string {
			r = &initTrial{}
			if _, err = r.try(t, nil, strings.Join(words[3:], " ")); err != nil {
				t.Fatal(err)
			}
			return writtenSpec(t)
		},
	}, "To try again", remedy.InitAgain("shop", r.answers...))
}
