package rekey

import (
	"crypto/x509"
	"encoding/base64"
	"encoding/pem"
	"reflect"
	"slices"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	coreconfig "github.com/siderolabs/talos/pkg/machinery/config"
	"github.com/siderolabs/talos/pkg/machinery/config/types/k8s"
	"go.yaml.in/yaml/v4"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/clients/talos/machineconfig"
	"github.com/ichor-project/ichor/internal/clients/talos/pki"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/plan/rotationplan"
	"github.com/ichor-project/ichor/internal/secrets"
	"github.com/ichor-project/ichor/testsuite/fixture/configtest"
)

// renewed has an old bundle, and one with another version of a secret.
func renewed(t *testing.T, contract string, name cluster.SecretName) Versions {
	t.Helper()
	v := Versions{Old: testBundle(t, contract)}
	var err error
	if v.New, err = RenewSecret(v.Old, contract, name, configtest.Now); err != nil {
		t.Fatal(err)
	}
	return v
}

func digest(t *testing.T, config secrets.Value) string {
	t.Helper()
	sum, err := machineconfig.Digest(config)
	if err != nil {
		t.Fatal(err)
	}
	return sum
}

// rotatable are the secrets that can be replaced in configs of a contract, with the newest Talos.
func rotatable(contract string) []cluster.SecretName {
	pinned := cluster.Pinned{Contract: contract, TalosVersion: "v1.14.1"}
	return slices.DeleteFunc(cluster.SecretNames(), func(name cluster.SecretName) bool { return rotationplan.NotRotatable(pinned, name) != "" })
}

// A config goes through the phases and has each of them, also when a phase is set twice. In the end it is the one that would
// have been made of the new secret, except for the name of an encryption key.
func TestSetSecret(t *testing.T) {
	for _, v := range configtest.Versions {
		for _, name := range rotatable(v.Contract) {
			for _, role := range []cluster.Role{cluster.RoleControlPlane, cluster.RoleWorker} {
				t.Run(v.Contract+" "+string(name)+" "+string(role), func(t *testing.T) {
					both := renewed(t, v.Contract, name)
					req := configtest.Request(t, v, role)
					req.Bundle = both.Old
					base, err := machineconfig.RenderBase(req)
					if err != nil {
						t.Fatal(err)
					}
					first := base
					for _, phase := range []cluster.RotationPhase{cluster.RotationAccept, cluster.RotationUse, cluster.RotationDrop} {
						order := rotationplan.SecretsOf(phase)
						if base, err = SetSecret(base, name, both, order); err != nil {
							t.Fatal(err)
						}
						again, err := SetSecret(base, name, both, order)
						if err != nil || string(again.Reveal()) != string(base.Reveal()) {
							t.Errorf("%s: the second time it changes again: %v", phase, err)
						}
						req.Base = base
						config := configtest.Render(t, req).UserData
						if has, err := HasSecret(config, name, both, order); err != nil || !has {
							t.Errorf("%s: the rendered config has %v, %v", phase, has, err)
						}
						if has, err := HasSecret(config, name, both, rotationplan.SecretsOf("")); role == cluster.RoleControlPlane &&
							(err != nil || has != (phase == cluster.RotationAccept && holdsOne(load(t, base.Reveal()), name))) {
							t.Errorf("%s: the rendered config has only the old one: %v", phase, err)
						}
					}
					req.Bundle, req.Base = both.New, secrets.Value{}
					fresh, err := machineconfig.RenderBase(req)
					if err != nil {
						t.Fatal(err)
					}
					if same := digest(t, fresh) == digest(t, base); same != (name != cluster.EncryptionKey || role == cluster.RoleWorker) {
						t.Errorf("as made of the new secret: %v", same)
					}
					if needs := role == cluster.RoleControlPlane || name == cluster.TalosCA || name == cluster.BootstrapToken ||
						name == cluster.KubernetesCA || name == cluster.MachineToken; (digest(t, first) != digest(t, base)) != needs {
						t.Errorf("changed: %v, want %v", !needs, needs)
					}
				})
			}
		}
	}
}

// A patch that sets an authority would keep it on the nodes.
func TestHasSecretDespitePatches(t *testing.T) {
	v := configtest.Versions[0]
	both := renewed(t, v.Contract, cluster.KubernetesCA)
	req := configtest.Request(t, v, cluster.RoleWorker)
	req.Bundle = both.New
	old, err := pki.LoadBundle(both.Old, configtest.Now)
	if err != nil {
		t.Fatal(err)
	}
	req.Patches = []cluster.Patch{{Field: "spec.talos.patches[0]", Body: []byte("cluster: {ca: {crt: " + encoded(old.Certs.K8s.Crt) + "}}")}}
	if has, err := HasSecret(configtest.Render(t, req).UserData, cluster.KubernetesCA, both, rotationplan.SecretsOf(cluster.RotationDrop)); err != nil || has {
		t.Errorf("%v, %v", has, err)
	}
}

