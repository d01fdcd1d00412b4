package apid

import (
	"bytes"
	"context"
	"maps"
	"net"
	"slices"
	"sync"
	"time"

	"golang.org/x/net/http2"
	"golang.org/x/net/http2/hpack"
	"google.golang.org/grpc/credentials"

	"github.com/siderolabs/talos/pkg/machinery/api/machine"
)

// disconnecting lists the methods after which a node may close its connections.
var disconnecting = []string{
	machine.MachineService_ApplyConfiguration_FullMethodName,
	machine.MachineService_Reboot_FullMethodName,
	machine.MachineService_Reset_FullMethodName,
	machine.MachineService_Rollback_FullMethodName,
	machine.MachineService_Shutdown_FullMethodName,
	machine.MachineService_Upgrade_FullMethodName,
}

// replyLimit is how long Talos lets calls finish when apid stops (v1.13.5, internal/app/apid/service.go:161). It is real
// time, since the caller does not run on the node's clock.
const replyLimit = 10 * time.Second

// AwaitReplies returns when ctx ends, after replyLimit, or when the calls that may end the node's connections, such as Reboot, are over:
// the reply is in the socket, or the caller is gone. Calls that arrive meanwhile do not count.
func (s *Server) AwaitReplies(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, replyLimit)
	defer cancel()

	s.replies.mu.Lock()
	calls := slices.Collect(maps.Values(s.replies.pending))
	s.replies.mu.Unlock()

	for _, over := range calls {
		select {
		case <-over:
		case <-ctx.Done():
		}
	}
}

// replies are the calls of disconnecting methods that are not over. gRPC only queues the reply of a handler, and does not
// tell when it has sent it, so the frames of each connection are read here, too.
type replies struct {
	mu      sync.Mutex
	pending map[stream]chan struct{}
}

// stream is one call on a connection.
type stream struct {
	conn *watchedConn
	id   uint32
}

func (r *replies) expect(s stream) {
	r.mu.Lock()
	defer r.mu.Unlock()

	if !s.conn.closed && r.pending[s] == nil {
		r.pending[s] = make(chan struct{})
	}
}

func (r *replies) settle(s stream) {
	r.mu.Lock()
	defer r.mu.Unlock()

	if over, ok := r.pending[s]; ok {
		close(over)
		delete(r.pending, s)
	}
}

func (r *replies) settleAll(c *watchedConn) {
	r.mu.Lock()
	defer r.mu.Unlock()

	c.closed = true

	for s, over := range r.pending {
		if s.conn == c {
			close(over)
			delete(r.pending, s)
		}
	}
}

// watchedTLS makes every connection report to replies.
type watchedTLS struct {
	credentials.TransportCredentials
	replies *replies
}

// ServerHandshake implements credentials.TransportCredentials.
func (w watchedTLS) ServerHandshake(raw net.Conn) (net.Conn, credentials.AuthInfo, error) {
	conn, info, err := w.TransportCredentials.ServerHandshake(raw)
	if err != nil {
		return nil, nil, err
	}

	return watch(conn, w.replies), info, nil
}

// headerTableSize is the default of HTTP/2, which the server does not change.
const headerTableSize = 4096

// watchedConn is the server's side of a connection, inside TLS.
type watchedConn struct {
	net.Conn
	replies *replies
	closed  bool // guarded by the mu of replies

	in, out frames
	headers *hpack.Decoder
	opening uint32 // the stream whose headers are being read
}

func watch(conn net.Conn, r *replies) *watchedConn {
	c := &watchedConn{Conn: conn, replies: r, in: frames{skip: len(http2.ClientPreface)}}
	c.headers = hpack.NewDecoder(headerTableSize, func(f hpack.HeaderField) {
		if f.Name == ":path" && slices.Contains(disconnecting, f.Value) {
			r.expect(stream{c, c.opening})
		}
	})

	return c
}

func (c *watchedConn) Read(b []byte) (int, error) {
	n, err := c.Conn.Read(b)

	c.in.add(b[:n], func(f http2.Frame) {
		if f.Header().Type == http2.FrameRSTStream {
			c.replies.settle(stream{c, f.Header().StreamID})
		}

		if h, ok := f.(headerFrame); ok {
			c.opening = f.Header().StreamID
			// gRPC reads the same bytes, and closes the connection if they are wrong.
			_, _ = c.headers.Write(h.HeaderBlockFragment())

			if h.HeadersEnded() {
				_ = c.headers.Close() // likewise
			}
		}
	})

	return n, err
}

// headerFrame is a HEADERS or a CONTINUATION frame.
type headerFrame interface {
	HeaderBlockFragment() []byte
	HeadersEnded() bool
}

func (c *watchedConn) Write(b []byte) (int, error) {
	n, err := c.Conn.Write(b)

	c.out.add(b[:n], func(f http2.Frame) {
		if h, ok := f.(*http2.HeadersFrame); ok && h.StreamEnded() || f.Header().Type == http2.FrameRSTStream {
			c.replies.settle(stream{c, f.Header().StreamID})
		}
	})

	return n, err
}

func (c *watchedConn) Close() error {
	defer c.replies.settleAll(c)

	return c.Conn.Close()
}

// frames splits one direction of a connection. gRPC uses each from one goroutine at a time.
type frames struct {
	skip   int // bytes before the first frame
	rest   bytes.Buffer
	framer *http2.Framer
}

// frameHeaderSize is the size of a frame's header, whose first three bytes are the size of what follows (RFC 9113, 4.1).
const frameHeaderSize = 9

// add calls found for each frame that b completes.
func (f *frames) add(b []byte, found func(http2.Frame)) {
	if f.framer == nil {
		f.framer = http2.NewFramer(nil, &f.rest)
	}

	f.rest.Write(b)
	f.skip -= len(f.rest.Next(f.skip))

	for {
		h := f.rest.Bytes()
		if len(h) < frameHeaderSize || len(h) < frameHeaderSize+(int(h[0])<<16|int(h[1])<<8|int(h[2])) {
			return
		}

		if frame, err := f.framer.ReadFrame(); err == nil {
			found(frame)
		}
	}
}
