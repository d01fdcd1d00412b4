package rotation

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"
	rbacv1 "k8s.io/api/rbac/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/base/remedy"
	"github.com/ichor-project/ichor/internal/clients/kube"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/cluster/live"
)

// restartedAt is the annotation with which kubectl restarts the pods of a workload.
const restartedAt = "kubectl.kubernetes.io/restartedAt"

func stampOf(at time.Time) string { return at.UTC().Format(time.RFC3339) }

// annotatePods is the patch that makes a workload roll out. Both texts are printable ASCII.
func annotatePods(key, value string) []byte {
	return fmt.Appendf(nil, `{"spec":{"template":{"metadata":{"annotations":{%q:%q}}}}}`, key, value)
}

// RestartClients restarts the workloads that may use the Kubernetes API, as `kubectl rollout restart` does, and returns them. Those are
// the ones whose service account has permissions of its own. Programs often read the authority that they trust only when they start.
// Workloads that were restarted for the same time are not restarted again, nor are those of done, whose owner may have taken the restart back.
// With a tier, it takes only the workloads of that. Error: NotYet, beside those that are restarted, while disruption budgets hold others back.
func (r Client) RestartClients(ctx context.Context, at time.Time, tier cluster.ClientTier, done ...live.WorkloadRef) ([]live.WorkloadRef, error) {
	const op = "restart clients of the Kubernetes API"
	may, err := r.accountsWithPermissions(ctx)
	if err != nil {
		return nil, err
	}
	stamp := stampOf(at)
	turns, err := r.restartTurns(ctx, stamp)
	if err != nil {
		return nil, err
	}
	var out []live.WorkloadRef
	var held []string
	var first live.WorkloadRef
	for _, w := range turns.workloads {
		if !may(w.ref.Namespace, w.pods.Spec.ServiceAccountName) || tier != "" && tier != w.tier() {
			continue
		}
		if w.pods.Annotations[restartedAt] != stamp && !slices.Contains(done, w.ref) {
			why, err := turns.restart(ctx, w, annotatePods(restartedAt, stamp))
			if err != nil {
				return out, err
			}
			if why != "" && !w.restartedAfter(at) {
				first = cmp.Or(first, w.ref)
				held = append(held, w.ref.String()+" "+why)
				continue
			}
		}
		out = append(out, w.ref)
	}
	if len(held) > 0 {
		return out, fault.New(fault.NotYet, op, "%s (workloads left: %d). Make the budget's pods ready, relax the budget, or restart the "+
			"workload yourself with: %s", held[0], len(held),
			remedy.RestartWorkload(remedy.Object{Namespace: first.Namespace, Type: strings.ToLower(first.Kind), Name: first.Name}))
	}
	return out, nil
}

// restartable is a Deployment, DaemonSet or StatefulSet.
type restartable struct {
	ref      live.WorkloadRef
	selector *metav1.LabelSelector
	pods     corev1.PodTemplateSpec
	rollout
	patch patchFunc
}

type patchFunc func(ctx context.Context, body []byte) error

// restartedAfter reports whether somebody else has restarted a workload after a time.
func (w restartable) restartedAfter(at time.Time) bool {
	last, err := time.Parse(time.RFC3339, w.pods.Annotations[restartedAt])
	return err == nil && last.After(at)
}

// tier tells kube-proxy and the agents of a CNI by what they have in common, and cluster DNS by the label that all its distributions have.
func (w restartable) tier() cluster.ClientTier {
	system := w.ref.Namespace == metav1.NamespaceSystem
	switch {
	case w.ref.Kind == "DaemonSet" && w.pods.Spec.HostNetwork && (system || strings.HasPrefix(w.pods.Spec.PriorityClassName, "system-")):
		return cluster.TierNetwork
	case system && w.pods.Labels["k8s-app"] == "kube-dns":
		return cluster.TierDNS
	}
	return cluster.TierOthers
}

