package credentials_test

import (
	"bytes"
	"context"
	"crypto/ecdsa"
	"crypto/ed25519"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/rsa"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/asn1"
	"encoding/base64"
	"encoding/pem"
	"math/big"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"
	machinery "github.com/siderolabs/talos/pkg/machinery/client"
	clientconfig "github.com/siderolabs/talos/pkg/machinery/client/config"
	"github.com/siderolabs/talos/pkg/machinery/role"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/clients/talos/pki"
	"github.com/ichor-project/ichor/internal/clients/talos/rekey"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/plan/rotationplan"
	"github.com/ichor-project/ichor/internal/people/credentials"
	"github.com/ichor-project/ichor/internal/secrets"
)

func encoded(kind string, der []byte) []byte {
	return pem.EncodeToMemory(&pem.Block{Type: kind, Bytes: der})
}

func publicKey(key any) []byte { return encoded("PUBLIC KEY", must(x509.MarshalPKIXPublicKey(key))) }

// bound runs a test with the cluster demo, which has its bindings.
func bound(t *testing.T, test func(fleet)) {
	synctest.Test(t, func(t *testing.T) {
		f := newFleet(t)
		f.record("demo", nil)
		stop := f.worker(func(context.Context, cluster.Ref, []byte) error { return nil })
		synctest.Wait()
		stop()
		test(f)
	})
}

func accepts(cas string, cert *x509.Certificate, at time.Time) bool {
	roots := x509.NewCertPool()
	roots.AppendCertsFromPEM([]byte(cas))
	_, err := cert.Verify(x509.VerifyOptions{Roots: roots, CurrentTime: at, KeyUsages: []x509.ExtKeyUsage{x509.ExtKeyUsageClientAuth}})
	return err == nil
}

func TestOnlyTheKeyOfARequestIsUsed(t *testing.T) {
	bound(t, func(f fleet) {
		key := must(ecdsa.GenerateKey(elliptic.P256(), rand.Reader))
		greedy := encoded("CERTIFICATE REQUEST", must(x509.CreateCertificateRequest(rand.Reader, &x509.CertificateRequest{
			Subject: pkix.Name{CommonName: "system:admin", Organization: []string{"system:masters", "os:admin"}}, DNSNames: []string{"kubernetes"},
			ExtraExtensions: []pkix.Extension{{Id: asn1.ObjectIdentifier{2, 5, 29, 19}, Value: must(asn1.Marshal(struct{ IsCA bool }{true}))}},
		}, key)))
		viewer := credentials.Person{User: eve.User, Groups: []string{"shop", "system:masters", "shop"}}
		admin := credentials.Person{User: eve.User, Admin: true}
		ctx, ref := f.Context(), refOf("demo")
		for groups, got := range map[string]credentials.Certificate{
			"ichor:group:shop ichor:group:system:masters ichor:viewers": must(f.Kubernetes(ctx, ref, viewer, greedy)),
			"ichor:admins":     must(f.Kubernetes(ctx, ref, admin, publicKey(key.Public()))),
			string(role.Admin): must(f.Talos(ctx, ref, admin, greedy)),
		} {
			cert := parse(got.PEM)
			names := cert.Subject.CommonName + " " + strings.Join(slices.Sorted(slices.Values(cert.Subject.Organization)), " ")
			if names != "ichor:user:eve@example.com "+groups || cert.IsCA || cert.DNSNames != nil || !key.PublicKey.Equal(cert.PublicKey) ||
				!slices.Equal(cert.ExtKeyUsage, []x509.ExtKeyUsage{x509.ExtKeyUsageClientAuth}) || !got.ExpiresAt.Equal(cert.NotAfter) {
				f.Errorf("%s: %+v", groups, cert)
			}
			for at, want := range map[time.Duration]bool{-10 * time.Minute: true, time.Hour: true, time.Hour + time.Second: false} {
				if accepts(got.CA, cert, start.Add(at)) != want {
					f.Errorf("%s: valid after %s is not %t", groups, at, want)
				}
			}
		}
		access := pki.Access{Bundle: bundle(), Cluster: "demo", TTL: time.Hour, Now: start}
		_, err := f.Talos(ctx, ref, viewer, greedy)
		wantError(f.T, err, fault.Unauthorized, "only administrators")
		_, err = pki.SignKubernetes(access, greedy, "system:admin", nil)
		wantError(f.T, err, fault.Invalid, "system:admin")
		_, err = pki.SignKubernetes(access, greedy, "ichor:user:eve", []string{"ichor:viewers", "system:masters"})
		wantError(f.T, err, fault.Invalid, "system:masters")
	})
}

