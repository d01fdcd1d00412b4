package lives

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/siderolabs/crypto/x509"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/base/remedy"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/testsuite/advice"
	"github.com/ichor-project/ichor/testsuite/lives/world"
	"github.com/ichor-project/ichor/workflows/api"
)

func TestAnAPIThatOnlyAnswersIsAnOutage(t *testing.T) {
	withTroubledDatabase(t, file{planes: 1, max: 3}, func(l troubled) {
		const stands = "Kubernetes cannot make changes, because the database db.example.com:5432/kubernetes "
		since, plane := len(l.world.Events()), l.names(planes)[0]
		stall := func(why fault.Reason) func(bool) {
			return func(on bool) { l.database.Stall(map[bool]fault.Reason{true: why}[on]) }
		}
		for _, c := range []struct {
			set         func(on bool)
			fault       cluster.DatabaseFault
			alert, text string
		}{
			{stall(fault.NoWrites), cluster.DatabaseUnwritable, "DatabaseUnavailable", stands + "confirms no writes"},
			{stall(fault.OpenWrite), cluster.DatabaseBlocked, "DatabaseUnavailable", stands + "has an open write"},
			{func(on bool) { l.world.HoldWatches(on, plane) }, "", "APIServerDown", "the watches of its API server do not see new writes"},
			{func(on bool) { l.world.RefuseWrites(plane, on) }, "", "APIServerDown", "its API server does not work. Kubernetes cannot make changes"},
		} {
			c.set(true)
			l.world.StallKubelets(16*time.Minute, plane)
			l.world.StallKubelets(19*time.Minute, l.names(workers)[0])
			l.told(16*time.Minute, c.alert+" begun")
			l.wantBlamed(c.fault, c.text)
			if cause := strings.TrimPrefix(c.text, stands); c.fault != "" {
				l.wantRefusal(cause, "doctor")
			}
			c.set(false)
			l.told(6*time.Minute, c.alert+" over")
			l.wantCalm(since, 0)
			l.wantHealthy(2)
		}
		l.database.Stall(fault.NoWrites)
		l.wantRefusal("confirms no writes", "replace", demo, l.names(workers)[0])
	})
}

func TestRepairAsksTheDatabaseIfNoGroupDoes(t *testing.T) {
	withTroubledDatabase(t, file{planes: 1, max: 3}, func(l troubled) {
		terminate := func() error {
			return l.client.TerminateWorkflow(l.t.Context(), cluster.GroupID(demo, planes), "", "by mistake")
		}
		l.must(terminate())
		l.database.Stall(fault.NoWrites)
		l.dies(l.names(workers)[0], l.world.Kill)
		since := len(l.world.Events())
		l.within(20*time.Minute, func() bool {
			_ = terminate() // if the worker has started it again
			return false
		})
		l.wantCalm(since, 0)
		l.database.Stall("")
		l.await("the node is repaired", func() bool { return len(l.world.Events()) > since })
	})
}

func TestAFailingWebhookIsNoOutage(t *testing.T) {
	withTroubledDatabase(t, file{planes: 1, max: 3}, func(l troubled) {
		l.world.Set(world.LeaseWebhookDown, true)
		l.told(10 * time.Minute)
		l.wantHealthy(2)
	})
}

func (l troubled) wantRefusal(cause string, command ...string) {
	l.t.Helper()
	if a := l.run(command...); a.code == 0 || !strings.Contains(a.out+a.errOut, cause) {
		l.t.Fatalf("ichor %v exits with %d, and has to say %q:\n%s%s", command, a.code, cause, a.out, a.errOut)
	}
}

func TestADatabaseThatWillFailIsNamedBefore(t *testing.T) {
	withTroubledDatabase(t, file{planes: 3, max: 3}, func(l troubled) {
		l.database.LimitConnections(52)
		l.wantTexts("ichor doctor", l.run("doctor").out, "allows its user 52 connections", "at least 53")
		l.database.LimitConnections(53)
		l.wantTexts("ichor doctor", l.run("doctor").out, "can be used by the worker")

		before := l.record().Pinned.BaseConfig
		l.database.AnswerAt(world.SharingPooler)
		l.world.SetSecret(troubledURL, world.DatabaseURL(world.SharingPooler, databasePassword))
		for _, command := range []string{"doctor", "plan -f -", "apply -f - --yes"} {
			l.wantRefusal("is behind a pooler", strings.Fields(command)...)
		}
		if !slices.Equal(before, l.record().Pinned.BaseConfig) {
			l.t.Fatal("the record has the pooler")
		}
	})
}

func TestTheCAOfTheDatabaseExpires(t *testing.T) {
	withTroubledDatabase(t, file{planes: 1, max: 3}, func(l troubled) {
		var bundle string
		add := func(end time.Time) {
			ca, err := x509.NewSelfSignedCertificateAuthority(x509.NotAfter(end))
			l.must(err)
			bundle += string(ca.CrtPEM)
			l.world.SetSecret("env:CA", bundle)
		}
		end := time.Now().UTC().Add(14*24*time.Hour + 20*time.Minute)
		add(end)
		l.file.more = strings.Replace(l.file.more, "kine: {", "kine: {ca: 'env:CA', ", 1)
		l.ichor("apply", "-f", "-", "--yes")
		l.told(5 * time.Minute)
		l.told(20*time.Minute, "DatabaseCAExpiring begun")
		l.wantTexts("ichor doctor", l.run("doctor").out, "it expires on "+end.Format(time.DateOnly))
		add(end.AddDate(0, 3, 0))
		l.told(2 * time.Minute)
		advice.Follow(l.t, l.agreeing("status", demo), "is valid only until "+end.Format(api.Minutes), remedy.ApplyEdited(remedy.File))
		l.told(2*time.Minute, "DatabaseCAExpiring over")
	})
}
