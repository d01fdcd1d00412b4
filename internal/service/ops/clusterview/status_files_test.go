package clusterview

import (
	"fmt"
	"strings"
	"testing"

	"github.com/ichor-project/ichor/internal/model/cluster"
)

func TestTyposInThePatchesOfAPoolAreNamed(t *testing.T) {
	const pool = `{"spec": {"machines": [{"name": "node1", "patches": [{"inline": "machine: {sysctls: {vm.swappiness:%s}}"}]}]}}`
	got := fmt.Sprint(typosIn(cluster.NamedSource{Pool: true}, fmt.Appendf(nil, pool, "10")))
	if !strings.Contains(got, "[node1].patches[0]") || !strings.Contains(got, "a space is missing") {
		t.Errorf("got %s", got)
	}
	if err := typosIn(cluster.NamedSource{Pool: true}, fmt.Appendf(nil, pool, " 10")); err != nil {
		t.Error(err)
	}
}
