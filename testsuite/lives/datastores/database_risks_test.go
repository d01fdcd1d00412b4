package datastores

import (
	"strings"
	"testing"
	"time"

	"github.com/ichor-project/ichor/internal/model/cluster/live"
	"github.com/ichor-project/ichor/testsuite/lives"
	"github.com/ichor-project/ichor/testsuite/lives/world"
)

func TestADatabaseThatCanLoseWrites(t *testing.T) {
	const problem, accept = "has standbys, but waits for none", "spec.kine.allowLostWrites: true"
	withTroubledDatabase(t, lives.File{Planes: 1, Max: 3}, func(l troubled) {
		refused := func(input string, args ...string) {
			t.Helper()
			a := l.RunWith(input, args...)
			if l.WantTexts(args[0], a.Out+a.ErrOut, problem, accept); a.Code == 0 {
				t.Errorf("ichor %s exits with 0", args[0])
			}
		}
		l.database.SetRisks(live.RiskAsyncStandby)
		l.Await("status has it", func() bool { return strings.Contains(l.Run("status", lives.Demo).Out, problem) })
		l.Says(problem, "doctor")
		l.Ichor("apply", "-f", "-", "--yes") // the cluster goes on
		l.told(10*time.Minute, "DatabaseAtRisk begun")

		l.World.AddDatabase("other.example.com", lives.DatabasePassword).SetRisks(live.RiskAsyncStandby)
		l.World.SetSecret("env:OTHER", world.DatabaseURL("other.example.com", lives.DatabasePassword))
		other := strings.NewReplacer("name: "+lives.Demo, "name: other", troubledURL, "env:OTHER").Replace(l.File.String())
		refused(other, "doctor", "-f", "-")
		refused(other, "apply", "-f", "-", "--yes")
		l.database.CopyTo("copy.example.com")
		l.World.SetSecret("env:COPY", world.DatabaseURL("copy.example.com", lives.DatabasePassword))
		refused(strings.Replace(l.File.String(), troubledURL, "env:COPY", 1), "apply", "-f", "-", "--yes")

		l.File.More = strings.Replace(l.File.More, "kine: {", "kine: {allowLostWrites: true, ", 1)
		l.Ichor("apply", "-f", "-", "--yes")
		l.told(10*time.Minute, "DatabaseAtRisk over")
	})
}

func TestABucketThatExpiresOrKeepsFiles(t *testing.T) {
	beforeSQLite(t, func(s *replicated) {
		s.World.Bucket().SetRisks(live.RiskExpiry)
		s.refuses(lives.ApplyFile, "a lifecycle rule of the bucket expires")
		s.World.Bucket().SetRisks()
		s.does(lives.ApplyFile)
		shows := func() bool { return strings.Contains(s.Run("status", lives.Demo).Out, "the bucket does not delete") }
		s.World.Bucket().SetRisks(live.RiskNoDeletions)
		s.Await("status has it", shows)
		s.World.Bucket().SetRisks()
		s.Await("it is over", func() bool { return !shows() })
	})
}
