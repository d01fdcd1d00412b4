package postgres

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"sync"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"

	"github.com/ichor-project/ichor/internal/secrets"
)

// headStarts is within what time all addresses of a URL are tried. pgx would give one that is switched off the whole time of a check.
const headStarts = 2 * time.Second

// connect opens a session at the first address that accepts writes. The next one is tried when one has failed, or has had its head start.
func connect(ctx context.Context, db secrets.Database) (*pgx.Conn, error) {
	config, err := configOf(db)
	if err != nil {
		return nil, err
	}
	servers, unresolved := serversOf(ctx, config)
	conns, failures := make([]*pgx.Conn, len(servers)), make([]error, len(servers))
	trying, found := context.WithCancel(ctx)
	defer found()
	var all sync.WaitGroup
	for i, server := range servers {
		ended := make(chan struct{})
		all.Go(func() {
			defer close(ended)
			if conns[i], failures[i] = pgx.ConnectConfig(trying, server); failures[i] == nil {
				found()
			}
			failures[i] = cmp.Or(errors.Unwrap(failures[i]), failures[i]) // without the user's name
		})
		select {
		case <-ended:
		case <-time.After(headStarts / time.Duration(len(servers))):
		}
	}
	all.Wait()
	if conns = slices.DeleteFunc(conns, func(c *pgx.Conn) bool { return c == nil }); len(conns) > 0 {
		for _, spare := range conns[1:] {
			hangUp(ctx, spare)
		}
		return conns[0], nil
	}
	if unresolved == nil && !slices.ContainsFunc(failures, func(err error) bool { return !errors.Is(err, pgconn.ErrReadOnlyConnection) }) {
		return nil, noWrites(db, "it is a standby, or read-only at least for new sessions")
	}
	return nil, errors.Join(unresolved, errors.Join(failures...))
}

// serversOf returns a config for each address of each host, and the errors of the names that have none.
func serversOf(ctx context.Context, config *pgx.ConnConfig) (out []*pgx.ConnConfig, unresolved error) {
	ways := append([]*pgconn.FallbackConfig{{Host: config.Host, Port: config.Port, TLSConfig: config.TLSConfig}}, config.Fallbacks...)
	for len(ways) > 0 {
		host, n := ways[0], 1
		for n < len(ways) && ways[n].Host == host.Host && ways[n].Port == host.Port { // with and without TLS
			n++
		}
		addresses, err := config.LookupFunc(ctx, host.Host)
		unresolved = errors.Join(unresolved, err)
		for _, address := range addresses {
			server := config.Copy()
			server.Host, server.Port, server.TLSConfig, server.Fallbacks = host.Host, host.Port, host.TLSConfig, ways[1:n]
			server.LookupFunc = func(context.Context, string) ([]string, error) { return []string{address}, nil }
			out = append(out, server)
		}
		ways = ways[n:]
	}
	return out, unresolved
}
