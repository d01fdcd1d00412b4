//go:build systems

package buttons

import (
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/kubernetes"

	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/testsuite/promise"
	"github.com/ichor-project/ichor/testsuite/stack"
	"github.com/ichor-project/ichor/workflows/api"
)

// The functions of this file read the truth from the cloud, Kubernetes and Temporal.

// lives are all machines that the cloud has ever had.
func (w *world) lives() []stack.Life {
	w.T.Helper()
	all, err := w.Lives(w.T.Context(), name+"-")
	w.must(err)
	return all
}

// wantMachines requires that the cloud has created at most so many machines since before, each with a new name, and has deleted only those
// that may go.
func (w *world) wantMachines(before []stack.Life, born int, mayGo []string) {
	w.T.Helper()
	now, names := w.lives(), map[string]bool{}
	if len(now) > len(before)+born {
		promise.NoDuplicate.Fatalf(w.T, "want at most %d new machines, got %v", born, now[len(before):])
	}
	for i, m := range now {
		if names[m.Name] {
			promise.NoDuplicate.Fatalf(w.T, "two machines had the name %s", m.Name)
		}
		names[m.Name] = true
		if was := i >= len(before) || before[i].Gone.IsZero(); was && !m.Gone.IsZero() && !slices.Contains(mayGo, m.Name) {
			w.T.Fatalf("the machine %s is lost", m.Name)
		}
	}
}

// groups are the states of the cluster's groups that run and answer. silent are the ids of the others.
func (w *world) groups() (all []api.GroupStatus, silent []string) {
	w.T.Helper()
	rec := w.record()
	if !rec.Phase.Managed() {
		return nil, nil
	}
	for _, id := range rec.GroupWorkflows {
		var g api.GroupStatus
		if info := w.describe(id, ""); !api.Running(info.GetStatus()) || info.GetTaskQueue() == wrongQueue {
			silent = append(silent, id)
			continue
		}
		w.eventually(id+" answers", func() error {
			v, err := w.Temporal.QueryWorkflow(w.T.Context(), id, "", api.QueryGroup)
			if err != nil {
				return err
			}
			return v.Get(&g)
		})
		all = append(all, g)
	}
	return all, silent
}

// steady returns an error while a running group lacks a machine of the cloud, or one of its members is not ready.
func (w *world) steady() error {
	all, _ := w.groups()
	for _, g := range all {
		if g.Adopting {
			return errors.New(g.Group + " is adopting its machines")
		}
		var members []string
		for _, m := range g.Members {
			if m.Phase != api.MemberReady || m.Degraded() {
				return fmt.Errorf("%s is %s: %s", m.Name, m.Phase, m.Note)
			}
			members = append(members, m.Name)
		}
		slices.Sort(members)
		if machines := w.NodesOf(name, g.Group); !slices.Equal(members, machines) {
			return promise.NoSurplus.If(len(machines) > len(members)).Broken("group %s has %v, the cloud %v", g.Group, members, machines)
		}
	}
	return nil
}

func (w *world) client() kubernetes.Interface {
	if rec := w.record(); w.kubeFor != rec.Ref.UID+rec.Endpoint {
		w.kube, w.kubeFor = w.Kube(name), rec.Ref.UID+rec.Endpoint
	}
	return w.kube
}

// held are the nodes that are cordoned, kept from the autoscaler or leased, each with how.
func (w *world) held() map[string]string {
	w.T.Helper()
	out := map[string]string{}
	w.eventually("Kubernetes lists the nodes", func() error {
		nodes, err := w.client().CoreV1().Nodes().List(w.T.Context(), metav1.ListOptions{})
		if err != nil {
			return err
		}
		for _, n := range nodes.Items {
			if n.Spec.Unschedulable {
				out[n.Name] += " cordoned"
			}
			for key := range n.Annotations {
				if strings.Contains(key, "scale-down-disabled") || strings.Contains(key, "ichor.dev/held") {
					out[n.Name] += " " + key
				}
			}
		}
		return nil
	})
	all, _ := w.groups()
	for _, g := range all {
		for _, m := range g.Members {
			if m.Lease != nil {
				out[m.Name] += " leased by " + m.Lease.Holder
			}
		}
	}
	return out
}

// schedules are those of the cluster that exist.
func (w *world) schedules() (ids []string) {
	w.T.Helper()
	for _, id := range []string{cluster.SweepID(name), cluster.SnapshotID(name)} {
		_, err := w.Temporal.ScheduleClient().GetHandle(w.T.Context(), id).Describe(w.T.Context())
		if !notFound(err) {
			w.must(err)
			ids = append(ids, id)
		}
	}
	return ids
}

// wantWell requires that a deleted cluster has left nothing, a released one nothing in Temporal, and that any other is ready, complete
// and held by nothing.
func (w *world) wantWell() {
	w.T.Helper()
	rec := w.record()
	if rec.Phase == cluster.PhaseDeleted {
		w.WantEmpty()
	}
	if !rec.Phase.Managed() {
		w.until("no group and no schedule is left", func() bool {
			return len(w.schedules()) == 0 && !w.runs(groupID, "") && !w.runs(cluster.GroupID(name, cluster.ControlPlaneGroup), "")
		})
		return
	}
	if rec.Phase != cluster.PhaseReady || rec.Rotation != nil || len(rec.Pending) > 0 || len(w.schedules()) != 2 {
		w.T.Fatalf("the cluster is %s, with the rotation %v, %v due, and the schedules %v", rec.Phase, rec.Rotation, rec.Pending, w.schedules())
	}
	w.eventually("all nodes are ready and free", func() error {
		if held := w.held(); len(held) > 0 {
			return fmt.Errorf("%v", held)
		}
		return errors.Join(w.steady(), w.complete())
	})
}

// complete returns an error unless each machine is in a group that works, and the other resources are those of the new cluster, with the
// recorded images.
func (w *world) complete() error {
	all, silent := w.groups()
	if len(silent) > 0 {
		return fmt.Errorf("these do not run: %v", silent)
	}
	account, members := w.Account(), 0
	for _, g := range all {
		if members += len(g.Members); g.Paused != nil || g.Blocked != "" || g.Failure != nil {
			return fmt.Errorf("group %s does not work: %+v", g.Group, g)
		}
	}
	if machines := len(account.Machines()); machines != members {
		return promise.NoSurplus.If(machines > members).Broken("the groups have %d members, the cloud has %s", members, account)
	}
	kinds := map[string]int{}
	for _, r := range account.Resources {
		if !slices.Contains([]string{stack.Machines, "volumes", "network interfaces"}, r.Kind) { // these come and go with machines
			kinds[r.Kind]++
		}
	}
	if w.kinds == nil {
		w.kinds = maps.Clone(kinds)
	}
	w.kinds[stack.Images] = len(w.record().Pinned.Images())
	if !maps.Equal(kinds, w.kinds) || kinds[stack.Networks] != 1 || kinds[stack.LoadBalancers] != 1 {
		return promise.NoSurplus.Broken("want the resources %v, got %s", w.kinds, account)
	}
	return nil
}

// decode reads the output of a command with -o json.
func (w *world) decode(r stack.Result, out any) {
	w.T.Helper()
	if err := json.Unmarshal([]byte(r.Stdout), out); err != nil {
		w.T.Fatalf("%v: %s", err, r)
	}
}
