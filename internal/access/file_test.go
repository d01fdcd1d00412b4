package access_test

import (
	"context"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/ichor-project/ichor/internal/access"
	"github.com/ichor-project/ichor/internal/fault"
	"github.com/ichor-project/ichor/internal/remedy"
	"github.com/ichor-project/ichor/testsuite/advice"
)

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func TestMistakesGrantNothing(t *testing.T) {
	const admin = "grants:\n- groups: [shop]\n  role: admin\n"
	for _, tc := range [][2]string{
		{admin + "  labels:\n", "grants[0].labels (line 4): is empty"},
		{admin + "  labels: {}\n", "grants[0].labels (line 4): is empty"},
		{admin + "  clusters: []\n", "grants[0].clusters (line 4): is empty"},
		{admin + "  labels: {team: }\n", "has no value"},
		{admin + "  lables: {team: shop}\n", "did you mean labels?"},
		{admin + "  selector: {}\n", "grants[0].selector (line 4): unknown field"},
		{admin + "labels: {team: shop}\n", "labels (line 4): unknown field"},
		{admin + "  clusters: [shop-*]\n", "in place of wildcards"},
		{admin + "  clusters: [a]\n  labels: {a: b}\n", "cannot be combined"},
		{admin + "  kubernetesGroups: [\"system:masters\"]\n", "is a group of Kubernetes"},
		{"grants: [{role: admin}]", "names nobody"},
		{"grants: [{groups: ['']}]", "must be viewer"},
		{"grants: [{users: ['*@example.com'], role: admin}]", "no wildcards"},
		{"grants: [{groups: [a], role: auditor, clusters: [a]}]", "sees all clusters"},
		{"grants:\n", "write grants: []"},
		{"kind: Cluster\n", "is required in an access file"},
		{"", "empty"},
		{"grants:\n" + strings.Repeat("- {}\n", access.MaxGrants+1), "the limit is 1000"},
	} {
		if f, err := access.Decode([]byte(tc[0])); err == nil || !strings.Contains(err.Error(), tc[1]) || len(f.Grants) > 0 {
			t.Errorf("%.90q: %v, want %q", tc[0], err, tc[1])
		}
	}
}

func TestHolderKeepsFormerGrants(t *testing.T) {
	path := filepath.Join(t.TempDir(), "access.yaml")
	write := func(text string) { must(t, os.WriteFile(path, []byte(text), 0o600)) }
	const unlimited = "grants:\n- groups: [shop]\n  role: admin\n"
	write("grants: [{groups: [shop], role: viewer}]")
	var log strings.Builder
	h, err := access.Open(path, slog.New(slog.NewTextHandler(&log, nil)))
	must(t, err)
	want := func(reloads int, role access.Role, broken bool) {
		t.Helper()
		for range reloads {
			must(t, h.Reload(t.Context(), func(context.Context, string, access.File) error { return nil }))
		}
		if got := h.For(member("shop")).Role(shop); got != role || (h.Problem() != nil) != broken {
			t.Fatalf("role %q, problem %v; want %q, %v", got, h.Problem(), role, broken)
		}
	}
	write(unlimited) // the first half of the next file
	want(1, access.Viewer, false)
	write(unlimited + "  lables: {team: bank}\n")
	want(5, access.Viewer, true)
	if strings.Count(log.String(), "line 4") != 1 {
		t.Errorf("the log has the problem not exactly once:\n%s", &log)
	}
	advice.Look(t, advice.Person{
		Sees:  func() string { return fmt.Sprint(h.Problem()) },
		Types: func(words []string) string { _, err := access.Read(words[len(words)-1]); return fmt.Sprint(err) },
	}, "the former grants hold", remedy.CheckAccessFile(path), "did you mean labels?")
	must(t, os.Remove(path))
	want(2, access.Viewer, true)
	if _, err := access.Open(path, nil); !fault.Is(err, fault.Invalid) {
		t.Errorf("a missing file: %v", err)
	}
	advice.Follow(t, advice.Person{
		Sees:  func() string { return fmt.Sprint(h.For(member("shop")).Check(access.Delete, shop)) },
		Types: func([]string) string { write(unlimited); want(2, access.Admin, false); return "" },
	}, "lacks the role", remedy.AskForGrant("admin", shop.Name))
	write("grants: []")
	want(2, "", false)
}
