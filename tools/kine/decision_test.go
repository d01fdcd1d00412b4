package main

import (
	"context"
	"fmt"
	"io"
	"os"
	"strings"
	"testing"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
	"go.etcd.io/etcd/client/v3/concurrency"
	"go.uber.org/zap"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
)

const (
	decision = "docs/development/decisions/0002-datastore-etcd.md"
	socket   = "unix://kine.sock" // relative, since paths of test folders can be too long for one
)

// TestDecisionHolds makes the calls of Talos with etcd's client, and compares kine's answers with the table of the decision.
func TestDecisionHolds(t *testing.T) {
	page, err := os.ReadFile("../../" + decision)
	if err != nil {
		t.Fatal(err)
	}
	_, table, _ := strings.Cut(string(page), "| Call | Kine's answer | Effect |\n|---|---|---|\n")
	table, _, _ = strings.Cut(table, "\n\n")

	ctx, cancel := context.WithTimeout(t.Context(), 5*time.Minute)
	defer cancel()
	t.Chdir(t.TempDir())
	calls := callsOfTalos(ctx, startKine(t))
	for row := range strings.Lines(table) {
		cells := strings.Split(strings.TrimPrefix(row, "| "), " | ")
		call, ok := calls[cells[0]]
		if !ok {
			t.Fatalf("%s has a call that is not tested: %s", decision, cells[0])
		}
		delete(calls, cells[0])
		got, err := call()
		if err != nil {
			got = err.Error()
		}
		if isUnsupported(err) {
			got = "unsupported"
		}
		if got != cells[1] {
			t.Errorf("%s: kine answers %q, and no longer %q; correct %s, and check whether its decision holds", cells[0], got, cells[1], decision)
		}
	}
	for name := range calls {
		t.Errorf("%s lacks the call: %s", decision, name)
	}
}

// isUnsupported tells kine's refusals from a failure of the connection.
//
// Vendor text: most of them have no code of their own.
func isUnsupported(err error) bool {
	s := status.Convert(err)
	return s.Code() == codes.InvalidArgument && strings.Contains(s.Message(), "unsupported operations") ||
		s.Code() == codes.Unknown && strings.HasSuffix(s.Message(), "is not supported")
}

// callsOfTalos are named as in the decision. Talos takes locks and holds elections with the same package concurrency.
func callsOfTalos(ctx context.Context, c *clientv3.Client) map[string]func() (string, error) {
	works := func(_ any, err error) (string, error) { return "works", err }
	inSession := func(f func(*concurrency.Session) error) (string, error) {
		s, err := concurrency.NewSession(c, concurrency.WithContext(ctx))
		if err != nil {
			return "no session: " + err.Error(), nil
		}
		defer s.Orphan()
		return works(nil, f(s))
	}
	return map[string]func() (string, error){
		"read a key": func() (string, error) { return works(c.Get(ctx, "health")) },
		"take a lock": func() (string, error) {
			return inSession(func(s *concurrency.Session) error { return concurrency.NewMutex(s, "talos:lock").Lock(ctx) })
		},
		"campaign in an election": func() (string, error) {
			return inSession(func(s *concurrency.Session) error {
				return concurrency.NewElection(s, "talos:vip").Campaign(ctx, "node")
			})
		},
		"grant two leases": func() (string, error) {
			ids := map[clientv3.LeaseID]bool{}
			for range 2 {
				lease, err := c.Grant(ctx, 60)
				if err != nil {
					return "", err
				}
				ids[lease.ID] = true
			}
			return map[int]string{1: "the same id", 2: "two ids"}[len(ids)], nil
		},
		"list members": func() (string, error) {
			list, err := c.MemberList(ctx)
			if err != nil || len(list.Members) != 1 {
				return "not one", err
			}
			return fmt.Sprintf("one, %s, with id %d", list.Members[0].Name, list.Members[0].ID), nil
		},
		"read the status": func() (string, error) {
			s, err := c.Status(ctx, socket)
			if err != nil {
				return "", err
			}
			return fmt.Sprintf("member %d, leader %d", s.Header.MemberId, s.Leader), nil
		},
		"list alarms":     func() (string, error) { return works(c.AlarmList(ctx)) },
		"add a member":    func() (string, error) { return works(c.MemberAddAsLearner(ctx, []string{"https://127.0.0.1:2380"})) },
		"remove a member": func() (string, error) { return works(c.MemberRemove(ctx, 1)) },
		"take a snapshot": func() (string, error) {
			r, err := c.Snapshot(ctx)
			if err != nil {
				return "", err
			}
			defer func() { _ = r.Close() }() // opened for reading
			return works(io.Copy(io.Discard, r))
		},
		"defragment": func() (string, error) { return works(c.Defragment(ctx, socket)) },
	}
}

// startKine serves the database in the current folder until the test ends. Calls of the client wait for the socket.
func startKine(t *testing.T) *clientv3.Client {
	t.Helper()
	ended := make(chan struct{})
	go func() {
		defer close(ended)
		if err := run(t.Context(), socket, "sqlite://state.db?_journal_mode=WAL&_busy_timeout=30000&_synchronous=OFF&_txlock=immediate"); err != nil {
			t.Error(err)
		}
	}()
	t.Cleanup(func() { <-ended })
	c, err := clientv3.New(clientv3.Config{Endpoints: []string{socket}, Logger: zap.NewNop()})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = c.Close() }) // it reports its own cancellation
	return c
}
