package store

import (
	"encoding/json"
	"path/filepath"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/ichor-project/ichor/internal/model/gitops"
)

// Releases that know no waves decode the object as a GitSource. They must fail for a source with waves, and for no other.
func TestOlderReleasesCannotReadASourceWithWaves(t *testing.T) {
	st, err := Create(t.Context(), Options{URL: "file://" + filepath.Join(t.TempDir(), "store")})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = st.Close() })
	for _, waves := range []string{"waves.yaml", ""} {
		want := gitops.GitSource{Name: "fleet", UID: "u", Branch: "main", Waves: waves}
		if err := st.Sources().Put(t.Context(), want); err != nil {
			t.Fatal(err)
		}
		if got, err := st.Sources().Get(t.Context(), "fleet"); err != nil || !cmp.Equal(got, want) {
			t.Errorf("%v: %s", err, cmp.Diff(want, got))
		}
		stored, err := st.GetObject(t.Context(), sourceKey("fleet", sourceObject))
		if err != nil {
			t.Fatal(err)
		}
		if err := json.Unmarshal(stored.Reveal(), &gitops.GitSource{}); (err != nil) != (waves != "") {
			t.Errorf("with the waves %q, an older release gets: %v", waves, err)
		}
	}
}
