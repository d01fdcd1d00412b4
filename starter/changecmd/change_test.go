package changecmd

import (
	"io"
	"os"
	"strings"
	"testing"
	"testing/iotest"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/cluster/live"
	"github.com/ichor-project/ichor/starter/cli"
	"github.com/ichor-project/ichor/starter/plancmd"
)

// keyboard is a terminal at which a text is typed.
type keyboard struct {
	io.Reader
	terminal *os.File
}

func (k keyboard) Fd() uintptr { return k.terminal.Fd() }

func TestApplyAsksForARemovedAddonByName(t *testing.T) {
	terminal, err := os.OpenFile("/dev/ptmx", os.O_RDWR, 0)
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = terminal.Close() }() // nothing was written
	for typed, confirms := range map[string]bool{"demo\nshop\n": true, "demo\ndemo\n": false} {
		var asked strings.Builder
		c := applying{&change{app: cli.NewApp(cli.Systems{}, keyboard{iotest.OneByteReader(strings.NewReader(typed)), terminal}, io.Discard, &asked)}}
		c.record = cluster.Record{Phase: cluster.PhaseReady, Spec: cluster.Spec{Addons: []cluster.Addon{{Name: "shop"}}}}
		err := c.confirm(c, plancmd.Plan{Cluster: "demo", Digest: cluster.Digest(nil), Addons: []live.ObjectChange{{}}})
		if confirms && err != nil || !confirms && !fault.Is(err, fault.Unsafe) || !strings.Contains(asked.String(), `no longer has the addon "shop"`) {
			t.Errorf("after %q the error is %v:\n%s", typed, err, asked.String())
		}
	}
}
