package lives

import (
	"bytes"
	"slices"
	"strings"
)

// DamageBackup changes the first part of a backup in the store.
func (l *Life) DamageBackup(key string, change func([]byte) []byte) {
	l.T.Helper()
	keys := l.World.StoreKeys()
	i := slices.IndexFunc(keys, func(k string) bool { return strings.HasPrefix(k, key+".parts/") })
	if i < 0 {
		l.T.Fatalf("no part of %q is among %v", key, keys)
	}
	l.World.Damage(keys[i], change)
}

// FlippedBackup returns a copy with one bit changed.
func FlippedBackup(b []byte) []byte {
	out := bytes.Clone(b)
	out[len(out)/2] ^= 1
	return out
}
