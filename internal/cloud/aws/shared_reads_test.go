package aws

import (
	"fmt"
	"net/url"
	"sync"
	"testing"
	"testing/synctest"

	"github.com/ichor-project/ichor/internal/cloud"
	"github.com/ichor-project/ichor/testsuite/devcloud/memnet"
)

// Many waits for machines share their calls.
func TestReadsAreShared(t *testing.T) { synctest.Test(t, testReadsAreShared) }

func testReadsAreShared(t *testing.T) {
	var items []string
	var refs []cloud.MachineRef
	for n := range 50 {
		s := sample()
		s.ID = fmt.Sprint("m", n)
		id := fmt.Sprint("i-", n)
		items = append(items, instanceXML(s, id, "running"))
		refs = append(refs, cloud.MachineRef{Owner: s.Owner, ID: s.ID, Cloud: id})
	}
	w := &fakeAPI{answer: map[string]func(url.Values) (int, string){"DescribeInstances": described(items...)}}
	p := openInMemory(t, &memnet.Network{}, w)
	var wg sync.WaitGroup
	for _, ref := range refs {
		wg.Go(func() {
			if m, err := p.GetMachine(t.Context(), ref); err != nil || m.Ref != ref {
				t.Errorf("%s: %+v, %v", ref.ID, m, err)
			}
		})
	}
	wg.Wait()
	if n := w.called("DescribeInstances"); n != 1 {
		t.Errorf("%d calls for %d machines", n, len(refs))
	}
}
