package world

import (
	"context"
	"encoding/base64"
	"slices"
	"strings"

	"github.com/ichor-project/ichor/internal/cloud"
	"github.com/ichor-project/ichor/internal/secrets"
)

// issuer is an account that creates credentials for clusters. Their ids are their names.
type issuer struct {
	account
	reference string
}

var _ cloud.CredentialIssuer = issuer{}

// ownCredential begins a file of the controllers, before the id of a credential.
const ownCredential = "credential="

func (issuer) ControllerFile(_ context.Context, name string, s cloud.ControllerSpec) (secrets.Value, error) {
	if s.Credential.ID != "" {
		name = ownCredential + s.Credential.ID
	}
	return secrets.NewValue([]byte(name)), nil
}

func (i issuer) Fingerprint() (string, error) { return i.reference, nil }

func (issuer) Issuer(context.Context) (user, refusal string, _ error) { return "user", "", nil }

func (i issuer) Credentials(_ context.Context, _, prefix string) (out []cloud.Credential, _ error) {
	for _, name := range i.w.Credentials() {
		if strings.HasPrefix(name, prefix) {
			out = append(out, cloud.Credential{ID: name, Name: name})
		}
	}
	return out, nil
}

func (i issuer) EnsureCredential(_ context.Context, c cloud.Credential) (cloud.Credential, error) {
	i.w.change(func() {
		if c.ID = c.Name; !slices.Contains(i.w.cloud.credentials, c.Name) {
			i.w.cloud.credentials = append(i.w.cloud.credentials, c.Name)
		}
	})
	return c, nil
}

func (i issuer) DeleteCredential(_ context.Context, _ string, c cloud.Credential) error {
	i.w.change(func() {
		i.w.cloud.credentials = slices.DeleteFunc(i.w.cloud.credentials, func(id string) bool { return id == c.ID })
	})
	return nil
}

// Credentials returns the names of the credentials that were created for clusters, and not deleted.
func (w *World) Credentials() []string {
	w.mu.Lock()
	defer w.mu.Unlock()
	return slices.Clone(w.cloud.credentials)
}

// lacksCredential reports whether the cloud's controller of a cluster has a credential that was deleted, and so initialises no node.
func (w *World) lacksCredential(s *kubeState) bool {
	file, _ := base64.StdEncoding.DecodeString(s.objects["Secret kube-system/cloud-config"]["data.cloud.conf"])
	id, own := strings.CutPrefix(string(file), ownCredential)
	return own && !slices.Contains(w.cloud.credentials, id)
}
