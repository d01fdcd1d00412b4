package temporal

import (
	"math"
	"runtime"
	"time"
)

// The SDK runs each task in a new goroutine, whose stack then grows several times: that is a tenth of the time of a test. Go gives a new
// goroutine the average stack of the others, so one with 8 MiB avoids it. It starts here because it must be outside all bubbles.
func init() { go holdStack(8 << 20) }

// holdStack sleeps for ever, with a stack of so many bytes.
func holdStack(size int) {
	var frame [64 << 10]byte
	if size > len(frame) {
		holdStack(size - len(frame))
	}
	time.Sleep(math.MaxInt64)
	runtime.KeepAlive(&frame)
}
