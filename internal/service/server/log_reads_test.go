package server

import (
	"log/slog"
	"os"
	"path/filepath"
	"testing"
	"testing/synctest"
	"time"

	"github.com/ichor-project/ichor/internal/people/access"
	"github.com/ichor-project/ichor/internal/people/audit"
	"github.com/ichor-project/ichor/internal/secrets/store"
)

func TestOnlyTheFirstReadOfALogAsksTheStore(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		dir, log := filepath.Join(t.TempDir(), "store"), slog.New(slog.DiscardHandler)
		st, err := store.Create(t.Context(), store.Options{URL: "file://" + dir})
		if err != nil {
			t.Fatal(err)
		}
		defer func() { _ = st.Close() }()
		g := &guard{s: &Server{log: log, trail: audit.New(st, log, time.Now)}}
		read := func(person, detail string, works bool) {
			t.Helper()
			e := audit.Entry{Actor: audit.Verified(access.Person{Issuer: "i", Subject: person}), Action: access.Logs, Cluster: "shop", Detail: detail}
			if err := g.recordLogRead(t.Context(), e); (err == nil) != works {
				t.Errorf("%s reads %s: %v", person, detail, err)
			}
		}
		read("olga", "kubelet", true)
		if err := os.RemoveAll(dir); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(dir, nil, 0o600); err != nil { // the store fails from here on
			t.Fatal(err)
		}
		read("olga", "kubelet", true)
		for range 2 {
			read("olga", "etcd", false)
			read("vera", "kubelet", false)
		}
		time.Sleep(repeatedEvery)
		read("olga", "kubelet", false)
	})
}
