//go:build systems

package datastore

import (
	"crypto/rand"
	"crypto/rsa"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/testsuite/e2e"
	"github.com/ichor-project/ichor/testsuite/e2e/kinetest"
	"github.com/ichor-project/ichor/testsuite/postgres"
	"github.com/ichor-project/ichor/testsuite/stack"
)

// TestOtherProviders creates a cluster of one machine on AWS, and one on a pool.
func TestOtherProviders(t *testing.T) {
	t.Parallel()
	s := kinetest.Start(t, e2e.Options{Cloud: "aws"}, 1)
	s.Edit(func(spec *cluster.Spec) { spec.NodeGroups[0].Min, spec.NodeGroups[0].Count = 0, new(0) })
	s.Step("a pool", readyOnAPool)
	s.Step("AWS with a bundle of CAs", readyOnAWS)
	s.StopWorker()
	s.Step("without the flag the API server starts on etcd", withoutTheFlag)
}

func readyOnAPool(s *kinetest.System) {
	const name = "home"
	pool, err := stack.StartMachines(s.T.Context(), s.CloudURL, 1, e2e.NewTalos)
	s.Must(err)
	s.Ichor(e2e.OK, nil, append([]string{"init", name}, pool.InitFlags()...)...)
	file := filepath.Join(s.Dir(), name+".yaml")
	spec, err := os.ReadFile(file)
	s.Must(err)
	url := s.File(s.NewDatabase(name))
	kine := fmt.Sprintf("\nspec:\n  datastore: kine\n  kine: {url: 'file:%s', ca: 'file:%s', image: '%s'}\n", url, s.CAFile, kinetest.Image)
	s.Must(os.WriteFile(file, []byte(strings.Replace(string(spec), "\nspec:\n", kine, 1)), 0o600))
	s.Ichor(e2e.OK, []string{"is ready"}, "apply", "-f", file, "--yes")
	s.Ichor(e2e.OK, []string{"No changes"}, "plan", "-f", file)
	nodes, err := postgres.Value[int](s.T.Context(), s.Postgres, name, "SELECT count(DISTINCT name) FROM kine WHERE name LIKE '/registry/minions/%'")
	if s.Must(err); nodes != 1 || s.EtcdKeys(pool.Machines[0].ID) != 0 {
		s.T.Errorf("the database has %d nodes and etcd %d keys, want 1 and 0", nodes, s.EtcdKeys(pool.Machines[0].ID))
	}
	s.Ichor(e2e.OK, nil, "delete", name, "--yes")
}

// bundleBytes is the size of the bundle of CAs of a region of RDS.
const bundleBytes = 4600

// readyOnAWS has the CAs of the database in user data, of which EC2 takes 16 KiB.
func readyOnAWS(s *kinetest.System) {
	bundle, err := os.ReadFile(s.CAFile)
	s.Must(err)
	for len(bundle) < bundleBytes {
		key, err := rsa.GenerateKey(rand.Reader, 2048)
		s.Must(err)
		ca := &x509.Certificate{Subject: pkix.Name{CommonName: "another CA"}, NotAfter: time.Now().Add(time.Hour), IsCA: true, BasicConstraintsValid: true}
		der, err := x509.CreateCertificate(rand.Reader, ca, ca, key.Public(), key)
		s.Must(err)
		bundle = append(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der}), bundle...)
	}
	s.Must(os.WriteFile(s.CAFile, bundle, 0o600))
	s.Create()
	s.WantNodes(kinetest.Name, 1)
	s.Put("first")
	s.WantEmptyEtcd()
}

// withoutTheFlag removes it by hand. That shows what the other tests would see of a config that has lost it.
func withoutTheFlag(s *kinetest.System) {
	rec, _, err := s.Store().Record(s.T.Context(), kinetest.Name)
	s.Must(err)
	address := rec.ControlPlanes[0].Address
	r, err := s.Stack.Tool(s.T.Context(), []string{"TALOSCONFIG=" + s.Talosconfig(kinetest.Name)}, "talosctl", "patch", "machineconfig",
		"--nodes", address, "--endpoints", address, "--patch", "cluster: {apiServer: {extraArgs: {egress-selector-config-file: {$patch: delete}}}}")
	s.Must(err)
	s.CheckResult(r, e2e.OK, nil, "talosctl patch")
	machine := s.MachinesOf(kinetest.Name)[s.ControlPlanes()[0]].ID
	s.Until("etcd has objects", func() bool { return s.EtcdKeys(machine) > 0 })
	s.WantNoObjects("first")
}