func TestRequestsAndNames(t *testing.T) {
	f := newFleet(t)
	f.record("demo", nil)
	rsaKey := func(bits uint, exponent int) []byte {
		n := new(big.Int).Lsh(big.NewInt(1), bits-1)
		return publicKey(&rsa.PublicKey{N: n.SetBit(n, 0, 1), E: exponent})
	}
	key, request, err := credentials.NewRequest()
	block, _ := pem.Decode(must(request, err))
	block.Bytes[len(block.Bytes)-1] ^= 1
	const weak, malformed = "the key must be", "not one PEM block"
	for name, tc := range map[string]struct {
		request []byte
		refusal string
	}{
		"Ed25519":        {publicKey(ed25519.NewKeyFromSeed(make([]byte, ed25519.SeedSize)).Public()), ""},
		"RSA":            {rsaKey(2048, 65537), ""},
		"short RSA":      {rsaKey(2047, 65537), weak},
		"huge RSA":       {rsaKey(8193, 65537), weak},
		"small exponent": {rsaKey(2048, 3), weak},
		"P-224":          {publicKey(must(ecdsa.GenerateKey(elliptic.P224(), rand.Reader)).Public()), weak},
		"nothing":        {nil, malformed},
		"private key":    {key.Reveal(), malformed},
		"damaged":        {encoded("CERTIFICATE REQUEST", []byte("x")), malformed},
		"damaged key":    {encoded("PUBLIC KEY", []byte("x")), malformed},
		"two":            {bytes.Repeat(request, 2), malformed},
		"long":           {bytes.Repeat(request, 100), "the limit is 16384"},
		"signature":      {pem.EncodeToMemory(block), "not signed with its own key"},
	} {
		t.Run(name, func(t *testing.T) {
			if _, err := f.issueTalos(t.Context(), tc.request); tc.refusal != "" {
				wantError(t, err, fault.Invalid, tc.refusal)
			} else if err != nil {
				t.Error(err)
			}
		})
	}
	for _, name := range []string{"", " eve", "eve\nadmin", "eve\x00", "\xff", "\u202eeve", strings.Repeat("e", 255)} {
		for _, p := range []credentials.Person{{User: name}, {User: "eve", Groups: []string{name}}} {
			_, err := f.Kubernetes(t.Context(), refOf("demo"), p, request)
			wantError(t, err, fault.Invalid, "printable text")
		}
	}
	wantError(t, credentials.Person{User: "eve", Groups: slices.Repeat([]string{"g"}, 101)}.Validate(), fault.Invalid, "the limit is 100")
	zoe := credentials.Person{User: "zoë@example.com", Admin: true}
	if got := must(f.Talos(t.Context(), refOf("demo"), zoe, request)); parse(got.PEM).Subject.CommonName != got.User {
		t.Errorf("the certificate does not name %s", got.User)
	}
}

func TestClustersThatAreRefused(t *testing.T) {
	for text, tc := range map[string]struct {
		change func(*cluster.Record)
		kind   fault.Kind
	}{
		"was deleted":        {func(r *cluster.Record) { r.Phase = cluster.PhaseDeleted }, fault.NotFound},
		`"demo" was deleted`: {func(r *cluster.Record) { r.Ref.UID = "later" }, fault.NotFound},
		"is unmanaged":       {func(r *cluster.Record) { r.Phase = cluster.PhaseReleased }, fault.Unsafe},
		"import":             {func(r *cluster.Record) { r.Phase, r.Imported.At = cluster.PhaseCreating, start }, fault.NotYet},
		"has no CA":          {func(r *cluster.Record) { r.Phase, r.Pinned.Bundle = cluster.PhaseCreating, "" }, fault.NotYet},
		"creating and has":   {func(r *cluster.Record) { r.Phase, r.Endpoint, r.ControlPlanes = cluster.PhaseCreating, "", nil }, fault.NotYet},
		"lacks the CAs":      {func(r *cluster.Record) { r.Pinned.Bundle += "-gone" }, fault.Unavailable},
	} {
		f := newFleet(t)
		f.record("demo", tc.change)
		_, err := f.Kubernetes(t.Context(), refOf("demo"), eve, newRequest())
		wantError(t, err, tc.kind, text)
		_, err = f.issueTalos(t.Context(), newRequest())
		wantError(t, err, tc.kind, text)
	}
}

func TestRotation(t *testing.T) {
	bound(t, func(f fleet) {
		versions := rekey.Versions{Old: bundle(), New: newBundle()}
		for secret, sign := range map[cluster.SecretName]func(context.Context, cluster.Ref, credentials.Person, []byte) (credentials.Certificate, error){
			cluster.KubernetesCA: f.Kubernetes, cluster.TalosCA: f.Talos,
		} {
			with := func(b secrets.Value, r *cluster.Rotation) credentials.Certificate {
				f.record("demo", func(rec *cluster.Record) {
					rec.Rotation = r
					must(f.Store.PutObject(f.Context(), rec.Pinned.Bundle, b))
				})
				return must(sign(f.Context(), refOf("demo"), credentials.Person{User: eve.User, Admin: true}, newRequest()))
			}
			old, next := with(versions.Old, nil).CA, with(versions.New, nil).CA
			for phase, want := range map[cluster.RotationPhase][]string{
				cluster.RotationAccept: {old, next}, cluster.RotationUse: {next, old}, cluster.RotationDrop: {next},
			} {
				order := rotationplan.SecretsOf(phase)
				got := with(must(rekey.ClientBundle(versions, secret, order[0], order)), &cluster.Rotation{Secret: secret, ControlPlanes: phase})
				if got.CA != strings.Join(want, "") || !accepts(want[0], parse(got.PEM), start) || got.Retiring != (want[0] == old) {
					f.Errorf("%s, %s: %+v", secret, phase, got)
				}
			}
		}
	})
}

func TestTalosconfig(t *testing.T) {
	f := newFleet(t)
	f.record("demo", nil)
	cred := must(credentials.Fetch(t.Context(), f.issueTalos, start))
	config := must(clientconfig.FromBytes(must(cred.Talosconfig()).Reveal()))
	current := config.Contexts[config.Context]
	pair := must(machinery.CertificateFromConfigContext(current))
	if pair == nil {
		t.Fatal("it has no certificate")
	}
	roles, unknown := role.Parse(must(x509.ParseCertificate(pair.Certificate[0])).Subject.Organization)
	got := slices.Concat(roles.Strings(), unknown, current.Endpoints, []string{string(must(base64.StdEncoding.DecodeString(current.CA)))})
	if diff := cmp.Diff([]string{"os:admin", "127.0.0.2", "127.0.0.3", cred.CA}, got); diff != "" {
		t.Error(diff)
	}
	_, err := cred.Kubeconfig("ichor")
	wantError(t, err, fault.Invalid, "2 endpoints")
}
