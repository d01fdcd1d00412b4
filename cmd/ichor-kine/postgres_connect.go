package main

import (
	"cmp"
	"context"
	"database/sql/driver"
	"errors"
	"net"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"
	"github.com/jackc/pgx/v5/stdlib"
)

// sessionSettings is a query, since PgBouncer refuses these as parameters of a connection.
//
// A machine that loses power closes no connection. Its open write would stop all watches, and its locks a restore, for the two hours of
// TCP's default keepalive. The search path is the schema of the tables alone, whichever schemas are created later. A commit waits for the disk and for
// the synchronous standby, whatever the server's default is or becomes.
const sessionSettings = `
	SELECT set_config(name, value, false) FROM pg_settings JOIN (VALUES
		('idle_in_transaction_session_timeout', '5s'),
		('tcp_keepalives_idle', '10'), ('tcp_keepalives_interval', '5'), ('tcp_keepalives_count', '3'), ('tcp_user_timeout', '25s'),
		('synchronous_commit', CASE current_setting('synchronous_commit') WHEN 'remote_apply' THEN 'remote_apply' ELSE 'on' END),
		('search_path', (SELECT relnamespace::regnamespace::text FROM pg_class WHERE oid = 'ichor_cluster'::regclass))
	) AS wanted (name, value) USING (name)`

// connect opens a session on the first host of a URL that accepts it. Each host has the whole connect_timeout.
func connect(ctx context.Context, url string) (*pgx.Conn, error) {
	config, err := pgx.ParseConfig(url)
	if err != nil {
		return nil, errors.New("the parameters of its URL are not valid") // pgx repeats the URL
	}
	config.ConnectTimeout = cmp.Or(config.ConnectTimeout, checkTimeout)
	config.AfterConnect = func(ctx context.Context, conn *pgconn.PgConn) error {
		ctx, cancel := context.WithTimeout(ctx, checkTimeout)
		defer cancel()
		return conn.Exec(ctx, sessionSettings).Close()
	}
	hosts := append([]*pgconn.FallbackConfig{{Host: config.Host, Port: config.Port, TLSConfig: config.TLSConfig}}, config.Fallbacks...)
	var failures error
	for _, host := range hosts {
		config.Host, config.Port, config.TLSConfig, config.Fallbacks = host.Host, host.Port, host.TLSConfig, nil
		conn, err := pgx.ConnectConfig(ctx, config)
		if err == nil {
			return conn, nil
		}
		failures = errors.Join(failures, err)
	}
	return nil, failures
}

// sameServer opens further sessions at the address of one. They neither wait for other hosts, nor reach a server that has not been checked.
type sameServer struct {
	driver.Connector
	// end is called when the address is gone for new connections, so that the hosts are tried again.
	end context.CancelCauseFunc
}

func sameServerAs(conn *pgx.Conn, end context.CancelCauseFunc) sameServer {
	config := conn.Config()
	if address, _, err := net.SplitHostPort(conn.PgConn().Conn().RemoteAddr().String()); err == nil {
		config.LookupFunc = func(context.Context, string) ([]string, error) { return []string{address}, nil }
	}
	return sameServer{Connector: stdlib.GetConnector(*config), end: end}
}

// Connect outlasts its request, which may be too short to tell that an address is silent. After a refused password or at a limit of
// connections, the open ones go on.
func (s sameServer) Connect(ctx context.Context) (driver.Conn, error) {
	conn, err := s.Connector.Connect(context.WithoutCancel(ctx))
	if code := sqlState(err); err != nil && (code == "" || code == cannotConnectNow) {
		s.end(err)
	}
	return conn, err
}
