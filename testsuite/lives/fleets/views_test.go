package fleets

import (
	"encoding/json"
	"strings"
	"testing"
	"time"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/secrets/store"
	"github.com/ichor-project/ichor/internal/service/ops/report"
	"github.com/ichor-project/ichor/testsuite/lives"
	"github.com/ichor-project/ichor/workflows/api"
)

func TestStatusListAndFirstPageAgree(t *testing.T) {
	lives.AfterCreation(t, "on what is no fault of a node", lives.File{Planes: 1, Max: 3}, func(l *lives.Life) {
		m := newTeam(l, "clusters: [demo]")
		agree := func(state report.State, text string, onPage ...string) {
			l.T.Helper()
			type view struct {
				State           report.State
				Troubles, Notes []report.Problem
			}
			var s view
			var rows []view
			l.Must(json.Unmarshal([]byte(l.Run("status", lives.Demo, "-o", "json").Out), &s))
			l.Must(json.Unmarshal([]byte(l.Run("list", "-o", "json").Out), &rows))
			if s.State != state || !api.Equal(rows, []view{s}) {
				l.T.Fatalf("want %s; status has %+v, and list %+v", state, s, rows)
			}
			l.Says(text, "status", lives.Demo)
			m.opens(m.vera, "/", append(onPage, text[1:])...)
		}

		l.Say("A machine with the tags of a group at rest.")
		rests(l)
		l.World.AddOrphan(l.Names(lives.Workers)[0])
		time.Sleep(reconcileInterval + 5*time.Minute)
		agree(report.Healthy, "has the tags of node group", ">UnknownMachines<")

		l.Say("A scheduled backup fails.")
		heal := l.World.Fail("Snapshot", "", fault.New(fault.Invalid, "", "etcd has no room for it"))
		for i := 0; i < 15 && !strings.Contains(l.Run("status", lives.Demo).Out, " has failed: "); i++ {
			time.Sleep(5 * time.Minute)
		}
		agree(report.Degraded, "the backup scheduled at", ">Degraded<")
		l.Says("etcd has no room for it", "list")
		heal()

		l.Say("The store could be lost, and the cluster has had an operation.")
		l.Must(store.RecoveryKeyOf(l.World.Store()).Settle(l.T.Context(), store.KeyUnsaved))
		agree(report.Troubled, "the recovery key is not saved", ">Problem<")
	})
}
