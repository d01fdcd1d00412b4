package live

import (
	"bytes"
	"crypto/sha256"
	"hash"
)

// snapshotBlock divides the size of every database of etcd; what follows the last whole block of a snapshot is its checksum.
//
// Source: hasChecksum in etcdutl/snapshot of etcd 3.6.
const snapshotBlock = 512

// SnapshotChecksum verifies that the etcd snapshot that is written to it ends with the SHA-256 of all before it.
type SnapshotChecksum struct {
	sum  hash.Hash
	tail []byte // the last bytes, not hashed yet
	size int64
}

// NewSnapshotChecksum returns one to which nothing was written.
func NewSnapshotChecksum() *SnapshotChecksum { return &SnapshotChecksum{sum: sha256.New()} }

// Write never fails.
func (c *SnapshotChecksum) Write(p []byte) (int, error) {
	c.size += int64(len(p))
	c.tail = append(c.tail, p...)
	if over := len(c.tail) - sha256.Size; over > 0 {
		_, _ = c.sum.Write(c.tail[:over]) // a hash never fails to write
		c.tail = append(c.tail[:0], c.tail[over:]...)
	}
	return len(p), nil
}

// DatabaseSize is the size of the snapshot without its checksum.
func (c *SnapshotChecksum) DatabaseSize() int64 { return c.size - sha256.Size }

// Problem returns what is wrong with the snapshot, or nothing.
func (c *SnapshotChecksum) Problem() string {
	switch {
	case c.size == 0:
		return "the snapshot is empty"
	case c.size%snapshotBlock != sha256.Size:
		return "the snapshot is cut off or has no checksum"
	case !bytes.Equal(c.sum.Sum(nil), c.tail):
		return "the snapshot does not match its checksum"
	}
	return ""
}
