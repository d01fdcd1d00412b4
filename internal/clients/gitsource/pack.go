//go:build !slim

package gitsource

import (
	"bytes"
	"encoding/binary"
	"errors"
	"io"

	"github.com/go-git/go-git/v5/plumbing"
	"github.com/go-git/go-git/v5/plumbing/format/packfile"
	"github.com/go-git/go-git/v5/storage/memory"

	"github.com/ichor-project/ichor/internal/base/fault"
)

// storage keeps objects in memory, up to a limit. It reads packs itself, since go-git inflates each object before a storage
// learns its size.
type storage struct {
	*memory.Storage
	left int64
	// onlyCommits drops files and folders as they arrive.
	onlyCommits bool
	// mostPacked limits the size of a pack with what is dropped of it; zero is no limit.
	mostPacked int64
}

func newStorage(limit int64) *storage { return &storage{Storage: memory.NewStorage(), left: limit} }

// objectCost is about what an object takes beside its content, in bytes.
const objectCost = 200

func tooLarge() error {
	return fault.New(fault.Quota, opRead, "it is too large to be read into memory; keep specs in a repository of their own")
}

// reserve counts an object against the limit, before it is in memory.
func (s *storage) reserve(size int64) error {
	if size < 0 || size > s.left-objectCost {
		return tooLarge()
	}
	s.left -= size + objectCost
	return nil
}

// PackfileWriter implements storer.PackfileWriter.
func (s *storage) PackfileWriter() (io.WriteCloser, error) {
	r, w := io.Pipe()
	done := make(chan error, 1)
	go func() {
		err := s.unpack(packfile.NewScanner(r))
		if err == nil {
			_, err = io.Copy(io.Discard, r) // the checksum; the ids of objects follow from their content
		}
		r.CloseWithError(err)
		done <- err
	}()
	return packWriter{w, done}, nil
}

type packWriter struct {
	*io.PipeWriter
	done <-chan error
}

// Close returns when the pack is read.
func (w packWriter) Close() error {
	_ = w.PipeWriter.Close() // it never fails
	return <-w.done
}

// packed is an object of a pack, or the difference to another one.
type packed struct {
	*packfile.ObjectHeader
	data []byte
}

func (s *storage) unpack(pack *packfile.Scanner) error {
	_, count, err := pack.Header()
	if err != nil {
		return err
	}
	kept := map[int64]plumbing.Hash{} // by offset; the id of a difference is zero until it is applied
	var deltas []packed
	for range count {
		h, err := pack.NextObjectHeader()
		if err != nil {
			return err
		}
		if s.mostPacked > 0 && h.Offset > s.mostPacked {
			return tooLarge()
		}
		_, baseKept := kept[h.OffsetReference]
		if s.onlyCommits && h.Type != plumbing.CommitObject && h.Type != plumbing.REFDeltaObject && !baseKept {
			if _, _, err := pack.NextObject(io.Discard); err != nil {
				return err
			}
			continue
		}
		if err := s.reserve(h.Length); err != nil {
			return err
		}
		data := bytes.NewBuffer(make([]byte, 0, h.Length))
		if _, _, err := pack.NextObject(data); err != nil { // the scanner stops at the length
			return err
		}
		if h.Type.IsDelta() {
			deltas, kept[h.Offset] = append(deltas, packed{h, data.Bytes()}), plumbing.ZeroHash
		} else if kept[h.Offset], err = s.put(h.Type, data.Bytes()); err != nil {
			return err
		}
	}
	return s.resolve(deltas, kept)
}

// resolve applies differences, whose bases may come after them.
func (s *storage) resolve(deltas []packed, kept map[int64]plumbing.Hash) error {
	for len(deltas) > 0 {
		var later []packed
		for _, d := range deltas {
			id := d.Reference
			if d.Type == plumbing.OFSDeltaObject {
				id = kept[d.OffsetReference]
			}
			base, err := s.EncodedObject(plumbing.AnyObject, id)
			if err != nil {
				later = append(later, d)
				continue
			}
			if kept[d.Offset], err = s.apply(base, d.data); err != nil {
				return err
			}
		}
		if len(later) == len(deltas) {
			break
		}
		deltas = later
	}
	return nil // an object without its base is not found later
}

func (s *storage) apply(base plumbing.EncodedObject, delta []byte) (plumbing.Hash, error) {
	// A difference begins with the sizes of its base and of its result (gitformat-pack).
	_, n := binary.Uvarint(delta)
	size, m := binary.Uvarint(delta[max(n, 0):])
	if n <= 0 || m <= 0 {
		return plumbing.ZeroHash, errors.New("the server has sent a malformed pack")
	}
	if err := s.reserve(int64(min(size, 1<<62))); err != nil {
		return plumbing.ZeroHash, err
	}
	o := s.NewEncodedObject()
	o.SetType(base.Type())
	if err := packfile.ApplyDelta(o, base, delta); err != nil {
		return plumbing.ZeroHash, err
	}
	return s.SetEncodedObject(o)
}

func (s *storage) put(kind plumbing.ObjectType, data []byte) (plumbing.Hash, error) {
	o := &plumbing.MemoryObject{}
	o.SetType(kind)
	if _, err := o.Write(data); err != nil {
		return plumbing.ZeroHash, err
	}
	return s.SetEncodedObject(o)
}
