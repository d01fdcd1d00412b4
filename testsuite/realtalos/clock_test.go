//go:build systems

package realtalos

import (
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"sync"
	"time"
)

// clock tells how much time a process has had. An emulated machine that shares its
// processors with other work stands in line for them, and that time does not count: a
// deadline would judge the other work.
type clock struct {
	mu     sync.Mutex
	pid    int
	read   time.Time
	waited map[string]time.Duration // of each thread, at the last reading
	had    time.Duration
}

func newClock() *clock { return &clock{read: time.Now()} }

// follow goes on with another process.
func (c *clock) follow(pid int) {
	c.Elapsed()
	c.mu.Lock()
	defer c.mu.Unlock()
	c.pid, c.waited = pid, nil
}

// Elapsed is the time since the clock was made, less what the process has waited.
func (c *clock) Elapsed() time.Duration {
	c.mu.Lock()
	defer c.mu.Unlock()
	now, waited := time.Now(), waits(c.pid)
	var most time.Duration // threads wait at the same time
	for thread, d := range waited {
		most = max(most, d-c.waited[thread])
	}
	c.had += max(0, now.Sub(c.read)-most)
	c.read, c.waited = now, waited
	return c.had
}

// waits is how long each thread of a process has stood in line for a processor. It is
// empty where the kernel does not count that, or the process has ended.
func waits(pid int) map[string]time.Duration {
	files, err := filepath.Glob(filepath.Join("/proc", strconv.Itoa(pid), "task", "*", "schedstat"))
	if err != nil {
		return nil // only a bad pattern is an error
	}
	out := make(map[string]time.Duration, len(files))
	for _, file := range files {
		text, err := os.ReadFile(file)
		if err != nil {
			continue // the thread has ended
		}
		var ran, waited time.Duration // nanoseconds, as the kernel writes them
		if _, err := fmt.Sscan(string(text), &ran, &waited); err == nil {
			out[file] = waited
		}
	}
	return out
}
