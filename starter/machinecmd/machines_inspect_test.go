package machinecmd

import (
	"context"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"pgregory.net/rapid"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/base/phrase"
	"github.com/ichor-project/ichor/internal/model/cluster/live"
	"github.com/ichor-project/ichor/internal/secrets"
	"github.com/ichor-project/ichor/internal/service/ops/report"
	"github.com/ichor-project/ichor/starter/cli"
	"github.com/ichor-project/ichor/testsuite/fixture/clitest"
)

func TestInspectWaitsForAllMachinesAtOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r, began := clitest.NewRack(2), time.Now()
		found, err := InspectAll(t.Context(), func(ctx context.Context, bundle secrets.Value, address string) (live.Hardware, error) {
			if r[address] == nil {
				<-ctx.Done()
			} else if time.Since(began) < 5*time.Second || ctx.Err() != nil {
				return live.Hardware{}, fault.New(fault.NotYet, "read "+address, "it boots")
			}
			return r.Read(ctx, bundle, address)
		}, []string{"192.168.1.9", "192.168.1.11", "192.168.1.12"})
		if len(found) != 2 || cli.ExitCode(err) != report.ExitUnavailable || time.Since(began) != inspectTimeout {
			t.Errorf("%d machines after %s: %v", len(found), time.Since(began), err)
		}
	})
}

func TestTextOfMachinesStaysText(t *testing.T) {
	staysText := func(t rapid.TB, text string) {
		r := clitest.NewRack(1)
		h := r["192.168.1.11"]
		h.Serial, h.UUID, h.Version, h.Fingerprint = text, text, text, text
		h.Disks[0] = live.Disk{Device: text, Model: text, Serial: text}
		found, err := InspectAll(context.Background(), r.Read, []string{"192.168.1.11"})
		out := string(RenderPool(found))
		if err != nil || strings.ContainsFunc(out, func(r rune) bool { return r != '\n' && phrase.IsControl(r) }) {
			t.Fatalf("%v\n%q", err, out)
		}
		if e := clitest.EntriesIn(t, out)[0]; e.Erase != "" || e.Serial != "" && e.Serial != text || e.Disk != "" && e.Disk != "serial:"+text {
			t.Fatalf("%+v\n%s", e, out)
		}
	}
	staysText(t, "\n      erase: x #")
	pieces := rapid.SampledFrom([]string{"\n      erase: x", "\r", "\x1b[2J", "\u2028", "\u202e", "\ufffe", "\xff", `"`, `\`, " #", "<x>", "{{a}}", "no", " ", "007"})
	rapid.Check(t, func(t *rapid.T) { staysText(t, strings.Join(rapid.SliceOfN(pieces, 1, 3).Draw(t, "text"), "")) })
}
