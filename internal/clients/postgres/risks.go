package postgres

import (
	"context"

	"github.com/jackc/pgx/v5"

	"github.com/ichor-project/ichor/internal/model/cluster/live"
)

// asyncCommit is true if a session that sets nothing, as those of older images of ichor-kine, confirms a commit too early.
const asyncCommit = `(SELECT reset_val IN ('off', 'local') FROM pg_settings WHERE name = 'synchronous_commit')`

// commitByDefault corrects that for the user in this database. Each user may change its own defaults.
const commitByDefault = `
DO $$ BEGIN IF ` + asyncCommit + ` THEN
	EXECUTE format('ALTER ROLE SESSION_USER IN DATABASE %I SET synchronous_commit = on', current_database());
END IF; END $$`

// asyncStandby is true if a standby follows and no commit waits for one. Any user sees these columns. Logical replication has a database, and
// the programs that only copy the log cannot take over.
const asyncStandby = `current_setting('synchronous_standby_names') = '' AND EXISTS (
	SELECT FROM pg_stat_replication AS sender JOIN pg_stat_activity USING (pid)
	WHERE datid IS NULL AND sender.application_name !~ '^(pg_basebackup|pg_receivewal|barman_)')`

func risks(ctx context.Context, tx pgx.Tx) (out []live.DatabaseRisk, err error) {
	var has [3]bool
	err = tx.QueryRow(ctx, `SELECT `+asyncCommit+`, `+asyncStandby+`, NOT current_setting('fsync')::boolean`).Scan(&has[0], &has[1], &has[2])
	for i, risk := range []live.DatabaseRisk{live.RiskAsyncCommit, live.RiskAsyncStandby, live.RiskNoFsync} {
		if has[i] {
			out = append(out, risk)
		}
	}
	return out, err
}
