package datastore

import (
	"io/fs"
	"os"
	"path/filepath"
	"strings"

	"github.com/google/go-cmp/cmp"
	"go.temporal.io/sdk/client"

	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/testsuite/e2e"
	"github.com/ichor-project/ichor/testsuite/e2e/kinetest"
	"github.com/ichor-project/ichor/workflows/api"
)

// withoutKine is the last release that does not know the datastore.
const withoutKine = "31e08832"

// withOlderWorker runs do while the only worker is of that release. Temporal is empty before and after, so that no workflow of one is run by the other.
func withOlderWorker(s *kinetest.System, do func()) {
	s.T.Helper()
	folder := filepath.Dir(releasedProgram(s.T, withoutKine, "ichor-worker"))
	emptyTemporal := func() {
		s.Must(s.StopTemporal(true))
		s.Must(s.StartTemporal(s.T.Context()))
		s.Connect()
	}
	emptyTemporal()
	s.Use(folder)
	s.StartWorker()
	s.Use("")
	do()
	s.StopWorker()
	emptyTemporal()
}

// wantRefused runs a workflow as any Temporal client would, and requires that it fails with a text.
func wantRefused(s *kinetest.System, workflow string, input any, text string) {
	s.T.Helper()
	id := cluster.LifecycleID(kinetest.Name)
	run, err := s.Temporal.ExecuteWorkflow(s.T.Context(), client.StartWorkflowOptions{ID: id, TaskQueue: api.TaskQueue}, workflow, input)
	s.Must(err)
	if err := s.RunError(id, run.GetRunID()); err == nil || !strings.Contains(err.Error(), text) {
		s.T.Errorf("%s ended with %v, want a refusal with %q", workflow, err, text)
	}
}

// stored returns the files that the store has of the cluster: the versions of its record, and its rendered configs.
func stored(s *kinetest.System) (files []string) {
	s.T.Helper()
	err := fs.WalkDir(os.DirFS(filepath.Join(s.Dir(), "store")), ".", func(file string, d fs.DirEntry, err error) error {
		if err == nil && !d.IsDir() && strings.HasPrefix(file, "clusters/"+kinetest.Name+"/") {
			files = append(files, file)
		}
		return err
	})
	s.Must(err)
	return files
}

func olderWorkerRefusesTheSpec(s *kinetest.System) {
	withOlderWorker(s, func() {
		for _, workflow := range []string{api.TypeProvisionCluster, api.TypeApplyCluster} {
			wantRefused(s, workflow, s.Cluster, "kine")
		}
	})
	s.WantEmpty()
	if files := stored(s); len(files) > 0 {
		s.T.Errorf("the store has %v", files)
	}
}

// olderWorkerRefusesTheRecord sends requests that do not name the datastore, and would give a node a config or back up its etcd.
func olderWorkerRefusesTheRecord(s *kinetest.System) {
	s.UntilBackedUp(kinetest.Name)
	s.StopWorker()
	files, machines, boots := stored(s), s.MachinesOf(kinetest.Name), s.AllBoots(kinetest.Name)
	withEtcd := e2e.Copied(s.Cluster)
	withEtcd.Spec.Datastore, withEtcd.Spec.Kine = "", cluster.Kine{}
	withOlderWorker(s, func() {
		for _, request := range []struct {
			workflow string
			input    any
		}{
			{api.TypeProvisionCluster, withEtcd},
			{api.TypeApplyCluster, withEtcd},
			{api.TypeRollingUpgrade, map[string]any{"cluster": kinetest.Name, "talosVersion": e2e.NewTalos}},
			{api.TypeReplaceNode, map[string]any{"cluster": kinetest.Name, "node": s.ControlPlanes()[0]}},
			{api.TypeRotateSecrets, map[string]any{"cluster": kinetest.Name}},
			{api.TypeBackupCluster, map[string]any{"cluster": kinetest.Name}},
		} {
			wantRefused(s, request.workflow, request.input, "use a newer Ichor")
		}
	})
	if diff := cmp.Diff(files, stored(s)); diff != "" || len(files) == 0 {
		s.T.Errorf("the %d files of the store (-before +after):\n%s", len(files), diff)
	}
	s.WantKept(machines, boots)
	s.WantObjects("first")
	s.WantEmptyEtcd()
}
