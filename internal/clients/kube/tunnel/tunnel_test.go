package tunnel

import (
	"bytes"
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"io"
	"log/slog"
	"net"
	"net/http"
	"net/http/httptest"
	"strconv"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	coordinationv1 "k8s.io/api/coordination/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/kubernetes/fake"
	"k8s.io/client-go/rest"
	clienttesting "k8s.io/client-go/testing"

	"github.com/ichor-project/ichor/internal/clients/kube"
)

// echo answers each connection with what it gets.
type echo struct{ ln chan net.Listener }

func newEcho() echo { return echo{make(chan net.Listener, 1)} }

func (e echo) Serve(ln net.Listener) error {
	for e.ln <- ln; ; {
		c, err := ln.Accept()
		if err != nil {
			return err
		}
		go func() { _, _ = io.Copy(c, c); _ = c.Close() }()
	}
}

func (e echo) Stop() { _ = (<-e.ln).Close() }

// newCluster has the objects of the chart. As the API server does, it gives each write of the Lease a version.
func newCluster() *fake.Clientset {
	ours, version := metav1.ObjectMeta{Namespace: "ns", Name: kube.Tunnel}, 0
	api := fake.NewSimpleClientset(&coordinationv1.Lease{ObjectMeta: ours}, &corev1.Secret{ObjectMeta: ours})
	api.PrependReactor("update", "leases", func(a clienttesting.Action) (bool, runtime.Object, error) {
		version++
		a.(clienttesting.UpdateAction).GetObject().(*coordinationv1.Lease).ResourceVersion = strconv.Itoa(version)
		return false, nil, nil
	})
	return api
}

func worker(api *fake.Clientset, name string) *Tunnel {
	return &Tunnel{
		Namespace: "ns", Identity: name, Log: slog.New(slog.DiscardHandler),
		Open:  func(context.Context) (*kube.Client, error) { return &kube.Client{Clientset: api}, nil },
		Start: func(context.Context) (Server, error) { return newEcho(), nil },
	}
}

func TestOneWorkerServes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		api := newCluster()
		a, b := worker(api, "a"), worker(api, "b")
		passes := func(n int, workers ...*Tunnel) {
			for range n {
				for _, w := range workers {
					w.pass(t.Context())
				}
				time.Sleep(every)
			}
		}
		want := func(when string, servesA, servesB bool) {
			t.Helper()
			if (a.relays != nil) != servesA || (b.relays != nil) != servesB {
				t.Fatalf("%s: a serves: %t, b serves: %t", when, a.relays != nil, b.relays != nil)
			}
		}
		passes(10, a, b)
		want("while both run", true, false)
		passes(2, b)
		want("when a is late", true, false)
		passes(2, b)
		passes(1, a)
		want("when a has hung", false, true)
		b.resign(t.Context())
		passes(1, a)
		want("when b has stopped", true, false)
		a.resign(t.Context())
	})
}

func TestLeaseHasTheCause(t *testing.T) {
	api := newCluster()
	w := worker(api, "a")
	w.Start = func(context.Context) (Server, error) { return nil, errors.New("no Temporal") }
	w.pass(t.Context())
	lease, err := api.CoordinationV1().Leases("ns").Get(t.Context(), kube.Tunnel, metav1.GetOptions{})
	if err != nil || lease.Annotations[kube.TunnelProblem] != "no Temporal" {
		t.Errorf("%v, %v", lease, err)
	}
}

func TestCertificatesAreRenewedInTheirLastThird(t *testing.T) {
	secrets, now := newCluster().CoreV1().Secrets("ns"), time.Date(2027, 1, 1, 0, 0, 0, 0, time.UTC)
	for _, step := range []struct {
		day     int
		renewed bool
	}{{0, true}, {0, false}, {243, false}, {244, true}, {245, false}, {2000, true}, {1990, true}} {
		config, renewed, err := keepCertificates(t.Context(), secrets, now.AddDate(0, 0, step.day))
		if config == nil || renewed != step.renewed || err != nil {
			t.Errorf("day %d: renewed: %t, %v", step.day, renewed, err)
		}
	}
}