// Keys of a former config can be read with, and go when the next key is the only one.
func TestAcceptEncryptionKeys(t *testing.T) {
	v := configtest.Versions[1]
	both := renewed(t, v.Contract, cluster.EncryptionKey)
	req := configtest.Request(t, v, cluster.RoleControlPlane)
	req.Bundle = both.Old
	former, err := machineconfig.RenderBase(req)
	if err != nil {
		t.Fatal(err)
	}
	base, err := SetSecret(former, cluster.EncryptionKey, both, rotationplan.SecretsOf(cluster.RotationDrop))
	if err != nil {
		t.Fatal(err)
	}
	restored, err := AcceptEncryptionKeys(base, former)
	if err != nil {
		t.Fatal(err)
	}
	used, err := SetSecret(base, cluster.EncryptionKey, both, rotationplan.SecretsOf(cluster.RotationUse))
	if err != nil {
		t.Fatal(err)
	}
	names := func(config secrets.Value) []string {
		have, err := secretsIn(load(t, config.Reveal()), cluster.EncryptionKey)
		if err != nil {
			t.Fatal(err)
		}
		return have
	}
	if diff := cmp.Diff(names(used), names(restored)); diff != "" || len(names(restored)) != 2 {
		t.Error(diff)
	}
	if again, err := AcceptEncryptionKeys(restored, former); err != nil || digest(t, again) != digest(t, restored) {
		t.Errorf("the second time it changes again: %v", err)
	}
	last, err := SetSecret(restored, cluster.EncryptionKey, both, rotationplan.SecretsOf(cluster.RotationDrop))
	if err != nil || digest(t, last) != digest(t, base) {
		t.Errorf("the former key stays: %v", err)
	}
}

// A config that is rendered anew gives the key in use the name that a former key had. Data names its key, so the names of the former
// configs count.
func TestAcceptEncryptionKeysByName(t *testing.T) {
	v := configtest.Versions[1]
	both := renewed(t, v.Contract, cluster.EncryptionKey)
	req := configtest.Request(t, v, cluster.RoleControlPlane)
	render := func(bundle secrets.Value) secrets.Value {
		req.Bundle = bundle
		base, err := machineconfig.RenderBase(req)
		if err != nil {
			t.Fatal(err)
		}
		return base
	}
	first, anew := render(both.Old), render(both.New)
	last, err := SetSecret(first, cluster.EncryptionKey, both, rotationplan.SecretsOf(cluster.RotationDrop))
	if err != nil {
		t.Fatal(err)
	}
	for _, former := range []secrets.Value{last, first} {
		if anew, err = AcceptEncryptionKeys(anew, former); err != nil {
			t.Fatal(err)
		}
	}
	want := append(encryptionKeys(t, last), encryptionKeys(t, first)...)
	if got := encryptionKeys(t, anew); !slices.Equal(got, want) || got[0].name == got[1].name {
		t.Errorf("%d keys do not have the names of the %d former ones", len(got), len(want))
	}
}

func encryptionKeys(t *testing.T, config secrets.Value) []encryptionKey {
	t.Helper()
	for _, doc := range load(t, config.Reveal()).Documents() {
		if d, ok := doc.(*k8s.KubeEtcdEncryptionConfigV1Alpha1); ok {
			box, err := secretbox(d)
			if err != nil {
				t.Fatal(err)
			}
			return keysOf(box)
		}
	}
	t.Fatal("the config encrypts no Secrets")
	return nil
}

