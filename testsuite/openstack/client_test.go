//go:build systems

package openstack_test

import (
	"encoding/json"
	"net/http"
	"slices"
	"sync"
	"testing"

	"github.com/ichor-project/ichor/testsuite/openstack"
)

// notified calls onRead when it is decoded, which List does between two pages.
type notified struct{ thing }

var onRead func()

func (n *notified) UnmarshalJSON(data []byte) error {
	onRead()
	return json.Unmarshal(data, &n.thing)
}

func TestListOutlastsItsMarker(t *testing.T) {
	t.Parallel()
	const networks = "/network/v2.0/networks"
	p := openstack.ForTest(t).ProjectForTest(t, openstack.ProjectOptions{})
	named := func(name string) string {
		return create(t, p, networks, "network", object{"name": name, "description": "listed"})
	}
	first := named("a")
	want := []string{named("b"), named("c")}
	onRead = sync.OnceFunc(func() { do(t, p, http.MethodDelete, networks+"/"+first, nil, nil) })

	const oneByOne = networks + "?description=listed&sort_key=name&sort_dir=asc&limit=1"
	var got []string
	for _, n := range must(openstack.List[notified](t.Context(), p.Client(), oneByOne, "networks"))(t) {
		got = append(got, n.ID)
	}
	if !slices.Equal(got, want) {
		t.Errorf("listed %q, want %q", got, want)
	}
}
