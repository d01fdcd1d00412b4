package fleets

import (
	"net/http"
	"testing"
	"time"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/testsuite/lives"
)

func TestButtonRetriesAfterAFullQuota(t *testing.T) {
	const page = "/clusters/demo"
	lives.ByHand(t, lives.File{Planes: 1, Max: 3}, func(l *lives.Life) {
		m := newTeam(l, "clusters: [demo]")
		raise := l.World.Fail("EnsureMachine", "", fault.New(fault.Quota, "create a machine", "the quota is used up"))
		m.wantPage(m.form(m.olga, page, "scale").send("to", "3"), http.StatusOK, "is set to 3")
		time.Sleep(time.Minute)
		m.opens(m.olga, page, "the quota is used up")
		retry := m.form(m.olga, page, "resume-group")
		raise()
		m.wantPage(retry.send(), http.StatusOK, "Done.")
		if time.Sleep(30 * time.Second); len(l.Names(lives.Workers)) != 3 {
			l.T.Fatalf("the group has the machines %v", l.Names(lives.Workers))
		}
	})
}
