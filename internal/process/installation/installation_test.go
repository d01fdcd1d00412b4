package installation_test

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/process/installation"
	"github.com/ichor-project/ichor/internal/secrets/store"
)

func TestOpenStore(t *testing.T) {
	away := errors.New("no answer")
	for name, tc := range map[string]struct {
		signs installation.Installation
		err   error
		want  string // in the refusal; empty when a store is made
	}{
		"a new installation":        {},
		"a worker with this store":  {signs: installation.Installation{Stores: []string{"HERE"}}},
		"a worker with another one": {signs: installation.Installation{Stores: []string{"s3://clusters"}}, want: "the workers use s3://clusters"},
		"a group that runs":         {signs: installation.Installation{Group: "cluster/demo/group/cp"}, want: "cluster/demo/group/cp runs"},
		"a worker that lost its store": {
			signs: installation.Installation{Group: "cluster/demo/group/cp", Stores: []string{"HERE"}}, want: "cluster/demo/group/cp runs",
		},
		"no answer": {err: away, want: away.Error()},
	} {
		t.Run(name, func(t *testing.T) {
			dir := filepath.Join(t.TempDir(), "store")
			o := store.Options{URL: "file://" + dir}
			for i, s := range tc.signs.Stores {
				tc.signs.Stores[i] = strings.ReplaceAll(s, "HERE", store.Location(o))
			}
			asked := 0
			find := func(context.Context) (installation.Installation, error) { asked++; return tc.signs, tc.err }
			st, made, err := installation.OpenStore(t.Context(), o, find)
			if tc.want != "" {
				if err == nil || made || !strings.Contains(err.Error(), tc.want) {
					t.Errorf("made %v, %v; want %q", made, err, tc.want)
				}
				if tc.err == nil && (!errors.Is(err, store.ErrNoStore) || !fault.Is(err, fault.Unavailable)) {
					t.Errorf("kind %s: %v", fault.KindOf(err), err)
				}
				if _, err := os.Stat(dir); err == nil {
					t.Error("a store was made all the same")
				}
				return
			}
			if err != nil || !made || asked != 1 {
				t.Fatalf("made %v, asked %d times, %v", made, asked, err)
			}
			if err := st.Close(); err != nil {
				t.Error(err)
			}
			// One that exists is opened whatever Temporal says.
			st, made, err = installation.OpenStore(t.Context(), o, find)
			if err != nil || made || asked != 1 {
				t.Fatalf("again: made %v, asked %d times, %v", made, asked, err)
			}
			if err := st.Close(); err != nil {
				t.Error(err)
			}
		})
	}
}
