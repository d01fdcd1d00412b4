package activities_test

import (
	"context"
	"fmt"
	"testing"

	"github.com/ichor-project/ichor/activities"
	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/cloud"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/secrets"
)

// sameValue resolves every reference to itself.
type sameValue string

func (v sameValue) Resolve(context.Context, secrets.Ref) (secrets.Value, error) {
	return secrets.NewValue([]byte(v)), nil
}

func TestOnlyNewReferencesToEncryptedFilesAreRefused(t *testing.T) {
	const encrypted = "$ANSIBLE_VAULT;1.1;AES256\n6162\n"
	file, env := cluster.KubeSecret{From: "file:/run/token"}, cluster.KubeSecret{From: "env:TOKEN"}
	for name, tc := range map[string]struct {
		secret  cluster.KubeSecret
		value   sameValue
		inUse   []cluster.KubeSecret
		refused bool
	}{
		"plain text":      {secret: file, value: "password"},
		"a new file":      {secret: file, value: encrypted, inUse: []cluster.KubeSecret{env}, refused: true},
		"a file in use":   {secret: file, value: encrypted, inUse: []cluster.KubeSecret{file}},
		"from a variable": {secret: env, value: encrypted},
	} {
		if err := (activities.SecretValues{Secrets: tc.value}).Check(t.Context(), tc.secret, tc.inUse); fault.Is(err, fault.Invalid) != tc.refused {
			t.Errorf("%s: %v", name, err)
		}
	}
}

// writingCloud is an account that writes what it is asked for.
type writingCloud struct {
	cloud.Provider
	account cluster.Cloud
}

func (writingCloud) Open(_ context.Context, c cluster.Cloud) (cloud.Provider, string, error) {
	if c.Credentials == "env:WRONG" {
		return nil, "", fault.New(fault.Unauthorized, "open", "there are no such credentials")
	}
	if c.Credentials == "env:FOREIGN" {
		return writingCloud{account: c}, "foreign", nil
	}
	return writingCloud{account: c}, "own", nil
}

func (writingCloud) ListMachines(context.Context, cloud.Owner) ([]cloud.Machine, error) {
	return nil, nil
}

// oneRecord is a store with one cluster.
type oneRecord struct {
	activities.Store
	rec cluster.Record
}

func (s oneRecord) Record(context.Context, string) (cluster.Record, int64, error) {
	return s.rec, 1, nil
}

func TestControllersGetNoCredentialsOfAnotherAccount(t *testing.T) {
	foreign := cluster.KubeSecret{From: "cloud:env:FOREIGN"}
	values := activities.SecretValues{Clouds: writingCloud{}, Spec: cluster.Spec{Cloud: cluster.Cloud{Credentials: "chain:"}}}
	if err := values.Check(t.Context(), foreign, nil); !fault.Is(err, fault.Invalid) {
		t.Errorf("in a spec: %v", err)
	}
	values.Spec.Cloud.Credentials, values.Store = "env:FOREIGN", oneRecord{rec: cluster.Record{Accounts: []string{"own"}}}
	if _, err := values.Of(t.Context(), foreign); !fault.Is(err, fault.Unauthorized) {
		t.Errorf("after the cluster's credentials were replaced: %v", err)
	}
	if _, err := values.Of(t.Context(), cluster.KubeSecret{From: "cloud:env:RENEWED"}); err != nil {
		t.Errorf("renewed credentials: %v", err)
	}
}

func (writingCloud) Capabilities() cloud.Capabilities { return cloud.Capabilities{} }

func (c writingCloud) ControllerFile(_ context.Context, name string, s cloud.ControllerSpec) (secrets.Value, error) {
	text := fmt.Appendln(nil, name, c.account.Credentials, c.account.Region, s.Cluster.UID, s.Network.PublicNetwork, s.LoadBalancerProvider)
	return secrets.NewValue(text), nil
}

func TestTheCloudWritesSecretsOfItsControllers(t *testing.T) {
	values := activities.SecretValues{Clouds: writingCloud{}, Ref: cluster.Ref{UID: "u1"}, Spec: cluster.Spec{
		Cloud:    cluster.Cloud{Credentials: "chain:", Region: "one"},
		Network:  cluster.Network{PublicNetwork: "public"},
		Endpoint: cluster.Endpoint{LoadBalancer: &cluster.LoadBalancer{Provider: "ovn"}},
	}}
	got, err := values.Of(t.Context(), cluster.KubeSecret{Key: "a.conf", From: "cloud:env:OTHER"})
	if want := "a.conf env:OTHER one u1 public ovn"; err != nil || got.RevealString() != want {
		t.Errorf("got %q, %v; want %q", got.RevealString(), err, want)
	}
	if err := values.Check(t.Context(), cluster.KubeSecret{From: "cloud:env:WRONG"}, nil); !fault.Is(err, fault.Unauthorized) {
		t.Errorf("wrong credentials of a controller: %v", err)
	}
}
