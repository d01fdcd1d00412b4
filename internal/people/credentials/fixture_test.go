package credentials_test

import (
	"context"
	"crypto/x509"
	"encoding/pem"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/clients/talos/pki"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/people/credentials"
	"github.com/ichor-project/ichor/internal/secrets"
	"github.com/ichor-project/ichor/internal/secrets/store"
)

// start is when simulated time begins.
var start = time.Date(2000, 1, 1, 0, 0, 0, 0, time.UTC)

var (
	bundle = sync.OnceValue(newBundle)
	eve    = credentials.Person{User: "eve@example.com"}
)

func newBundle() secrets.Value { return must(pki.NewBundle("v1.13", start)) }

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

type fleet struct {
	*testing.T
	credentials.Signer
}

func newFleet(t *testing.T) fleet {
	st := must(store.Create(t.Context(), store.Options{URL: "file://" + filepath.Join(t.TempDir(), "store")}))
	t.Cleanup(func() { _ = st.Close() })
	return fleet{t, credentials.Signer{Store: st, Now: func() time.Time { return start }}}
}

func refOf(name string) cluster.Ref { return cluster.Ref{Name: name, UID: name + "-1"} }

// record changes the record of a cluster, which begins as a ready one.
func (f fleet) record(name string, change func(*cluster.Record)) {
	rec, rev, err := f.Store.Record(f.Context(), name)
	if err != nil {
		rec = cluster.Record{
			Ref: refOf(name), Phase: cluster.PhaseReady, Endpoint: "https://127.0.0.1:6443", BootstrapMachine: "m",
			Pinned: cluster.Pinned{Bundle: store.BundleKey(refOf(name))}, ControlPlanes: []cluster.NodeAddress{{Address: "127.0.0.2"}, {Address: "127.0.0.3"}},
		}
		must(f.Store.PutObject(f.Context(), rec.Pinned.Bundle, bundle()))
	}
	if change != nil {
		change(&rec)
	}
	must(f.Store.PutRecord(f.Context(), rec, rev))
}

func (f fleet) issueTalos(ctx context.Context, request []byte) (credentials.Certificate, error) {
	return f.Talos(ctx, refOf("demo"), credentials.Person{User: eve.User, Admin: true}, request)
}

func newRequest() []byte {
	_, request, err := credentials.NewRequest()
	return must(request, err)
}

func parse(text string) *x509.Certificate {
	block, _ := pem.Decode([]byte(text))
	return must(x509.ParseCertificate(block.Bytes))
}

func wantError(t *testing.T, err error, kind fault.Kind, text string) {
	t.Helper()
	if !fault.Is(err, kind) || !strings.Contains(err.Error(), text) {
		t.Errorf("got %s: %v; want %s with %q", fault.KindOf(err), err, kind, text)
	}
}
