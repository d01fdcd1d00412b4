package etcd

import "syscall"

// room is how many bytes a file system can take; 0 if that is not known.
func room(dir string) int64 {
	var s syscall.Statfs_t
	if syscall.Statfs(dir, &s) != nil {
		return 0
	}
	return int64(s.Bavail) * int64(s.Bsize) //nolint:unconvert // 32 bits on macOS
}
