package e2e

import (
	"strings"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/testsuite/devcloud/quorum"
	"github.com/ichor-project/ichor/testsuite/promise"
)

// OldOffice is an address that the cluster admits at first; newOffice takes its place.
const OldOffice = "127.0.0.8"

// AnotherOffice exchanges one range of administrators for another in one edit.
func (e *Edited) AnotherOffice() {
	e.WantAccess(EditedName, OldOffice, true)
	w := e.WatchNodes(EditedName)
	e.Edit(func(s *cluster.Spec) { s.Network.AdminCIDRs = []string{"127.0.0.1/32", NewOffice + "/32"} })
	e.Apply([]string{"spec.network.adminCIDRs is 127.0.0.1/32, " + NewOffice + "/32", "changes 2 nodes"}, "--single-control-plane")
	w.Stop()
	e.WantAccess(EditedName, NewOffice, true)
	e.WantAccess(EditedName, OldOffice, false)
	if w.Least < 2 {
		e.T.Errorf("only %d of 2 nodes reached the API all the time", w.Least)
	}
	e.WantNothingToDo()
}

// mark is an object that every change of the control planes must keep.
const mark = "made-by-one-control-plane"

// Mark writes the object that WantQuorumOf requires.
func (e *Edited) Mark() {
	e.T.Helper()
	object := &corev1.ConfigMap{ObjectMeta: metav1.ObjectMeta{Name: mark}}
	if _, err := e.Kube(EditedName).CoreV1().ConfigMaps(metav1.NamespaceDefault).Create(e.T.Context(), object, metav1.CreateOptions{}); err != nil {
		e.T.Fatal(err)
	}
}

// OneToThree adds two control planes to one, and kills the worker after the second has joined, while it creates the third.
func (e *Edited) OneToThree() {
	e.Mark()
	e.ResetQuorum()
	machines := len(e.MachinesOf(EditedName))
	e.Edit(func(s *cluster.Spec) { s.ControlPlane.Replicas = 3 })
	e.Fault(map[string]any{"route": e.Provider.Routes.Machine, "effect": "hold-after", "nth": 2, "count": -1})
	run := e.Begin(e.Command()...)
	e.Until("the second control plane is a member of etcd, and the third has a machine", func() bool {
		return e.etcd().Now.Members >= 2 && len(e.MachinesOf(EditedName)) >= machines+2
	})
	e.KillWorker()
	if e.ClearFaults() == 0 {
		e.T.Error("the worker was not waiting for the third machine")
	}
	e.StartWorker()
	e.CheckResult(<-run, OK, nil, "ichor apply")
	e.WantQuorumOf(3)
	e.WantNothingToDo()
}

// ResetQuorum begins a new record of etcd.
func (e *Edited) ResetQuorum() {
	e.T.Helper()
	if err := quorum.Reset(e.T.Context(), e.CloudURL); err != nil {
		e.T.Fatal(err)
	}
}

// etcd is the record of the cluster's etcd, of which there must be one.
func (e *Edited) etcd() quorum.Cluster {
	e.T.Helper()
	r, err := quorum.Fetch(e.T.Context(), e.CloudURL)
	if err != nil || len(r.Clusters) != 1 {
		e.T.Fatalf("want one etcd cluster: %+v, %v", r, err)
	}
	return r.Clusters[0]
}

// WantQuorumOf requires so many control planes in the cloud, in etcd and behind the endpoint, that etcd has never lost its
// quorum, and that it still has the data.
func (e *Edited) WantQuorumOf(count int) {
	e.T.Helper()
	if r := e.etcd(); r.Now.Members != count || r.Now.Voters != count || r.Now.Healthy != count || r.Harmed() {
		promise.Quorum.If(r.Harmed()).Errorf(e.T, "etcd is to have %d voters, and never to lose its quorum: %+v", count, r)
	}
	a := e.Account()
	behind := len(a.Kind("load balancer members"))
	for _, g := range a.Kind("target groups") {
		_, ids, _ := strings.Cut(g.Detail, ": ")
		behind += len(strings.Fields(ids))
	}
	if behind != count {
		promise.NoSurplus.If(behind > count).Errorf(e.T, "%d control planes are behind the endpoint, want %d", behind, count)
	}
	if got := e.NodesOf(EditedName, cluster.ControlPlaneGroup); len(got) != count {
		promise.NoSurplus.If(len(got) > count).Errorf(e.T, "the control planes are %v, want %d", got, count)
	}
	if _, err := e.Kube(EditedName).CoreV1().ConfigMaps(metav1.NamespaceDefault).Get(e.T.Context(), mark, metav1.GetOptions{}); err != nil {
		e.T.Errorf("an object from before is gone: %v", err)
	}
	e.WantNodes(EditedName, len(e.MachinesOf(EditedName)))
	e.WantReleased(EditedName)
}

// NewOffice is an address that the cluster does not admit at first.
const NewOffice = "127.0.0.9"
