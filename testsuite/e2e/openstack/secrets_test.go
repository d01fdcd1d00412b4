//go:build systems

package openstack

import (
	"encoding/base64"
	"errors"
	"fmt"
	"net/http"
	"regexp"
	"strings"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/testsuite/canary"
	"github.com/ichor-project/ichor/testsuite/e2e"
	"github.com/ichor-project/ichor/testsuite/openstack"
	"github.com/ichor-project/ichor/workflows/api"
)

// secrets are the credentials of a system, and what only the machine configs of its cluster have.
type secrets struct{ canary.Set }

// plant puts a secret into each machine config of a spec.
func plant(s *e2e.System, spec *cluster.Cluster) *secrets {
	all := &secrets{}
	all.Add("the application credential", s.OpenStack.CredentialSecret)
	patch := "machine:\n  env:\n    CANARY: " + all.Plant("a machine config") + "\n"
	spec.Spec.Talos.Patches = append(spec.Spec.Talos.Patches, cluster.Source{Inline: patch})
	return all
}

// addKeys adds those of a cluster that exists.
func (all *secrets) addKeys(s *e2e.System, name string) {
	s.T.Helper()
	store := s.Store()
	record, _, err := store.Record(s.T.Context(), name)
	if err != nil {
		s.T.Fatal(err)
	}
	bundle, err := store.GetObject(s.T.Context(), record.Pinned.Bundle)
	if err != nil {
		s.T.Fatal(err)
	}
	all.AddDocument("the PKI bundle", bundle.Reveal())
}

// wantOwnCredential requires that the controllers of a cluster have a credential that is not the worker's, and adds it.
func (all *secrets) wantOwnCredential(s *e2e.System, name string) {
	s.T.Helper()
	secret, err := s.Kube(name).CoreV1().Secrets(metav1.NamespaceSystem).Get(s.T.Context(), "cloud-config", metav1.GetOptions{})
	if err != nil {
		s.T.Fatal(err)
	}
	own := regexp.MustCompile(`application-credential-secret="(.+)"`).FindSubmatch(secret.Data["cloud.conf"])
	if own == nil || string(own[1]) == s.OpenStack.CredentialSecret {
		s.T.Fatal("the controllers have no application credential of their own")
	}
	all.Add("the cluster's application credential", string(own[1]))
}

// wantNowhere searches histories, logs, the store and all that the commands have printed.
func (all *secrets) wantNowhere(s *e2e.System, when string) {
	s.T.Helper()
	s.WantNoSecret(&all.Set, canary.TemporalOptions{Queries: []string{api.QueryProgress, api.QueryGroup, api.QueryUpgrade}}, when)
}

// quotingRefusal is a fault with Nova's own answer to user data that is too long. It quotes the config of one of the project's servers.
// Ichor never sends that much, but a cloud may have a lower limit.
func (all *secrets) quotingRefusal(s *e2e.System) map[string]any {
	s.T.Helper()
	ctx, admin := s.T.Context(), openstack.ForTest(s.T).Admin()
	var read struct {
		Server struct {
			Config []byte `json:"OS-EXT-SRV-ATTR:user_data"`
		}
	}
	if err := admin.Do(ctx, http.MethodGet, "/compute/v2.1/servers/"+s.Account().Machines()[0].ID, nil, &read); err != nil {
		s.T.Fatal(err)
	}
	long := base64.StdEncoding.EncodeToString(fmt.Append(read.Server.Config, strings.Repeat("\n", 50000)))
	create := map[string]any{"server": map[string]any{"name": "long", "flavorRef": "small", "networks": "none", "user_data": long}}
	refusal, ok := errors.AsType[*openstack.StatusError](s.OpenStack.Client().Do(ctx, http.MethodPost, "/compute/v2.1/servers", create, nil))
	if !ok || len(all.Scan("Nova's answer", []byte(refusal.Body))) == 0 {
		s.T.Fatal("Nova has not quoted the config, so this proves nothing")
	}
	return map[string]any{"route": s.Provider.Routes.Machine, "effect": "status", "status": refusal.Status, "body": refusal.Body, "count": -1}
}
