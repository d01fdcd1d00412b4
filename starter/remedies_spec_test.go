package starter

import (
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"github.com/ichor-project/ichor/internal/base/remedy"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/cluster/decode"
	"github.com/ichor-project/ichor/internal/service/ops/report"
	"github.com/ichor-project/ichor/internal/specs/check"
	"github.com/ichor-project/ichor/testsuite/advice"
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
