//go:build systems

package datastore

import (
	"encoding/base64"
	"encoding/json"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/ichor-project/ichor/internal/clients/talos/machineconfig"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/secrets"
	"github.com/ichor-project/ichor/testsuite/charts"
	"github.com/ichor-project/ichor/testsuite/e2e"
	"github.com/ichor-project/ichor/testsuite/e2e/kinetest"
	"github.com/ichor-project/ichor/testsuite/postgres"
	"github.com/ichor-project/ichor/testsuite/promise"
)

// TestThreeControlPlanes follows a cluster from its creation to its deletion.
func TestThreeControlPlanes(t *testing.T) {
	t.Parallel()
	s := kinetest.Start(t, e2e.Options{Settings: e2e.UpgradeSettings}, 3)
	s.Step("1 addons and custom resources are in the database", createdWithAnAddon)
	s.Step("14 exported configs keep the datastore", exportKeepsTheDatastore)
	s.Step("13 the socket answers only the API server", socketAnswersOnlyTheAPIServer)
	s.Step("9 upgrades of Talos and Kubernetes lose no write", upgradesLoseNoWrite)
	s.Step("9 the replacement of a control plane loses no write", replacementLosesNoWrite)
	s.Step("12 the password is in no history, log, plan or pod", passwordIsNowhere)
	s.Step("14 the rows outlast the cluster", rowsOutlastTheCluster)
}

// shelves is a chart with a definition and an object of its kind.
var shelves = charts.New("shelves", "1.0.0", map[string]string{
	"templates/shelf.yaml": "{apiVersion: shop.example.com/v1, kind: Shelf, metadata: {name: first}}\n",
	"crds/shelves.yaml": `apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata: {name: shelves.shop.example.com}
spec:
  group: shop.example.com
  scope: Namespaced
  names: {plural: shelves, singular: shelf, kind: Shelf}
  versions: [{name: v1, served: true, storage: true, schema: {openAPIV3Schema: {type: object}}}]
`,
})

func createdWithAnAddon(s *kinetest.System) {
	s.Edit(func(spec *cluster.Spec) {
		spec.Addons = []cluster.Addon{{Name: shelves.Name, Namespace: "shop", Chart: cluster.Chart{File: s.File(string(shelves.Archive))}}}
	})
	s.Ichor(e2e.OK, nil, "plan", "-f", s.Path)
	s.Create()
	s.WantReady(kinetest.Name, map[string]int{cluster.ControlPlaneGroup: 3, "general": 1})
	s.WantNodes(kinetest.Name, 4)
	s.Ichor(e2e.OK, []string{"No changes"}, "plan", "-f", s.Path)
	s.Mark()
	s.Put("first")
	for _, key := range append(kinetest.KeysOf("first"), "/registry/shop.example.com/shelves/shop/first", "/registry/secrets/shop/sh.helm.release.%") {
		if s.Rows(key) == 0 {
			s.T.Errorf("the database has no row of %s", key)
		}
	}
	value, err := postgres.Value[[]byte](s.T.Context(), s.Postgres, kinetest.Database, "SELECT value FROM kine WHERE name = '/registry/secrets/first/note'")
	if s.Must(err); !strings.HasPrefix(string(value), "k8s:enc:") || strings.Contains(string(value), kinetest.SecretText) {
		promise.Secret.Errorf(s.T, "the row of a Secret is not encrypted: %q", value)
	}
	s.WantEmptyEtcd()
	readyKinePods(s)
}

// readyKinePods waits until each control plane has a ready mirror pod of kine, and returns them.
func readyKinePods(s *kinetest.System) (pods []corev1.Pod) {
	s.T.Helper()
	api, want := s.Kube(kinetest.Name).CoreV1().Pods(metav1.NamespaceSystem), s.ControlPlanes()
	s.Until("each control plane has a ready pod of kine", func() bool {
		list, err := api.List(s.T.Context(), metav1.ListOptions{LabelSelector: "k8s-app=ichor-kine"})
		if err != nil {
			return false
		}
		pods = slices.DeleteFunc(list.Items, func(p corev1.Pod) bool {
			return !slices.Contains(want, p.Spec.NodeName) || len(p.Status.ContainerStatuses) == 0 || !p.Status.ContainerStatuses[0].Ready
		})
		return len(pods) == len(want)
	})
	return pods
}

