package etcd

import (
	"bytes"
	"crypto/sha256"
	"errors"
	"io"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"github.com/google/go-cmp/cmp"
	"github.com/google/go-cmp/cmp/cmpopts"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/model/cluster"
)

// giving reuses one buffer for the values, as a database does.
func giving(keys []cluster.StoredKey, end error) cluster.StoredKeys {
	return func(visit func(cluster.StoredKey) error) error {
		var buffer []byte
		for _, k := range keys {
			buffer = append(buffer[:0], k.Value...)
			k.Value = buffer
			if err := visit(k); err != nil {
				return err
			}
		}
		return end
	}
}

func keysIn(t *testing.T, snapshot []byte) (out []cluster.StoredKey, err error) {
	err = Files{Dir: t.TempDir()}.Keys(t.Context(), writing(snapshot), func(keys cluster.StoredKeys) error {
		return keys(func(k cluster.StoredKey) error {
			k.Value = slices.Clone(k.Value)
			out = append(out, k)
			return nil
		})
	})
	return out, err
}

func TestComposedKeysComeBack(t *testing.T) {
	keys := []cluster.StoredKey{
		{Key: "/registry/large", Value: bytes.Repeat([]byte("a"), window), Created: 2, Modified: 2},
		{Key: "/registry/events/b", Value: []byte("\x00b"), Created: 3, Modified: 7, Lease: 3660},
		{Key: "/registry/empty", Created: 8, Modified: 8},
		{Key: "/registry/raised", Value: []byte("c"), Created: 5, Modified: 1 << 51},
	}
	f := Files{Dir: t.TempDir()}
	var snapshot bytes.Buffer
	if err := f.Compose(t.Context(), giving(keys, nil), &snapshot); err != nil {
		t.Fatal(err)
	}
	if has, err := f.Check(t.Context(), writing(snapshot.Bytes())); err != nil || has.Keys != len(keys) || has.Revision != 1<<51 || has.Members != nil {
		t.Errorf("described as %+v, %v", has, err)
	}
	got, err := keysIn(t, snapshot.Bytes())
	if diff := cmp.Diff(keys, got, cmp.Comparer(bytes.Equal)); err != nil || diff != "" {
		t.Errorf("%v (-want +got):\n%.2000s", err, diff)
	}
	if left, err := os.ReadDir(f.Dir); err != nil || len(left) > 0 {
		t.Errorf("left: %v, %v", left, err)
	}

	flipped := slices.Clone(snapshot.Bytes())
	flipped[len(flipped)/2]++
	noDatabase := sealed(make([]byte, snapshot.Len()-sha256.Size))
	for name, damaged := range map[string][]byte{"flipped": flipped, "cut": snapshot.Bytes()[:8192], "no database": noDatabase} {
		if got, err := keysIn(t, damaged); !fault.Is(err, fault.Invalid) || len(got) > 0 {
			t.Errorf("%s: %d keys, %v", name, len(got), err)
		}
	}
}

func TestKeysAreThePresentOnes(t *testing.T) {
	changes := []change{{2, "a", false}, {3, "b", false}, {4, "a", false}, {5, "b", true}}
	got, err := keysIn(t, snapshotOf(t, []string{keyBucket, metaBucket}, changes...))
	if diff := cmp.Diff([]cluster.StoredKey{{Key: "a", Created: 4}}, got, cmpopts.IgnoreFields(cluster.StoredKey{}, "Value")); err != nil || diff != "" {
		t.Errorf("%v (-want +got):\n%s", err, diff)
	}
}

func TestComposeWritesNothingOfAFailedRead(t *testing.T) {
	lost := errors.New("the connection is lost")
	keys := giving([]cluster.StoredKey{{Key: "/a", Created: 2, Modified: 2}}, lost)
	var out bytes.Buffer
	if err := (Files{Dir: t.TempDir()}).Compose(t.Context(), keys, &out); !errors.Is(err, lost) || out.Len() > 0 {
		t.Errorf("%d bytes, %v", out.Len(), err)
	}
	if err := (Files{Dir: filepath.Join(t.TempDir(), "missing")}).Compose(t.Context(), keys, io.Discard); !fault.Is(err, fault.Unavailable) {
		t.Errorf("without its folder: %v", err)
	}
}
