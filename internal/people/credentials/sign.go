// Package credentials gives people short-lived client certificates of Kubernetes and Talos in their own names. The server signs with
// Signer, which needs only the store. Workers apply the RBAC bindings with Binder. The command line makes the key, which never leaves
// the person's machine, and keeps it in a Cache.
package credentials

import (
	"context"
	"slices"
	"strings"
	"time"
	"unicode"
	"unicode/utf8"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/base/remedy"
	"github.com/ichor-project/ichor/internal/clients/talos/pki"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/plan/rotationplan"
	"github.com/ichor-project/ichor/internal/secrets/store"
)

// Lifetime is how long a certificate is valid. It cannot be revoked.
const Lifetime = time.Hour

// Names in Kubernetes. People bind their own roles to them, so they never change.
const (
	UserPrefix   = "ichor:user:"
	GroupPrefix  = "ichor:group:"
	GroupViewers = "ichor:viewers"
	GroupAdmins  = "ichor:admins"
)

// Limits of names, which keep a certificate far below the 64 KiB of a TLS handshake message.
const (
	MaxNameBytes = 254
	MaxGroups    = 100
)

const opIssue = "issue personal credentials"

// Person is whom a certificate names. The caller has authenticated them, and has decided their rights.
type Person struct {
	// User is a verified e-mail address, or another name that no other person can have.
	User string
	// Admin gives cluster-admin or os:admin. Others may only read in Kubernetes.
	Admin bool
	// Groups are further groups in Kubernetes, without GroupPrefix.
	Groups []string
}

// Validate checks the names. Error: Invalid.
func (p Person) Validate() error {
	if len(p.Groups) > MaxGroups {
		return fault.New(fault.Invalid, opIssue, "the user has %d Kubernetes groups, and the limit is %d", len(p.Groups), MaxGroups)
	}
	for _, name := range append([]string{p.User}, p.Groups...) {
		printable := utf8.ValidString(name) && !strings.ContainsFunc(name, func(r rune) bool { return !unicode.IsPrint(r) })
		if name == "" || len(name) > MaxNameBytes || !printable || name != strings.TrimSpace(name) {
			return fault.New(fault.Invalid, opIssue, "the name %.80q of a user or group must have 1 to %d bytes of printable text, without surrounding spaces",
				name, MaxNameBytes)
		}
	}
	return nil
}

func (p Person) kubernetesGroups() []string {
	groups := []string{GroupViewers}
	if p.Admin {
		groups[0] = GroupAdmins
	}
	for _, name := range slices.Compact(slices.Sorted(slices.Values(p.Groups))) {
		groups = append(groups, GroupPrefix+name)
	}
	return groups
}

// Certificate is a signed certificate, with what a client needs to use it. It has no secret.
type Certificate struct {
	Cluster cluster.Ref `json:"cluster"`
	// User is the name in the certificate.
	User string `json:"user"`
	// Endpoints are the one URL of the Kubernetes API, or the addresses of the control planes for Talos.
	Endpoints []string `json:"endpoints"`
	// PEM is the certificate, and CA has the authorities of the servers in PEM.
	PEM string `json:"certificate"`
	CA  string `json:"ca"`
	// IssuedAt and ExpiresAt are by the signer's clock.
	IssuedAt  time.Time `json:"issuedAt"`
	ExpiresAt time.Time `json:"expiresAt"`
	// Retiring says that a rotation is replacing the CA that has signed, so the certificate may stop working before it expires.
	Retiring bool `json:"retiring,omitempty"`
}

// Signer signs with the CAs in a store. It contacts neither Temporal nor the cluster.
type Signer struct {
	Store *store.Store
	Now   func() time.Time
}

