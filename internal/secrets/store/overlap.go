package store

import (
	"bufio"
	"cmp"
	"io"
)

// overlapSize is how far a producer may be ahead of its writer.
const overlapSize = 1 << 20

// overlap calls write with a writer that passes the data on to w in another goroutine, so that both use a core. It returns the error of
// write, or else that of w; write gets the latter from a later call of its writer.
func overlap(w io.Writer, write func(io.Writer) error) error {
	r, pipe := io.Pipe()
	ended := make(chan error, 1)
	go func() {
		_, err := io.CopyBuffer(struct{ io.Writer }{w}, r, make([]byte, overlapSize)) // the struct hides ReadFrom, which has a small buffer
		_ = r.CloseWithError(err)                                                     // never fails
		ended <- err
	}()
	buffer := bufio.NewWriterSize(pipe, overlapSize)
	err := write(buffer)
	if err == nil {
		err = buffer.Flush()
	}
	_ = pipe.Close() // never fails
	return cmp.Or(err, <-ended)
}
