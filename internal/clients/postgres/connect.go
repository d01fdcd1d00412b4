// Package postgres calls the database of a cluster with kine. The table kine has the objects, in kine's own layout. The one row of the table
// ichor_cluster names their cluster; cmd/ichor-kine serves no database without it.
//
// Each call has its own connection. Errors: Invalid for what the server refuses for good, such as a password, a certificate or a right;
// Unavailable otherwise. None has the password.
package postgres

import (
	"cmp"
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"maps"
	"net/url"
	"os"
	"strings"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/secrets"
)

// closeTimeout limits the goodbye to a server that has stopped answering.
const closeTimeout = 5 * time.Second

// sessionSettings end the session of a worker whose machine is lost, since its locks would stop all writes for hours. They also keep it to
// the schema of ichor_cluster, whichever schemas are created later. Commits wait for the disk and the standby. cmd/ichor-kine does the same.
const sessionSettings = `
	SELECT set_config(name, value, false) FROM pg_settings JOIN (VALUES
		('idle_in_transaction_session_timeout', '1min'),
		('tcp_keepalives_idle', '30'), ('tcp_keepalives_interval', '10'), ('tcp_keepalives_count', '3'), ('tcp_user_timeout', '1min'),
		('synchronous_commit', CASE current_setting('synchronous_commit') WHEN 'remote_apply' THEN 'remote_apply' ELSE 'on' END),
		('search_path', (SELECT relnamespace::regnamespace::text FROM pg_class WHERE oid = to_regclass('ichor_cluster')))
	) AS wanted (name, value) USING (name) WHERE value IS NOT NULL`

// secondTable selects the schemas of the tables that the search path finds, if they differ.
const secondTable = `
	SELECT objects.relnamespace::regnamespace::text, own.relnamespace::regnamespace::text FROM pg_class objects, pg_class own
	WHERE objects.oid = to_regclass('kine') AND own.oid = to_regclass('ichor_cluster') AND objects.relnamespace <> own.relnamespace`

// inTransaction calls work in a transaction, and commits it if that succeeds.
func inTransaction(ctx context.Context, db secrets.Database, opts pgx.TxOptions, work func(pgx.Tx) error) error {
	return inSession(ctx, db, func(conn *pgx.Conn) error { return pgx.BeginTxFunc(ctx, conn, opts, work) })
}

// inSession calls work with a new connection.
func inSession(ctx context.Context, db secrets.Database, work func(*pgx.Conn) error) error {
	conn, err := connect(ctx, db)
	if err != nil {
		return explain(db, err)
	}
	defer hangUp(ctx, conn)
	var second, own string
	switch err = conn.QueryRow(ctx, secondTable, pgx.QueryExecModeExec).Scan(&second, &own); {
	case err == nil: // it is unknown which of the two the control planes serve
		return refused(db, fmt.Sprintf("has a table kine in the schema %s, which older images of ichor-kine create and serve, but the cluster's "+
			"tables are in %s; keep the table that has the cluster's objects in %[2]s, drop the other, and rename the schema %[1]s", second, own))
	case errors.Is(err, pgx.ErrNoRows):
		_, err = conn.Exec(ctx, sessionSettings)
	}
	if err == nil {
		err = work(conn)
	}
	return explain(db, err)
}

func hangUp(ctx context.Context, conn *pgx.Conn) {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), closeTimeout)
	defer cancel()
	_ = conn.Close(ctx) // the server ends what is left
}

// defaults are pgx's, for the parameters that it would take from this machine's environment and files.
var defaults = map[string]string{
	"sslrootcert": "", "sslcert": "", "sslkey": "", "sslcertmode": "allow", "sslsni": "1", "sslnegotiation": "", "channel_binding": "",
	"require_auth": "", "min_protocol_version": "", "max_protocol_version": "",
}

// configOf has only what a control plane has, too, and nothing from this machine's environment and files.
func configOf(db secrets.Database) (*pgx.ConnConfig, error) {
	damaged := refused(db, "cannot be reached with the parameters of its URL; correct them")
	u, err := url.Parse(db.URL.RevealString())
	if err != nil {
		return nil, damaged
	}
	given, all := u.Query(), u.Query()
	for name, value := range defaults {
		all.Set(name, cmp.Or(given.Get(name), value))
	}
	u.RawQuery = all.Encode()
	config, err := pgx.ParseConfig(u.String())
	switch {
	case err != nil && os.Getenv("PGSERVICE") != "": // no parameter keeps pgx from looking it up
		return nil, refused(db, "cannot be reached with the parameters of its URL and the worker's variable PGSERVICE; remove that variable")
	case err != nil:
		return nil, damaged // pgx repeats the URL
	}
	maps.DeleteFunc(config.RuntimeParams, func(name, _ string) bool { return !given.Has(name) })
	config.Password, _ = u.User.Password()
	config.DefaultQueryExecMode = pgx.QueryExecModeDescribeExec // names no statement, which a pooler might lose
	if db.CA == "" {
		return config, nil
	}
	roots := x509.NewCertPool()
	roots.AppendCertsFromPEM([]byte(db.CA))
	for _, server := range append(config.Fallbacks, &pgconn.FallbackConfig{TLSConfig: config.TLSConfig}) {
		if server.TLSConfig != nil {
			server.TLSConfig.RootCAs = roots
		}
	}
	return config, nil
}

// lasting are the classes of SQLSTATE that no repetition changes: authorization, catalog name, schema name, and access rules.
var lasting = []string{"28", "3D", "3F", "42"}

// SQLSTATEs of damage, which no repetition changes either.
const (
	dataCorrupted  = "XX001"
	indexCorrupted = "XX002"
)

func explain(db secrets.Database, err error) error {
	if _, known := errors.AsType[*fault.Error](err); known || err == nil {
		return err
	}
	if answer, ok := errors.AsType[*pgconn.PgError](err); ok {
		if answer.Code == dataCorrupted || answer.Code == indexCorrupted {
			return refused(db, "is damaged: "+answer.Message)
		}
		for _, class := range lasting {
			if strings.HasPrefix(answer.Code, class) {
				return refused(db, "refuses: "+answer.Message+"; correct the URL, or the user's rights")
			}
		}
	}
	if cause := untrusted(err); cause != nil {
		return refused(db, "has a certificate that cannot be verified ("+cause.Error()+"); use a host name that it has, and refer to its CA in "+
			cluster.KineCAField)
	}
	if lacksTLS(err) {
		return refused(db, "offers no TLS; turn that on in the server, or add sslmode=disable to the URL")
	}
	return &fault.Error{Kind: fault.Unavailable, Message: "the database " + db.Address() + " does not answer: " + cause(err)}
}

func untrusted(err error) error {
	if e, ok := errors.AsType[*tls.CertificateVerificationError](err); ok {
		return e.Err
	}
	if e, ok := errors.AsType[x509.UnknownAuthorityError](err); ok { // with verify-ca, pgx verifies by itself
		return e
	}
	return nil
}

// lacksTLS reports whether a server has declined TLS, and no attempt without it has followed.
//
// Vendor text: pgx has no type for that error, and puts the errors of its attempts in their order.
func lacksTLS(err error) bool { return strings.HasSuffix(err.Error(), "server refused TLS connection") }

// cause is an error in one line.
func cause(err error) string {
	return strings.NewReplacer("\n\t", " ", "\n", " ").Replace(err.Error())
}

func refused(db secrets.Database, why string) error {
	return &fault.Error{Kind: fault.Invalid, Field: cluster.KineURLField, Message: cluster.KineURLField + ": the database " + db.Address() + " " + why}
}