func exportFolder(s *kinetest.System) string { return filepath.Join(s.Dir(), "export") }

func readExported(s *kinetest.System, name string) []byte {
	s.T.Helper()
	body, err := os.ReadFile(filepath.Join(exportFolder(s), name))
	s.Must(err)
	return body
}

func exportKeepsTheDatastore(s *kinetest.System) {
	s.Ichor(e2e.OK, nil, "export", kinetest.Name, "--out", exportFolder(s))
	for _, node := range s.ControlPlanes() {
		config := readExported(s, "nodes/"+node+".yaml")
		k, err := machineconfig.KineOf(secrets.NewValue(config))
		s.Must(err)
		if k.Image != kinetest.Image || !strings.HasPrefix(k.Database.URL.RevealString(), s.URL+"?") || k.Database.CA == "" {
			s.T.Errorf("the config of %s has the image %s and the database %s, or lacks its password or CA", node, k.Image, k.Database.Address())
		}
		if !strings.Contains(string(config), "egress-selector-config-file") {
			s.T.Errorf("the config of %s lacks the flag of the API server", node)
		}
	}
}

func upgradesLoseNoWrite(s *kinetest.System) {
	boots := s.AllBoots(kinetest.Name)
	s.Edit(func(spec *cluster.Spec) {
		spec.Talos.Version, spec.Kubernetes.Version = e2e.NewTalos, e2e.NewKubernetes
	})
	s.ResetQuorum()
	s.WhileWriting(func() { s.Apply(nil) })
	s.WantVersions(kinetest.Name, e2e.NewTalos, e2e.NewKubernetes)
	s.WantBoots(kinetest.Name, boots, 1)
	s.WantQuorumOf(3)
	s.WantObjects("first")
	s.WantEmptyEtcd()
}

func replacementLosesNoWrite(s *kinetest.System) {
	old := s.ControlPlanes()[0]
	s.ResetQuorum()
	s.WhileWriting(func() { s.Ichor(e2e.OK, nil, "replace", kinetest.Name, old) })
	if now := s.ControlPlanes(); slices.Contains(now, old) {
		s.T.Errorf("the control planes are %v, after %s was replaced", now, old)
	}
	s.WantQuorumOf(3)
	s.WantObjects("first")
	s.WantEmptyEtcd()
	s.Ichor(e2e.OK, []string{"No changes"}, "plan", "-f", s.Path)
}

// passwordIsNowhere runs the commands that show a cluster. Their output is in a log that is searched.
func passwordIsNowhere(s *kinetest.System) {
	for _, format := range []string{"text", "json"} {
		s.Ichor(e2e.OK, nil, "status", kinetest.Name, "--drift", "-o", format)
	}
	s.Edit(func(spec *cluster.Spec) { spec.Kine.Image += ".1" })
	s.Ichor(e2e.OK, []string{"spec.kine"}, "plan", "-f", s.Path, "-o", "json")
	s.WantNoPassword()
	s.WantNoPasswordIn("the export's README.md", readExported(s, "README.md"))
	for _, pod := range readyKinePods(s) {
		text, err := json.Marshal(pod)
		s.Must(err)
		s.WantNoPasswordIn("the mirror pod "+pod.Name, text)
		for _, v := range pod.Spec.Containers[0].Env {
			decoded, _ := base64.StdEncoding.DecodeString(v.Value) // the CA is no base64
			s.WantNoPasswordIn("the variable "+v.Name, decoded)
		}
	}
}

func rowsOutlastTheCluster(s *kinetest.System) {
	s.Ichor(e2e.OK, []string{"is deleted", "objects stay in the database"}, "delete", kinetest.Name, "--yes")
	s.WantEmpty()
	for _, key := range kinetest.KeysOf("first") {
		if s.Rows(key) == 0 {
			s.T.Errorf("the database has no row of %s", key)
		}
	}
}
