package specfile

import (
	"fmt"
	"strings"
	"testing"

	"github.com/ichor-project/ichor/internal/base/remedy"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/cluster/input"
	"github.com/ichor-project/ichor/internal/model/preset"
	"github.com/ichor-project/ichor/testsuite/advice"
)

// A preset without a digest gets a warning until the spec or the cluster has one. Either refuses another archive.
func TestPresetWithoutADigest(t *testing.T) {
	const problem, unpinned = "its preset has no digest", "[{preset: gateway-api}]"
	version, sum := preset.All()["gateway-api"].Addon.Chart.Version, cluster.Digest([]byte("first"))
	f, addons := &fixture{fakeCharts: &fakeCharts{archives: map[string]string{version: "first"}}, documents: map[string][]byte{}}, unpinned
	var last Loaded
	sees := func() string {
		var err error
		last, err = f.read(t, "v1.36.3", addons)
		return fmt.Sprint([]input.Problem(last.Warnings), err)
	}
	advice.Follow(t, advice.Person{Sees: sees, Types: func(words []string) string {
		addons = "[{preset: gateway-api, " + strings.Join(words[3:], " ") + "}]"
		return ""
	}}, problem, remedy.PinChart(sum))
	f.apply(t, last)
	if addons = unpinned; strings.Contains(sees(), problem) || last.Cluster.Spec.Addons[0].Chart.SHA256 != sum {
		t.Errorf("for a cluster with the digest: %s", sees())
	}

	f.archives[version] = "second"
	delete(f.documents, sum)
	if said := sees(); !strings.Contains(said, "another archive") {
		t.Errorf("the cluster takes another archive: %s", said)
	}
	f.had, addons = nil, "[{preset: gateway-api, chart: {sha256: "+sum+"}}]"
	if said := sees(); !strings.Contains(said, "another digest") {
		t.Errorf("the pinned spec takes another archive: %s", said)
	}
}
