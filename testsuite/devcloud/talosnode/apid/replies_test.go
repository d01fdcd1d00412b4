package apid

import (
	"bytes"
	"io"
	"net"
	"testing"
	"testing/iotest"
	"testing/synctest"
	"time"

	"golang.org/x/net/http2"
	"golang.org/x/net/http2/hpack"

	"github.com/siderolabs/talos/pkg/machinery/api/machine"
)

// socket has what the caller has sent, and accepts every reply.
type socket struct {
	net.Conn
	sent bytes.Buffer
}

func (s *socket) Read(b []byte) (int, error) { return s.sent.Read(b) }
func (*socket) Write(b []byte) (int, error)  { return len(b), nil }
func (*socket) Close() error                 { return nil }

// A reboot is waited for until its own stream ends, while a stream of events stays open.
func TestAwaitReplies(t *testing.T) {
	const events, version, reboot = 1, 3, 5

	trailers := func(id uint32) http2.HeadersFrameParam {
		return http2.HeadersFrameParam{StreamID: id, BlockFragment: []byte{0x88}, EndHeaders: true, EndStream: true}
	}

	for name, end := range map[string]func(caller, node *http2.Framer, c net.Conn) error{
		"answered": func(_, node *http2.Framer, _ net.Conn) error { return node.WriteHeaders(trailers(reboot)) },
		"too late": func(_, node *http2.Framer, _ net.Conn) error { return node.WriteRSTStream(reboot, http2.ErrCodeCancel) },
		"cancelled": func(caller, _ *http2.Framer, _ net.Conn) error {
			return caller.WriteRSTStream(reboot, http2.ErrCodeCancel)
		},
		"hung up": func(_, _ *http2.Framer, c net.Conn) error { return c.Close() },
		"never answered": func(_, _ *http2.Framer, _ net.Conn) error {
			time.Sleep(replyLimit)

			return nil
		},
	} {
		synctest.Test(t, func(t *testing.T) {
			s, raw := &Server{replies: replies{pending: map[stream]chan struct{}{}}}, &socket{}
			conn := watch(raw, &s.replies)
			caller, node := http2.NewFramer(&raw.sent, nil), http2.NewFramer(conn, nil)
			// must also lets the node read, in the smallest pieces.
			must := func(err error) {
				if err == nil {
					_, err = io.ReadAll(iotest.OneByteReader(conn))
				}

				if err != nil {
					t.Fatalf("%s: %v", name, err)
				}

				synctest.Wait()
			}

			raw.sent.WriteString(http2.ClientPreface)

			var block bytes.Buffer

			encoder := hpack.NewEncoder(&block)
			call := func(id uint32, method string) {
				block.Reset()
				must(encoder.WriteField(hpack.HeaderField{Name: ":path", Value: method}))
				must(caller.WriteHeaders(http2.HeadersFrameParam{StreamID: id, BlockFragment: block.Next(3)}))
				must(caller.WriteContinuation(id, true, block.Bytes()))
			}
			call(events, machine.MachineService_Events_FullMethodName)
			call(version, machine.MachineService_Version_FullMethodName)
			call(reboot, machine.MachineService_Reboot_FullMethodName)

			over := make(chan struct{}, 1)

			go func() {
				s.AwaitReplies(t.Context())
				over <- struct{}{}
			}()

			must(node.WriteHeaders(trailers(version)))
			must(node.WriteData(reboot, false, []byte("reply")))

			if len(over) > 0 {
				t.Fatalf("%s: the node goes down before the call is over", name)
			}

			must(end(caller, node, conn))

			if len(over) == 0 {
				t.Errorf("%s: the node still waits", name)
			}
		})
	}
}
