package replica

import (
	"bytes"
	"database/sql"
	"errors"
	"os"
	"path/filepath"
	"testing"
)

func TestEncodeReadsTheLog(t *testing.T) {
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	ctx, name, copied := t.Context(), filepath.Join(t.TempDir(), "kine.db"), filepath.Join(t.TempDir(), "kine.db")
	must(Create(ctx, name, "u1"))
	db, err := sql.Open("sqlite", DSN(name)+"&_pragma=journal_mode(WAL)&_pragma=wal_autocheckpoint(0)")
	must(err)
	defer func() { must(db.Close()) }()
	_, err = db.ExecContext(ctx, `INSERT INTO kine (value) VALUES (zeroblob(50000)); INSERT INTO kine (value) VALUES (zeroblob(7))`)
	must(err)

	var transaction bytes.Buffer
	file, err := os.Create(copied)
	must(errors.Join(err, Encode(ctx, &transaction, name, 1)))
	_, err = apply(file, &transaction)
	must(errors.Join(err, file.Close()))
	var size int
	must(InTransaction(ctx, copied, func(tx *sql.Tx) error {
		return tx.QueryRowContext(ctx, `SELECT coalesce(sum(length(value)), 0) FROM kine`).Scan(&size)
	}))
	if problem, err := Check(ctx, copied, "u1"); problem != "" || err != nil || size != 50007 {
		t.Errorf("the copy has %d bytes of values, and the problem %q: %v", size, problem, err)
	}
}
