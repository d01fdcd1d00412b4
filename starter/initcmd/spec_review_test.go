package initcmd

import (
	"slices"
	"strings"
	"testing"

	"github.com/ichor-project/ichor/internal/model/catalog"
	"github.com/ichor-project/ichor/testsuite/fixture/opstest"
)

func TestInitProposesATalosThatHasRun(t *testing.T) {
	for _, tc := range []struct {
		tested, flags, want string
		warns               bool
	}{
		{tested: "v1.13 v1.14", want: "v1.14.1"},
		{tested: "v1.13", want: "v1.13.5"},
		{tested: "v1.13 v1.15", want: "v1.13.5"},
		{tested: "v1.13", flags: "--talos 1.14", want: "v1.14.1", warns: true},
		{tested: "v1.15", want: "v1.14.1", warns: true},
	} {
		var r initTrial
		r.prepare(t, "shop", strings.NewReader(strings.Repeat("\n", 12)), "--cloud cloudscale "+tc.flags)
		r.testedTalos = strings.Fields(tc.tested)
		result, err := r.run(t.Context(), r.specs)
		if err != nil {
			t.Fatal(err)
		}
		opstest.WantText(t, writtenSpec(t), "talos: {version: "+tc.want, "kubernetes: {version: "+r.offer.Versions.KubernetesFor(tc.want)[0])
		var out strings.Builder
		result.print(&out)
		if strings.Contains(out.String(), "Talos v1.14 has not run on real nodes") != tc.warns || result.Refused {
			t.Errorf("%+v:\n%s", tc, &out)
		}
		if marked := strings.Contains(r.screen.String(), "v1.14.1  has not run"); tc.flags == "" && marked == slices.Contains(r.testedTalos, "v1.14") {
			t.Errorf("%+v:\n%s", tc, r.screen.String())
		}
	}
}

func TestInitFollowsTheCatalog(t *testing.T) {
	if got := newSetup("shop", nil, nil, nil).testedTalos; !slices.Equal(got, catalog.TestedTalos()) {
		t.Errorf("init takes %v for tested", got)
	}
}
