package local

import (
	"context"
	"errors"
	"io"
	"os"
	"strings"
	"time"
)

const (
	// logLimit is the size in bytes above which a log is rotated. One previous file is kept.
	logLimit = 16 << 20
	// tailLines and tailBytes limit how much of a log an error shows.
	tailLines = 5
	tailBytes = 2 << 10
)

func (f Folder) logFile(p Process) string { return f.path("logs", string(p)+".log") }

func (f Folder) openLog(p Process) (*os.File, error) {
	return os.OpenFile(f.logFile(p), os.O_CREATE|os.O_WRONLY|os.O_APPEND, 0o600)
}

func (s supervisor) rotateLogs(ctx context.Context) {
	for sleep(ctx, time.Minute) == nil {
		for _, p := range processes {
			if err := rotate(s.logFile(p), logLimit); err != nil {
				s.log.Warn("cannot rotate a log", "process", p, "error", err)
			}
		}
	}
}

// rotate copies and truncates a log that is above the limit, because its process keeps the file open.
func rotate(name string, limit int64) error {
	if info, err := os.Stat(name); err != nil || info.Size() <= limit {
		return nil //nolint:nilerr // the process has not logged yet
	}
	log, err := os.OpenFile(name, os.O_RDWR, 0)
	if err != nil {
		return err
	}
	err = replaceFile(name+".1", 0o600, func(w *os.File) error {
		_, err := io.Copy(w, log)
		return err
	})
	if err == nil {
		err = log.Truncate(0)
	}
	return errors.Join(err, log.Close())
}

// tail returns the last lines of a log, indented.
func (f Folder) tail(p Process) string {
	body, err := os.ReadFile(f.logFile(p))
	if err != nil {
		return "  " + err.Error()
	}
	lines := strings.Split(strings.TrimSpace(string(body[max(0, len(body)-tailBytes):])), "\n")
	return "  " + strings.Join(lines[max(0, len(lines)-tailLines):], "\n  ")
}
