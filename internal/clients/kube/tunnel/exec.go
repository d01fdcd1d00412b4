package tunnel

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"net/http/httptrace"
	"strings"
	"sync"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/client-go/kubernetes/scheme"
	"k8s.io/client-go/tools/remotecommand"

	"github.com/ichor-project/ichor/internal/base/fault"
)

// relayCommand accepts one connection at the address of the chart's cloud config. One that has lost its worker goes on listening, so they
// share the port; it ends with the connection that it gets.
var relayCommand = []string{"socat", "-", "TCP4-LISTEN:8086,bind=127.0.0.1,reuseaddr,reuseport,nodelay"}

// open runs a relay in a pod until it ends, or ctx does.
func (t *Tunnel) open(ctx context.Context, pod string, stream io.ReadWriter) error {
	api, err := t.Open(ctx)
	if err != nil {
		return err
	}
	options := &corev1.PodExecOptions{Container: "relay", Command: relayCommand, Stdin: true, Stdout: true, Stderr: true}
	request := api.Clientset.CoreV1().RESTClient().Get().Timeout(0).Namespace(t.Namespace).Resource("pods").Name(pod).SubResource("exec")
	exec, err := remotecommand.NewWebSocketExecutor(api.Config, http.MethodGet, request.VersionedParams(options, scheme.ParameterCodec).URL().String())
	// The dialer has no timeout, and ignores ctx while it waits for the answer. It clears the deadline after the upgrade.
	traced := httptrace.WithClientTrace(ctx, &httptrace.ClientTrace{GotConn: func(c httptrace.GotConnInfo) {
		_ = c.Conn.SetDeadline(time.Now().Add(api.Config.Timeout))
		context.AfterFunc(ctx, func() { _ = c.Conn.Close() })
	}})
	var said lastWrite
	if err == nil {
		err = exec.StreamWithContext(traced, remotecommand.StreamOptions{Stdin: stream, Stdout: stream, Stderr: &said})
	}
	if err != nil {
		return fmt.Errorf("run socat in pod %s: %s", pod, strings.TrimSuffix(err.Error()+": "+said.String(), ": "))
	}
	return nil
}

// lastWrite keeps the end of a program's errors. A write may come after the call has returned.
type lastWrite struct {
	mu   sync.Mutex
	text string
}

func (w *lastWrite) Write(p []byte) (int, error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.text = fault.Clip(strings.TrimSpace(string(p)), mostProblem)
	return len(p), nil
}

func (w *lastWrite) String() string {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.text
}