func (r Client) workloads(ctx context.Context, namespace string) ([]*restartable, error) {
	const op = "list workloads"
	apps, opts := r.all.AppsV1(), metav1.PatchOptions{FieldManager: kube.FieldManager}
	var out []*restartable
	add := func(kind string, m metav1.ObjectMeta, of *metav1.LabelSelector, pods corev1.PodTemplateSpec, how rollout, patch patchFunc) {
		out = append(out, &restartable{live.WorkloadRef{Kind: kind, Namespace: m.Namespace, Name: m.Name}, of, pods, how, patch})
	}
	deployments, err := apps.Deployments(namespace).List(ctx, metav1.ListOptions{})
	if err != nil {
		return nil, kube.APIError(op, err)
	}
	for _, d := range deployments.Items {
		add("Deployment", d.ObjectMeta, d.Spec.Selector, d.Spec.Template, deploymentRollout(&d), func(ctx context.Context, body []byte) error {
			_, err := apps.Deployments(d.Namespace).Patch(ctx, d.Name, types.StrategicMergePatchType, body, opts)
			return err
		})
	}
	daemons, err := apps.DaemonSets(namespace).List(ctx, metav1.ListOptions{})
	if err != nil {
		return nil, kube.APIError(op, err)
	}
	for _, d := range daemons.Items {
		add("DaemonSet", d.ObjectMeta, d.Spec.Selector, d.Spec.Template, daemonSetRollout(&d), func(ctx context.Context, body []byte) error {
			_, err := apps.DaemonSets(d.Namespace).Patch(ctx, d.Name, types.StrategicMergePatchType, body, opts)
			return err
		})
	}
	sets, err := apps.StatefulSets(namespace).List(ctx, metav1.ListOptions{})
	if err != nil {
		return nil, kube.APIError(op, err)
	}
	for _, s := range sets.Items {
		add("StatefulSet", s.ObjectMeta, s.Spec.Selector, s.Spec.Template, statefulSetRollout(&s), func(ctx context.Context, body []byte) error {
			_, err := apps.StatefulSets(s.Namespace).Patch(ctx, s.Name, types.StrategicMergePatchType, body, opts)
			return err
		})
	}
	return out, nil
}

// Groups that contain service accounts.
const (
	allAccounts     = "system:serviceaccounts"
	accountsOfSpace = allAccounts + ":"
)

// bootstrapping is the label of the permissions that every cluster has. Those of groups are of no use to a workload. CoreDNS, for example, has
// those of a service account.
const bootstrapping = "kubernetes.io/bootstrapping"

// accountsWithPermissions returns whether a service account has permissions of its own. An empty name is that of the default one.
func (r Client) accountsWithPermissions(ctx context.Context) (func(namespace, name string) bool, error) {
	const op = "list permissions"
	clusterWide, err := r.all.RbacV1().ClusterRoleBindings().List(ctx, metav1.ListOptions{})
	if err != nil {
		return nil, kube.APIError(op, err)
	}
	inSpaces, err := r.all.RbacV1().RoleBindings(metav1.NamespaceAll).List(ctx, metav1.ListOptions{})
	if err != nil {
		return nil, kube.APIError(op, err)
	}
	has := map[string]bool{} // by group, or by namespace and name
	add := func(labels map[string]string, space string, subjects []rbacv1.Subject) {
		for _, s := range subjects {
			switch s.Kind {
			case rbacv1.GroupKind:
				has[s.Name] = has[s.Name] || labels[bootstrapping] == ""
			case rbacv1.ServiceAccountKind:
				if s.Namespace != "" {
					space = s.Namespace
				}
				has[space+"/"+s.Name] = true
			}
		}
	}
	for _, b := range clusterWide.Items {
		add(b.Labels, "", b.Subjects)
	}
	for _, b := range inSpaces.Items {
		add(b.Labels, b.Namespace, b.Subjects)
	}
	return func(namespace, name string) bool {
		if name == "" {
			name = "default"
		}
		return has[namespace+"/"+name] || has[allAccounts] || has[accountsOfSpace+namespace]
	}, nil
}
