package store

import (
	"io"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/secrets"
)

// Parts that no stream has are deleted before the next one is written, also if that fails, but not while their writer may run.
func TestLeftPartsAreDeleted(t *testing.T) {
	const folder = "backups/demo/u1/etcd/"
	ctx := t.Context()
	s, err := Create(ctx, Options{URL: "file://" + filepath.Join(t.TempDir(), "store")})
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = s.Close() }() // nothing is buffered
	if _, err := s.Streams().Ensure(ctx, folder+"whole", func(w io.Writer) error {
		_, err := io.WriteString(w, "objects")
		return err
	}); err != nil {
		t.Fatal(err)
	}
	kept := []string{"backups/demo/u2/etcd/other.parts/a/000000", folder + "damaged", folder + "damaged.parts/a/000000"}
	left := []string{folder + "killed.parts/a/000000", folder + "killed.parts/a/000001", folder + "whole.parts/earlier/000000"}
	for _, key := range slices.Concat(kept, left) {
		if _, err := s.PutObject(ctx, key, secrets.NewValue([]byte("part"))); err != nil {
			t.Fatal(err)
		}
	}
	before, err := s.back.list(ctx, "backups/")
	if err != nil {
		t.Fatal(err)
	}
	for _, age := range []time.Duration{partsAbandoned - time.Hour, partsAbandoned + time.Hour} {
		s.now = func() time.Time { return before[0].modified.Add(age) }
		full := func(io.Writer) error { return fault.New(fault.Unavailable, "write", "no room") }
		if _, err := s.Streams().Ensure(ctx, folder+"next", full); !fault.Is(err, fault.Unavailable) {
			t.Fatal(err)
		}
		var want []string
		for _, e := range before {
			if age < partsAbandoned || !slices.Contains(left, e.key) {
				want = append(want, e.key)
			}
		}
		got, err := s.List(ctx, "backups")
		if diff := cmp.Diff(want, got); diff != "" || err != nil {
			t.Errorf("after %s: %v (-want +got):\n%s", age, err, diff)
		}
	}
	direct, err := s.back.listDirect(ctx, folder)
	if err != nil || len(direct) != 2 || slices.ContainsFunc(direct, func(e entry) bool { return strings.Contains(path.Dir(e.key), ".parts") }) {
		t.Errorf("a list of streams reads %v, %v", direct, err)
	}
}
