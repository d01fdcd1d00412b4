package cloud

import (
	"context"

	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/secrets"
)

// ControllerConfigurer is implemented by clouds whose controllers in a cluster read files instead of the credentials as they are.
type ControllerConfigurer interface {
	// ControllerFile returns one of the Files of the controller in the catalog. It only reads. The result is never empty, and is the
	// same while the credentials and the account are, since drift detection compares it. Errors: Invalid for another name.
	ControllerFile(ctx context.Context, name string, spec ControllerSpec) (secrets.Value, error)
}

// ControllerSpec is what such files say of a cluster.
type ControllerSpec struct {
	// Cluster is zero for a check of the credentials.
	Cluster cluster.Ref
	// Network is that of the spec.
	Network cluster.Network
	// LoadBalancerProvider is empty for the cloud's default.
	LoadBalancerProvider string
	// Credential, unless it is zero, takes the place of those with which the account was opened.
	Credential Credential
}

// CredentialIssuer is a ControllerConfigurer that can create credentials for single clusters. These belong to the user who is logged in,
// outlive that login's own credentials, and cannot create others. An error with the reason fault.NotIssued is a refusal that a retry
// does not change.
type CredentialIssuer interface {
	ControllerConfigurer
	// Fingerprint is equal for two accounts that were opened with the same credentials. It makes no request, and must not be stored or shown.
	Fingerprint() (string, error)
	// Issuer returns the id of the user. refusal is the reason, if the login already shows that it cannot create credentials.
	Issuer(ctx context.Context) (user, refusal string, err error)
	// Credentials lists the credentials of a user whose names have a prefix, without their secrets.
	Credentials(ctx context.Context, user, prefix string) ([]Credential, error)
	// EnsureCredential creates a credential unless one has its name, proves that it logs in, and returns it with its ID. Safe to repeat,
	// also at the same time.
	EnsureCredential(ctx context.Context, c Credential) (Credential, error)
	// DeleteCredential succeeds if the credential does not exist.
	DeleteCredential(ctx context.Context, user string, c Credential) error
}

// Credential is one that a CredentialIssuer has created.
type Credential struct {
	ID, Name string
	Secret   secrets.Value
}
