package catalog_test

import (
	"slices"
	"strings"
	"testing"

	"github.com/ichor-project/ichor/internal/model/catalog"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/cluster/input"
	"github.com/ichor-project/ichor/internal/model/cluster/validate"
)

// A spec has no default version of Talos, so people copy the example in the error.
func TestSpecWithoutTalosIsShownATestedOne(t *testing.T) {
	problems := validate.Cluster(cluster.Cluster{})
	i := slices.IndexFunc(problems, func(p input.Problem) bool { return p.Field == "spec.talos.version" })
	if i < 0 || !slices.ContainsFunc(catalog.TestedTalos(), func(minor string) bool { return strings.Contains(problems[i].Reason, minor+".") }) {
		t.Errorf("no example of %v in %v", catalog.TestedTalos(), problems)
	}
}
