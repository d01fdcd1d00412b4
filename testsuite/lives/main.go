package lives

import (
	"os"
	"runtime"
	"runtime/debug"
	"testing"
)

// Main is the TestMain of each package of lives.
func Main(m *testing.M) {
	debug.SetGCPercent(400) // a life keeps little, and makes much garbage
	// The goroutines of a life mostly take turns, so a second thread only adds processor time. Drawn lives, as in make soak, keep
	// all threads, since they look for races.
	if os.Getenv("LIVES") == "" && os.Getenv("GOMAXPROCS") == "" {
		runtime.GOMAXPROCS(1)
	}
	m.Run()
}