func TestASilentAutoscalerIsRestartedOnce(t *testing.T) {
	w, now := &Tunnel{relays: &relays{}}, time.Unix(0, 0)
	for i, step := range []struct {
		after                  time.Duration
		runs, connected, stuck bool
	}{
		{0, false, false, false},
		{time.Hour, false, false, false},
		{restartAfter - 1, true, false, false},
		{1, true, false, true},
		{time.Hour, true, false, false},
		{every, true, true, false},
		{time.Hour, true, true, false},
		{restartAfter, true, false, true},
	} {
		now = now.Add(step.after)
		w.relays.connections.Store(map[bool]int32{true: 1}[step.connected])
		stuck := w.isStuck(step.runs, now)
		if w.restarted = w.restarted || stuck; stuck != step.stuck {
			t.Errorf("step %d: stuck: %t", i, stuck)
		}
	}
}

// A relay listens while another one is in use, and only the Secret's certificate gets through.
func TestRelays(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		dials := make(chan net.Conn)
		r := newRelays(t.Context(), newEcho(), func(ctx context.Context, _ string, stream io.ReadWriter) error {
			select {
			case c := <-dials:
				defer func() { _ = c.Close() }()
				go func() { _, _ = io.Copy(c, stream); _ = c.Close() }()
				_, _ = io.Copy(stream, c)
			case <-ctx.Done():
			}
			return nil
		})
		defer r.stop()
		ours, _ := issue(time.Now())
		others, _ := issue(time.Now())
		r.config.Store(serverConfig(ours, time.Now()))
		r.keep([]string{"pod"})
		call := func(own map[string][]byte) (net.Conn, error) {
			near, far := net.Pipe()
			dials <- far
			pair, _ := tls.X509KeyPair(own[corev1.TLSCertKey], own[corev1.TLSPrivateKeyKey])
			config := &tls.Config{ServerName: "127.0.0.1", RootCAs: x509.NewCertPool(), Certificates: []tls.Certificate{pair}}
			config.RootCAs.AppendCertsFromPEM(ours[serverCert])
			c, answer := tls.Client(near, config), make([]byte, 4)
			go func() { _, _ = c.Write([]byte("ping")) }()
			_, err := io.ReadFull(c, answer)
			if synctest.Wait(); err == nil && !bytes.Equal(answer, []byte("ping")) {
				t.Errorf("the answer is %q", answer)
			}
			return near, err
		}
		if _, err := call(others); err == nil || r.isConnected() || !strings.Contains(r.lastError().Error(), "TLS with pod pod") {
			t.Fatalf("another certificate: %v, %v", err, r.lastError())
		}
		first, firstErr := call(ours)
		began := time.Now()
		second, err := call(ours)
		if err := errors.Join(firstErr, err, r.lastError()); err != nil || time.Since(began) > 0 {
			t.Fatalf("%v, after %s", err, time.Since(began))
		}
		for i, c := range []net.Conn{first, second} {
			_ = c.Close()
			if synctest.Wait(); r.isConnected() != (i == 0) {
				t.Errorf("connected after %d ends: %t", i+1, r.isConnected())
			}
		}
	})
}

// An API server that takes the request and stays silent fails the relay, and does not keep it from ending.
func TestSilentAPIServer(t *testing.T) {
	asked, ended := make(chan struct{}, 2), make(chan struct{})
	silent := httptest.NewTLSServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) {
		asked <- struct{}{}
		<-ended
	}))
	defer silent.Close()
	defer close(ended)
	for _, timeout := range []time.Duration{time.Hour, 50 * time.Millisecond} {
		ca := pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: silent.Certificate().Raw})
		config := &rest.Config{Host: silent.URL, Timeout: timeout, TLSClientConfig: rest.TLSClientConfig{CAData: ca}}
		w := Tunnel{Namespace: "ns", Open: func(context.Context) (*kube.Client, error) {
			return &kube.Client{Config: config, Clientset: kubernetes.NewForConfigOrDie(config)}, nil
		}}
		ctx, cancel := context.WithCancel(t.Context())
		if timeout == time.Hour {
			go func() { <-asked; cancel() }()
		}
		if err := w.open(ctx, "pod", new(bytes.Buffer)); err == nil {
			t.Errorf("no error with the timeout %s", timeout)
		}
		cancel()
	}
}
