package lives

import (
	"strings"
	"testing"
	"time"

	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/testsuite/lives/world"
)

func TestADatabaseThatCanLoseWrites(t *testing.T) {
	const problem, accept = "has standbys, but waits for none", "spec.kine.allowLostWrites: true"
	withTroubledDatabase(t, file{planes: 1, max: 3}, func(l troubled) {
		refused := func(input string, args ...string) {
			t.Helper()
			a := l.runWith(input, args...)
			if l.wantTexts(args[0], a.out+a.errOut, problem, accept); a.code == 0 {
				t.Errorf("ichor %s exits with 0", args[0])
			}
		}
		l.database.SetRisks(cluster.RiskAsyncStandby)
		l.await("status has it", func() bool { return strings.Contains(l.run("status", demo).out, problem) })
		l.says(problem, "doctor")
		l.ichor("apply", "-f", "-", "--yes") // the cluster goes on
		l.told(10*time.Minute, "DatabaseAtRisk begun")

		l.world.AddDatabase("other.example.com", databasePassword).SetRisks(cluster.RiskAsyncStandby)
		l.world.SetSecret("env:OTHER", world.DatabaseURL("other.example.com", databasePassword))
		other := strings.NewReplacer("name: "+demo, "name: other", troubledURL, "env:OTHER").Replace(l.file.String())
		refused(other, "doctor", "-f", "-")
		refused(other, "apply", "-f", "-", "--yes")
		l.database.CopyTo("copy.example.com")
		l.world.SetSecret("env:COPY", world.DatabaseURL("copy.example.com", databasePassword))
		refused(strings.Replace(l.file.String(), troubledURL, "env:COPY", 1), "apply", "-f", "-", "--yes")

		l.file.more = strings.Replace(l.file.more, "kine: {", "kine: {allowLostWrites: true, ", 1)
		l.ichor("apply", "-f", "-", "--yes")
		l.told(10*time.Minute, "DatabaseAtRisk over")
	})
}

func TestABucketThatExpiresOrKeepsFiles(t *testing.T) {
	beforeSQLite(t, func(s *replicated) {
		s.world.Bucket().SetRisks(cluster.RiskExpiry)
		s.refuses(applyFile, "a lifecycle rule of the bucket expires")
		s.world.Bucket().SetRisks()
		s.does(applyFile)
		shows := func() bool { return strings.Contains(s.run("status", demo).out, "the bucket does not delete") }
		s.world.Bucket().SetRisks(cluster.RiskNoDeletions)
		s.await("status has it", shows)
		s.world.Bucket().SetRisks()
		s.await("it is over", func() bool { return !shows() })
	})
}
