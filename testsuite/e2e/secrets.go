package e2e

import (
	"os"
	"path/filepath"

	"github.com/ichor-project/ichor/testsuite/canary"
	"github.com/ichor-project/ichor/testsuite/promise"
)

// WantNoSecret requires that neither Temporal nor a log holds a secret.
func (s *System) WantNoSecret(set *canary.Set, o canary.TemporalOptions, when string) {
	s.T.Helper()
	report, err := set.ScanTemporal(s.T.Context(), s.Temporal, o)
	if err != nil {
		s.T.Fatal(err)
	}
	if err := report.Err(); err != nil {
		promise.Secret.If(len(report.Findings) > 0).Errorf(s.T, "%s: %v", when, err)
	}
	// The store is encrypted. Specs and secrets that this test wrote are outside it.
	logs := 0
	for _, name := range []string{"worker", "ichor", "temporal"} {
		body, err := os.ReadFile(s.Log(name))
		if err != nil {
			s.T.Fatal(err)
		}
		logs += len(body)
		if err := canary.Error(set.Scan(name+".log", body)); err != nil {
			promise.Secret.Errorf(s.T, "%s: %v", when, err)
		}
	}
	files, found, err := set.ScanDir(filepath.Join(s.Dir(), "store"), nil)
	if err != nil || files == 0 {
		s.T.Errorf("%d files in the store: %v", files, err)
	}
	if err := canary.Error(found); err != nil {
		promise.Secret.Errorf(s.T, "%s: the store: %v", when, err)
	}
	s.T.Logf("%s: %d secrets; %d runs, %d events, %d answers, %d schedules, %d bytes of logs, %d files of the store",
		when, len(set.Names()), report.Workflows, report.Events, report.Answers, report.Schedules, logs, files)
}
