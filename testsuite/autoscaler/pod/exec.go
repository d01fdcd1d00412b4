package pod

import (
	"context"
	"crypto/tls"
	"encoding/json"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/netip"
	"os/exec"
	"slices"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/remotecommand"
	"k8s.io/streaming/pkg/httpstream"
	"k8s.io/streaming/pkg/httpstream/spdy"

	"github.com/ichor-project/ichor/testsuite/proc"
	"github.com/ichor-project/ichor/testsuite/selfsigned"
)

// serveKubelet answers the API server at the kubelet's port of a node's public address.
func (r *Runtime) serveKubelet(ctx context.Context, name string) error {
	node, err := r.api.CoreV1().Nodes().Get(ctx, name, metav1.GetOptions{})
	if err != nil {
		return err
	}
	i := slices.IndexFunc(node.Status.Addresses, func(a corev1.NodeAddress) bool {
		address, _ := netip.ParseAddr(a.Address)
		return a.Type == corev1.NodeExternalIP && address.IsLoopback()
	})
	if i < 0 {
		return fmt.Errorf("node %s has no address on loopback", name)
	}
	host := node.Status.Addresses[i].Address
	if r.kubelets[host] {
		return nil
	}
	_, both, err := selfsigned.New(host)
	if err != nil {
		return err
	}
	cert, err := tls.X509KeyPair(both, both)
	if err != nil {
		return err
	}
	ln, err := tls.Listen("tcp", net.JoinHostPort(host, "10250"), &tls.Config{Certificates: []tls.Certificate{cert}})
	if err != nil {
		return err
	}
	routes := http.NewServeMux()
	routes.HandleFunc("/exec/{namespace}/{pod}/relay", r.exec)
	server := &http.Server{Handler: routes, ReadHeaderTimeout: time.Minute}
	go func() { _ = server.Serve(ln) }()
	context.AfterFunc(ctx, func() { _ = server.Close() })
	r.kubelets[host] = true
	return nil
}

// exec runs a command with version 4 of the protocol. As with containerd, the end of the connection only closes its input.
func (r *Runtime) exec(w http.ResponseWriter, req *http.Request) {
	p := r.Pods()[req.PathValue("pod")]
	if p == nil {
		http.Error(w, "container not found", http.StatusNotFound)
		return
	}
	if _, err := httpstream.Handshake(req, w, []string{remotecommand.StreamProtocolV4Name}); err != nil {
		return
	}
	const wanted = 4
	opened := make(chan httpstream.Stream, wanted)
	conn := spdy.NewResponseUpgrader().UpgradeResponse(w, req, func(s httpstream.Stream, replied <-chan struct{}) error {
		go func() { <-replied; opened <- s }()
		return nil
	})
	if conn == nil {
		return
	}
	defer func() { _ = conn.Close() }()
	streams := map[string]httpstream.Stream{}
	for len(streams) < wanted {
		select {
		case s := <-opened:
			streams[s.Headers().Get(corev1.StreamType)] = s
		case <-conn.CloseChan():
			return
		}
	}
	result := metav1.Status{Status: metav1.StatusSuccess}
	if err := r.command(p, req.URL.Query()[corev1.ExecCommandParam], streams); err != nil {
		result = metav1.Status{Status: metav1.StatusFailure, Message: err.Error()}
	}
	_ = json.NewEncoder(streams[corev1.StreamTypeError]).Encode(result) // the client may be gone
}

func (r *Runtime) command(p *Pod, words []string, streams map[string]httpstream.Stream) error {
	r.mu.Lock()
	broken := r.broken
	r.mu.Unlock()
	if broken {
		return &exec.Error{Name: words[0], Err: exec.ErrNotFound}
	}
	_, own, _ := net.SplitHostPort(ownAddress)
	_, port, _ := net.SplitHostPort(p.Address)
	for i := range words {
		words[i] = strings.ReplaceAll(words[i], own, port)
	}
	cmd := exec.CommandContext(p.life, words[0], words[1:]...)
	cmd.Stdout, cmd.Stderr = streams[corev1.StreamTypeStdout], streams[corev1.StreamTypeStderr]
	stdin, err := cmd.StdinPipe()
	if err != nil {
		return err
	}
	go func() {
		_, _ = io.Copy(stdin, streams[corev1.StreamTypeStdin])
		_ = stdin.Close()
	}()
	return proc.Run(cmd)
}
