//go:build !linux

package local

import "syscall"

// childAttributes give a child its own process group. It outlives a killed supervisor, until the next one or Down stops it.
func childAttributes() *syscall.SysProcAttr { return &syscall.SysProcAttr{Setpgid: true} }
