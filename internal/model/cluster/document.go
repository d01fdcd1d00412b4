package cluster

import (
	"bytes"
	"crypto/sha256"
	"encoding/hex"

	"github.com/ichor-project/ichor/internal/model/cluster/input"
)

// CanonicalBody returns a manifest or a config patch in the form over which its digest is computed: that
// of Text, so that line ends and byte-order marks do not change the digest. known reports whether a
// digest is pinned, or belongs to an existing cluster. If it knows that of the same text with other line
// ends or with a mark, that form is returned.
func CanonicalBody(raw []byte, known func(sha256 string) bool) ([]byte, *input.Problem) {
	text, bad := input.Text(raw)
	if bad != nil {
		return raw, bad
	}
	if known == nil || known(Digest(text)) {
		return text, nil
	}
	windows := func() []byte { return bytes.ReplaceAll(text, []byte("\n"), []byte("\r\n")) }
	for _, form := range []func() []byte{
		func() []byte { return raw },
		windows,
		func() []byte { return append([]byte("\ufeff"), text...) },
		func() []byte { return append([]byte("\ufeff"), windows()...) },
	} {
		if f := form(); known(Digest(f)) {
			return f, nil
		}
	}
	return text, nil
}

// Digest returns the SHA-256 of b in lowercase hexadecimal.
func Digest(b []byte) string {
	sum := sha256.Sum256(b)
	return hex.EncodeToString(sum[:])
}
