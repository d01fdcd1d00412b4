package datastores

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/siderolabs/crypto/x509"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/base/remedy"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/cluster/live"
	"github.com/ichor-project/ichor/testsuite/advice"
	"github.com/ichor-project/ichor/testsuite/lives"
	"github.com/ichor-project/ichor/testsuite/lives/world"
	"github.com/ichor-project/ichor/workflows/api"
)

func TestAnAPIThatOnlyAnswersIsAnOutage(t *testing.T) {
	withTroubledDatabase(t, lives.File{Planes: 1, Max: 3}, func(l troubled) {
		const stands = "Kubernetes cannot make changes, because the database db.example.com:5432/kubernetes "
		since, plane := len(l.World.Events()), l.Names(lives.Planes)[0]
		stall := func(why fault.Reason) func(bool) {
			return func(on bool) { l.database.Stall(map[bool]fault.Reason{true: why}[on]) }
		}
		for _, c := range []struct {
			set         func(on bool)
			fault       live.DatabaseFault
			alert, text string
		}{
			{stall(fault.NoWrites), live.DatabaseUnwritable, "DatabaseUnavailable", stands + "confirms no writes"},
			{stall(fault.OpenWrite), live.DatabaseBlocked, "DatabaseUnavailable", stands + "has an open write"},
			{func(on bool) { l.World.HoldWatches(on, plane) }, "", "APIServerDown", "the watches of its API server do not see new writes"},
			{func(on bool) { l.World.RefuseWrites(plane, on) }, "", "APIServerDown", "its API server does not work. Kubernetes cannot make changes"},
		} {
			c.set(true)
			l.World.StallKubelets(16*time.Minute, plane)
			l.World.StallKubelets(19*time.Minute, l.Names(lives.Workers)[0])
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
		l.wantRefusal("confirms no writes", "replace", lives.Demo, l.Names(lives.Workers)[0])
	})
}

func TestRepairAsksTheDatabaseIfNoGroupDoes(t *testing.T) {
	withTroubledDatabase(t, lives.File{Planes: 1, Max: 3}, func(l troubled) {
		terminate := func() error {
			return l.Client.TerminateWorkflow(l.T.Context(), cluster.GroupID(lives.Demo, lives.Planes), "", "by mistake")
		}
		l.Must(terminate())
		l.database.Stall(fault.NoWrites)
		l.Dies(l.Names(lives.Workers)[0], l.World.Kill)
		since := len(l.World.Events())
		l.Within(20*time.Minute, func() bool {
			_ = terminate() // if the worker has started it again
			return false
		})
		l.wantCalm(since, 0)
		l.database.Stall("")
		l.Await("the node is repaired", func() bool { return len(l.World.Events()) > since })
	})
}

func TestAFailingWebhookIsNoOutage(t *testing.T) {
	withTroubledDatabase(t, lives.File{Planes: 1, Max: 3}, func(l troubled) {
		l.World.Set(world.LeaseWebhookDown, true)
		l.told(10 * time.Minute)
		l.wantHealthy(2)
	})
}

func (l troubled) wantRefusal(cause string, command ...string) {
	l.T.Helper()
	if a := l.Run(command...); a.Code == 0 || !strings.Contains(a.Out+a.ErrOut, cause) {
		l.T.Fatalf("ichor %v exits with %d, and has to say %q:\n%s%s", command, a.Code, cause, a.Out, a.ErrOut)
	}
}

func TestADatabaseThatWillFailIsNamedBefore(t *testing.T) {
	withTroubledDatabase(t, lives.File{Planes: 3, Max: 3}, func(l troubled) {
		l.database.LimitConnections(52)
		l.WantTexts("ichor doctor", l.Run("doctor").Out, "allows its user 52 connections", "at least 53")
		l.database.LimitConnections(53)
		l.WantTexts("ichor doctor", l.Run("doctor").Out, "can be used by the worker")

		before := l.Record().Pinned.BaseConfig
		l.database.AnswerAt(world.SharingPooler)
		l.World.SetSecret(troubledURL, world.DatabaseURL(world.SharingPooler, lives.DatabasePassword))
		for _, command := range []string{"doctor", "plan -f -", "apply -f - --yes"} {
			l.wantRefusal("is behind a pooler", strings.Fields(command)...)
		}
		if !slices.Equal(before, l.Record().Pinned.BaseConfig) {
			l.T.Fatal("the record has the pooler")
		}
	})
}

func TestTheCAOfTheDatabaseExpires(t *testing.T) {
	withTroubledDatabase(t, lives.File{Planes: 1, Max: 3}, func(l troubled) {
		var bundle string
		add := func(end time.Time) {
			ca, err := x509.NewSelfSignedCertificateAuthority(x509.NotAfter(end))
			l.Must(err)
			bundle += string(ca.CrtPEM)
			l.World.SetSecret("env:CA", bundle)
		}
		end := time.Now().UTC().Add(14*24*time.Hour + 20*time.Minute)
		add(end)
		l.File.More = strings.Replace(l.File.More, "kine: {", "kine: {ca: 'env:CA', ", 1)
		l.Ichor("apply", "-f", "-", "--yes")
		l.told(5 * time.Minute)
		l.told(20*time.Minute, "DatabaseCAExpiring begun")
		l.WantTexts("ichor doctor", l.Run("doctor").Out, "it expires on "+end.Format(time.DateOnly))
		add(end.AddDate(0, 3, 0))
		l.told(2 * time.Minute)
		advice.Follow(l.T, l.Agreeing("status", lives.Demo), "is valid only until "+end.Format(api.Minutes), remedy.ApplyEdited(remedy.File))
		l.told(2*time.Minute, "DatabaseCAExpiring over")
	})
}
