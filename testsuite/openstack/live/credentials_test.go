//go:build systems

package live

import (
	"crypto/rand"
	"errors"
	"log/slog"
	"sync"
	"testing"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/cloud"
	"github.com/ichor-project/ichor/internal/cloud/registry"
	"github.com/ichor-project/ichor/internal/secrets"
	"github.com/ichor-project/ichor/testsuite/openstack"
)

func TestCredentialOfACluster(t *testing.T) {
	c, ctx := openstack.ForTest(t), t.Context()
	project := c.ProjectForTest(t, openstack.ProjectOptions{})
	api, _ := serve(t, c)
	open := func(file []byte) (cloud.Provider, cloud.CredentialIssuer) {
		p, err := registry.Clouds()["openstack"](ctx, cloud.Access{
			Credentials: secrets.NewValue(file), Rate: 50, Waits: waits, Logger: slog.New(slog.DiscardHandler),
		})
		if err != nil {
			t.Fatal(err)
		}
		return p, p.(cloud.CredentialIssuer)
	}
	_, byCredential := open(project.CloudsYAML(api))
	_, byPassword := open(project.PasswordYAML(api))
	want := cloud.Credential{Name: "ichor-demo-u1-1", Secret: secrets.NewValue([]byte(rand.Text()))}

	var made [2]cloud.Credential
	var failed [2]error
	var both sync.WaitGroup
	for i, worker := range []cloud.CredentialIssuer{byCredential, byPassword} {
		both.Go(func() { made[i], failed[i] = worker.EnsureCredential(ctx, want) })
	}
	both.Wait()
	if err := errors.Join(failed[:]...); err != nil || made[0].ID != made[1].ID {
		t.Fatalf("two workers at once have made %s and %s: %v", made[0].ID, made[1].ID, err)
	}

	own := *project
	own.CredentialID, own.CredentialSecret = made[0].ID, want.Secret.RevealString()
	controller, restricted := open(own.CloudsYAML(api))
	if _, err := controller.Flavors(ctx); err != nil {
		t.Errorf("the cluster's credential: %v", err)
	}
	if user, refusal, err := restricted.Issuer(ctx); err != nil || user != project.UserID || refusal == "" {
		t.Errorf("it is of the user %s, with the refusal %q: %v", user, refusal, err)
	}
	if _, err := restricted.EnsureCredential(ctx, cloud.Credential{Name: "another", Secret: want.Secret}); fault.ReasonOf(err) != fault.NotIssued {
		t.Errorf("it creates another: %v", err)
	}
	if err := restricted.DeleteCredential(ctx, project.UserID, made[0]); fault.ReasonOf(err) != fault.NotIssued {
		t.Errorf("it deletes one: %v", err)
	}

	for range 2 {
		if err := byCredential.DeleteCredential(ctx, project.UserID, made[0]); err != nil {
			t.Fatal(err)
		}
	}
	if left, err := byPassword.Credentials(ctx, project.UserID, "ichor-demo-"); err != nil || len(left) > 0 {
		t.Errorf("%d are left: %v", len(left), err)
	}
	deleted, _ := open(own.CloudsYAML(api))
	if _, err := deleted.Flavors(ctx); !fault.Is(err, fault.Unauthorized) {
		t.Errorf("after its deletion: %v", err)
	}
}