// A bundle for clients signs with one authority, and trusts those that it is told.
func TestClientBundle(t *testing.T) {
	both := renewed(t, "v1.14", cluster.TalosCA)
	for _, tc := range []struct {
		shows  rotationplan.SecretVersion
		trusts []rotationplan.SecretVersion
		want   int
	}{
		{rotationplan.OldSecret, []rotationplan.SecretVersion{rotationplan.OldSecret}, 1},
		{rotationplan.OldSecret, []rotationplan.SecretVersion{rotationplan.OldSecret, rotationplan.NewSecret}, 2},
		{rotationplan.NewSecret, []rotationplan.SecretVersion{rotationplan.NewSecret, rotationplan.OldSecret}, 2},
		{rotationplan.NewSecret, []rotationplan.SecretVersion{rotationplan.NewSecret}, 1},
	} {
		bundle, err := ClientBundle(both, cluster.TalosCA, tc.shows, tc.trusts)
		if err != nil {
			t.Fatal(err)
		}
		b, err := pki.LoadBundle(bundle, configtest.Now)
		if err != nil {
			t.Fatal(err)
		}
		var certs []*x509.Certificate
		for rest := b.Certs.OS.Crt; ; {
			var block *pem.Block
			if block, rest = pem.Decode(rest); block == nil {
				break
			}
			cert, err := x509.ParseCertificate(block.Bytes)
			if err != nil {
				t.Fatal(err)
			}
			certs = append(certs, cert)
		}
		if len(certs) != tc.want {
			t.Errorf("shows %s, trusts %v: %d certificates", tc.shows, tc.trusts, len(certs))
		}
		config, err := pki.Talosconfig(pki.Access{Bundle: bundle, Cluster: "demo", TTL: time.Hour, Now: configtest.Now}, []string{"192.0.2.1"}, nil)
		if err != nil || config.Empty() {
			t.Errorf("no talosconfig: %v", err)
		}
		signer, err := pki.LoadBundle(map[rotationplan.SecretVersion]secrets.Value{
			rotationplan.OldSecret: both.Old, rotationplan.NewSecret: both.New,
		}[tc.shows], configtest.Now)
		if err != nil {
			t.Fatal(err)
		}
		if own, err := signer.Certs.OS.GetCert(); err != nil || !own.Equal(certs[0]) {
			t.Errorf("shows %s, and signs with another: %v", tc.shows, err)
		}
	}
}

func TestRenewSecretRefuses(t *testing.T) {
	if _, err := RenewSecret(testBundle(t, "v1.14"), "v1.14", "etcd-ca", configtest.Now); !fault.Is(err, fault.Invalid) {
		t.Errorf("%v", err)
	}
}

func encoded(b []byte) string { return base64.StdEncoding.EncodeToString(b) }

// A control plane whose patches remove the list of encryption keys gets no new key.
func TestEncryptionKeyInTheOlderField(t *testing.T) {
	both := renewed(t, "v1.14", cluster.EncryptionKey)
	old, err := pki.LoadBundle(both.Old, configtest.Now)
	if err != nil {
		t.Fatal(err)
	}
	for _, field := range []string{"secretboxEncryptionSecret", "aescbcEncryptionSecret"} {
		req := configtest.Request(t, configtest.Versions[1], cluster.RoleControlPlane)
		req.Patches = []cluster.Patch{
			{Body: []byte("apiVersion: v1alpha1\nkind: KubeEtcdEncryptionConfig\n$patch: delete\n")},
			{Body: []byte("cluster: {" + field + ": '" + old.Secrets.SecretboxEncryptionSecret + "'}")},
		}
		req.Bundle = both.New
		config := configtest.Render(t, req).UserData
		if has, err := HasSecret(config, cluster.EncryptionKey, both, rotationplan.SecretsOf(cluster.RotationDrop)); err != nil || has {
			t.Errorf("%s: %v, %v", field, has, err)
		}
	}
}

func testBundle(t *testing.T, contract string) secrets.Value {
	t.Helper()
	b, err := pki.NewBundle(contract, configtest.Now)
	if err != nil {
		t.Fatal(err)
	}
	return b
}

func load(t *testing.T, raw []byte) coreconfig.Provider {
	t.Helper()
	cfg, err := machineconfig.ReadConfig(raw)
	if err != nil {
		t.Fatal(err)
	}
	return cfg
}

// Each part of a PKI bundle is new after a rotation of everything, or is named as open. That holds for parts that Talos adds, too.
func TestBundleIsReplacedOrNamed(t *testing.T) {
	namedAs := map[string]string{
		"cluster.id": "discovery-secret", "cluster.secret": "discovery-secret", "trustdinfo.token": "machine-token",
		"secrets.bootstraptoken": "bootstrap-token", "secrets.secretboxencryptionsecret": "encryption-key",
		"certs.etcd": "etcd-ca", "certs.k8saggregator": "aggregator-ca", "certs.k8sserviceaccount": "service-account-key",
	}
	for _, v := range configtest.Versions {
		old := testBundle(t, v.Contract)
		last, replaced := old, rotatable(v.Contract)
		for _, name := range replaced {
			var err error
			if last, err = RenewSecret(last, v.Contract, name, configtest.Now); err != nil {
				t.Fatal(err)
			}
		}
		var before, after map[string]map[string]any
		if yaml.Unmarshal(old.Reveal(), &before) != nil || yaml.Unmarshal(last.Reveal(), &after) != nil || len(before) == 0 {
			t.Fatal("a bundle cannot be read")
		}
		for section, parts := range before {
			for part, value := range parts {
				named := slices.ContainsFunc(rotationplan.Exposures(replaced), func(e rotationplan.Exposure) bool {
					return e.Name == namedAs[section+"."+part]
				})
				if kept := reflect.DeepEqual(value, after[section][part]); kept != named {
					t.Errorf("%s: %s.%s is kept: %t, and named: %t", v.Contract, section, part, kept, named)
				}
			}
		}
	}
}
