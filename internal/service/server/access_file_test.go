package server_test

import (
	"log/slog"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/people/access"
	"github.com/ichor-project/ichor/internal/people/audit"
	"github.com/ichor-project/ichor/internal/service/server"
	"github.com/ichor-project/ichor/testsuite/people"
)

func TestAccessFilesAreInTheTrail(t *testing.T) {
	inWorld(t, func(w *world) {
		const more = grants + "  - {groups: [guest], role: admin}\n"
		guest, auditor := w.member("guest"), w.member("auditor")
		edit := func(text string, status int) {
			w.t.Helper()
			w.must(os.WriteFile(w.accessFile, []byte(text), 0o600))
			time.Sleep(5*access.ReloadInterval + time.Millisecond)
			guest.Wants(status, "status", `{"cluster": "shop"}`)
		}
		startAnother := func() error {
			holder, err := access.Open(w.accessFile, slog.New(slog.DiscardHandler))
			w.must(err)
			_, err = server.New(server.Config{URL: people.URL, Issuer: people.Issuer, ClientID: people.ClientID, Access: holder, Store: w.store})
			return err
		}
		edit(more, http.StatusOK)
		edit("grants: [{role: viewr", http.StatusOK)
		edit(more, http.StatusOK)
		w.must(startAnother())
		edit(grants, http.StatusNotFound)

		// A file in the place of a folder stops the entry half-way.
		entries := filepath.Join(w.storeFolder, "audit")
		w.must(os.Rename(entries, entries+"-away"))
		w.must(os.WriteFile(entries, nil, 0o600))
		edit(more, http.StatusNotFound)
		if startAnother() == nil {
			w.t.Error("a server has started with grants that the trail lacks")
		}
		edit("grants: []", http.StatusNotFound)
		auditor.Wants(http.StatusNotFound, "status", `{"cluster": "shop"}`)
		edit(more, http.StatusNotFound)
		w.must(os.Remove(entries))
		w.must(os.Rename(entries+"-away", entries))
		edit(more, http.StatusOK)

		var got []string
		for _, e := range people.Read[audit.Page](auditor, "audit", `{}`).Entries {
			digest, _, _ := strings.Cut(e.Detail, ",")
			got = append(got, string(e.Action)+" "+digest)
		}
		want := slices.Repeat([]string{"grants sha256 " + cluster.Digest([]byte(more)), "grants sha256 " + cluster.Digest([]byte(grants))}, 2)
		if diff := cmp.Diff(want, got); diff != "" {
			w.t.Error(diff)
		}
	})
}
