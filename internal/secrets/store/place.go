package store

import (
	"fmt"
	"net/url"
	"os"
	"syscall"
)

// Place tells the store from its copies. It is its Location and, for a directory, its inode: another machine may have the same path.
func (s *Store) Place() string {
	if u, err := url.Parse(s.location); err == nil && u.Scheme == "file" {
		return fmt.Sprintf("%s#%d", s.location, Inode(u.Path))
	}
	return s.location
}

// Inode returns that of a file, which a copy does not share; 0 if it is not known.
func Inode(path string) uint64 {
	if info, err := os.Stat(path); err == nil {
		if stat, ok := info.Sys().(*syscall.Stat_t); ok {
			return stat.Ino
		}
	}
	return 0
}