// Kubernetes signs the key of a request, which is a certificate request or a public key in PEM. The ref is that of the record by which the
// caller has decided, so that a later cluster of the same name is refused. Errors: Invalid for the request and the names; NotFound for
// an unknown or deleted cluster; Unsafe for a released one; NotYet until it has its RBAC bindings; those of the store.
func (s Signer) Kubernetes(ctx context.Context, ref cluster.Ref, p Person, request []byte) (Certificate, error) {
	rec, access, err := s.open(ctx, ref, p)
	if err != nil {
		return Certificate{}, err
	}
	signed, err := pki.SignKubernetes(access, request, UserPrefix+p.User, p.kubernetesGroups())
	if err != nil {
		return Certificate{}, err
	}
	if err := requireBindings(ctx, s.Store, rec); err != nil {
		return Certificate{}, err
	}
	return certificateOf(rec, cluster.KubernetesCA, p, signed, access.Now, []string{cluster.EndpointForPeople(rec)}), nil
}

// Talos is Kubernetes for the machine API. It needs no bindings, so it also serves a cluster whose Kubernetes has never worked.
func (s Signer) Talos(ctx context.Context, ref cluster.Ref, p Person, request []byte) (Certificate, error) {
	if !p.Admin {
		return Certificate{}, fault.New(fault.Unauthorized, opIssue, "only administrators get a certificate for Talos")
	}
	rec, access, err := s.open(ctx, ref, p)
	if err != nil {
		return Certificate{}, err
	}
	var endpoints []string
	for _, n := range rec.ControlPlanes {
		endpoints = append(endpoints, n.Address)
	}
	if len(endpoints) == 0 {
		return Certificate{}, tooEarly(rec, "control plane")
	}
	signed, err := pki.SignTalos(access, request, UserPrefix+p.User)
	if err != nil {
		return Certificate{}, err
	}
	return certificateOf(rec, cluster.TalosCA, p, signed, access.Now, endpoints), nil
}

// open reads the record and the bundle for clients, which follows the phases of a rotation.
func (s Signer) open(ctx context.Context, ref cluster.Ref, p Person) (rec cluster.Record, access pki.Access, err error) {
	if err := p.Validate(); err != nil {
		return rec, access, err
	}
	rec, _, err = s.Store.Record(ctx, ref.Name)
	switch {
	case err != nil:
		return rec, access, err
	case rec.Ref != ref || rec.Phase == cluster.PhaseDeleted:
		return rec, access, fault.New(fault.NotFound, opIssue, "cluster %q was deleted", ref.Name)
	case rec.Phase == cluster.PhaseReleased:
		return rec, access, fault.New(fault.Unsafe, opIssue, "cluster %q is unmanaged, so Ichor gives no access to it; use the exported credentials", ref.Name)
	case rec.Importing():
		return rec, access, fault.New(fault.NotYet, opIssue, "the import of cluster %q has not finished; see: %s", ref.Name, remedy.Status(ref.Name))
	case rec.Pinned.Bundle == "":
		return rec, access, tooEarly(rec, "CA")
	}
	bundle, err := s.Store.GetObject(ctx, rec.Pinned.Bundle)
	if fault.Is(err, fault.NotFound) { // a rotation or a deletion has gone on since the record was read
		err = fault.New(fault.Unavailable, opIssue, "the store lacks the CAs that the record of cluster %q names; %s", ref.Name, remedy.Repeat())
	}
	return rec, pki.Access{Bundle: bundle, Cluster: ref.Name, TTL: Lifetime, Now: s.Now()}, err
}

func tooEarly(rec cluster.Record, lacks string) error {
	return fault.New(fault.NotYet, opIssue, "cluster %q is in the phase %s and has no %s; see: %s", rec.Ref.Name, rec.Phase, lacks, remedy.Status(rec.Ref.Name))
}

func certificateOf(rec cluster.Record, authority cluster.SecretName, p Person, signed pki.Signed, now time.Time, endpoints []string) Certificate {
	r := rec.Rotation
	return Certificate{
		Cluster: rec.Ref, User: UserPrefix + p.User, Endpoints: endpoints, PEM: string(signed.Certificate), CA: string(signed.CA),
		IssuedAt: now.UTC().Truncate(time.Second), ExpiresAt: signed.NotAfter,
		Retiring: r != nil && r.Secret == authority && rotationplan.SecretsOf(rotationplan.ClientPhase(*r))[0] == rotationplan.OldSecret,
	}
}
