//go:build !slim

package gitsource

import (
	"errors"
	"io"
	"io/fs"
	"path"
	"slices"
	"strings"
	"time"

	"github.com/go-git/go-git/v5/plumbing/filemode"
	"github.com/go-git/go-git/v5/plumbing/object"
	"github.com/go-git/go-git/v5/plumbing/storer"
)

// files implements Files with the tree of a commit. It walks the tree itself: go-git stops at names that are unsafe on a disk,
// such as that of the Icon file of macOS, and nothing is written to one here.
type files struct {
	objects storer.EncodedObjectStorer
	tree    *object.Tree
}

// maxDepth is the number of folders within each other that are read.
const maxDepth = 100

// maxPathBytes limits the paths of a listing. The size of a commit does not, since equal folders are one object.
const maxPathBytes = 64 << 20

func isRegular(m filemode.FileMode) bool {
	return m == filemode.Regular || m == filemode.Executable || m == filemode.Deprecated
}

// Open implements fs.FS.
func (f files) Open(name string) (fs.File, error) {
	failed := func(err error) (fs.File, error) { return nil, &fs.PathError{Op: "open", Path: name, Err: err} }
	if !fs.ValidPath(name) {
		return failed(fs.ErrInvalid)
	}
	entry, err := f.find(name)
	if err != nil {
		return failed(err)
	}
	if !isRegular(entry.Mode) {
		return failed(errors.New("it is not a regular file"))
	}
	blob, err := object.GetBlob(f.objects, entry.Hash)
	if err != nil {
		return failed(err)
	}
	r, err := blob.Reader()
	if err != nil {
		return failed(err)
	}
	return file{r, info{path.Base(name), blob.Size}}, nil
}

// ID implements Files.
func (f files) ID(name string) string {
	entry, err := f.find(name)
	if err != nil || !isRegular(entry.Mode) {
		return ""
	}
	return entry.Hash.String()
}

// List implements Files.
func (f files) List(folder string) (regular, others []string, err error) {
	left := maxPathBytes
	var walk func(at string, tree *object.Tree) error
	walk = func(at string, tree *object.Tree) error {
		for _, e := range tree.Entries {
			name := strings.TrimPrefix(at+"/"+e.Name, "/")
			if left -= len(name) + 16; left < 0 { // with the header of the string
				return tooLarge()
			}
			inside := folder == "" || strings.HasPrefix(name, folder+"/")
			switch {
			case !inside && !strings.HasPrefix(folder+"/", name+"/"):
			case e.Mode == filemode.Dir && strings.Count(name, "/") < maxDepth:
				below, err := object.GetTree(f.objects, e.Hash)
				if err == nil {
					err = walk(name, below)
				}
				if err != nil {
					return err
				}
			case inside && isRegular(e.Mode) && fs.ValidPath(name):
				regular = append(regular, name)
			default:
				others = append(others, name)
			}
		}
		return nil
	}
	if err := walk("", f.tree); err != nil {
		return nil, nil, gitFault(opRead, err)
	}
	return regular, others, nil
}

// find returns the entry at a path.
func (f files) find(name string) (entry object.TreeEntry, err error) {
	tree := f.tree
	for part := range strings.SplitSeq(name, "/") {
		if entry.Mode == filemode.Dir {
			if tree, err = object.GetTree(f.objects, entry.Hash); err != nil {
				return entry, err
			}
		} else if entry.Name != "" {
			return entry, fs.ErrNotExist
		}
		i := slices.IndexFunc(tree.Entries, func(e object.TreeEntry) bool { return e.Name == part })
		if i < 0 {
			return entry, fs.ErrNotExist
		}
		entry = tree.Entries[i]
	}
	return entry, nil
}

// file is an open file.
type file struct {
	io.ReadCloser
	info info
}

// Stat implements fs.File.
func (f file) Stat() (fs.FileInfo, error) { return f.info, nil }

// info implements fs.FileInfo for regular files.
type info struct {
	name string
	size int64
}

func (i info) Name() string     { return i.name }
func (i info) Size() int64      { return i.size }
func (info) Mode() fs.FileMode  { return 0o444 }
func (info) ModTime() time.Time { return time.Time{} }
func (info) IsDir() bool        { return false }
func (info) Sys() any           { return nil }
