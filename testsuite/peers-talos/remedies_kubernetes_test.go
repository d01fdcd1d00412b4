//go:build systems

package peerstalos

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"go.temporal.io/sdk/activity"
	"go.temporal.io/sdk/temporal"
	"go.temporal.io/sdk/testsuite"
	"go.temporal.io/sdk/workflow"

	"github.com/ichor-project/ichor/activities"
	"github.com/ichor-project/ichor/activities/kubeact"
	"github.com/ichor-project/ichor/activities/wire"
	"github.com/ichor-project/ichor/internal/base/remedy"
	"github.com/ichor-project/ichor/internal/clients/helm"
	"github.com/ichor-project/ichor/internal/clients/kube"
	"github.com/ichor-project/ichor/internal/clients/kube/gate"
	"github.com/ichor-project/ichor/internal/clients/kube/rotation"
	"github.com/ichor-project/ichor/internal/clients/talos/pki"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/plan/driftplan"
	"github.com/ichor-project/ichor/internal/secrets"
	"github.com/ichor-project/ichor/testsuite/advice"
	"github.com/ichor-project/ichor/testsuite/devcloud/guest"
	"github.com/ichor-project/ichor/testsuite/devcloud/talosnode/nodetest"
	"github.com/ichor-project/ichor/testsuite/fixture"
	"github.com/ichor-project/ichor/testsuite/stack"
	"github.com/ichor-project/ichor/workflows/runbook"
)

const workerNode = "demo-w-0"

// realAPI is the worker's client of Kubernetes.
type realAPI struct {
	*kube.Client
	*kube.Manifests
	*kube.NodeObjects
	*kube.Drainer
	*kube.Health
	*kube.ControlPlanes
	*kube.Compatibility
	*kube.CloudObjects
	gate.Checker
	rotation.Credentials
	helm.Releases
}

// oneCluster opens the same client for every record.
type oneCluster struct {
	activities.Kubernetes
	c *kube.Client
}

func (o oneCluster) Open(context.Context, cluster.Record, secrets.Value, string) (activities.KubeAPI, error) {
	c := o.c
	return realAPI{
		c, c.Manifests, c.NodeObjects, c.Drainer, c.Health, c.ControlPlanes, c.Compatibility, c.CloudObjects,
		gate.Checker{API: c},
		rotation.Credentials{API: c},
		helm.Releases{API: c},
	}, nil
}

// advisedWithAPI has a real Kubernetes, with one control plane and one worker node.
type advisedWithAPI struct {
	*advised
	api *kube.Client
}

func TestAdviceForKubernetes(t *testing.T) {
	l, p := withKubernetes(t, 30), nodetest.NewPKI(t, "v1.13")
	cp := l.Server("demo-cp-0", nil, withOldTalos)
	url := fmt.Sprintf("https://%s:6443", cp.Loopback)
	endpoint := "cluster: {controlPlane: {endpoint: '" + url + "'}}"
	cp.UserData = p.ControlPlane(endpoint)
	w := l.Server(workerNode, p.Worker(endpoint), withOldTalos, func(s *guest.Server) { s.Image.SecureBoot = true })
	a := advisedWithAPI{advised: newAdvised(t, l, p, cp, w)}
	kubeconfig, err := pki.Kubeconfig(pki.Access{Bundle: a.bundle, Cluster: "demo", TTL: time.Hour, Now: time.Now()}, url)
	a.must(err)
	file := filepath.Join(t.TempDir(), "kubeconfig")
	a.must(os.WriteFile(file, kubeconfig.Reveal(), 0o600))
	a.api, err = kube.New(kubeconfig, kube.Options{})
	a.must(err)
	a.env = append(a.env, "KUBECONFIG="+file, "KUBE_EDITOR=sed -i /minAvailable:/s/1/0/")
	a.kube.Kube = oneCluster{c: a.api}
	a.ctl.says([]string{"-n", a.address(1), "get", "machinestatus"}, "running", "true")

	a.nodeObject()
	a.afterRestore()
	a.budget()
	advice.Follow(t, a.person(a.preflight), "boots only signed images", remedy.UpgradeSigned(a.address(1), a.installer("-secureboot", newTalos)))
}

func (a advisedWithAPI) kubectl(command string) string {
	a.t.Helper()
	return a.person(nil).Types(strings.Fields("kubectl " + command))
}

func (a advisedWithAPI) create(manifest string) {
	a.t.Helper()
	stack.Eventually(a.t, "the objects exist", func(ctx context.Context) error { return a.api.Manifests.Apply(ctx, "own", []byte(manifest)) })
}

func (a advisedWithAPI) nodeObject() {
	a.kubectl("delete node " + workerNode)
	advice.Follow(a.t, a.person(a.preflight), "has no Node object", remedy.RestartKubelet(a.address(1)))
	a.kubectl("cordon " + workerNode)
	advice.Follow(a.t, a.person(a.preflight), "is cordoned", remedy.Uncordon(workerNode))

	taint := cluster.Taint{Key: "example.com/starting", Value: "true", Effect: "NoExecute"}
	spec := cluster.Spec{NodeGroups: []cluster.NodeGroup{{Name: "worker", Taints: []cluster.Taint{taint}}}}
	advice.Follow(a.t, a.person(func() (text string) {
		node, err := a.api.NodeObjects.GetNode(a.t.Context(), workerNode)
		a.must(err)
		for _, d := range driftplan.NodeObjectDrift(workerNode, spec, "worker", node.Labels, node.Taints) {
			text += fmt.Sprintln(d.What, d.Remedy)
		}
		return text
	}), "lacks the taint", remedy.Taint(workerNode, "example.com/starting=true:NoExecute"))
	a.kubectl("taint node " + workerNode + " example.com/starting-")
}

// afterRestore follows the result of a restore whose worker has not been able to repeat the rotations. That result is shown once, so it
// counts for as long as the cluster has what it warns of.
func (a advisedWithAPI) afterRestore() {
	env := new(testsuite.WorkflowTestSuite).NewTestWorkflowEnvironment()
	env.SetTestTimeout(stack.Patience)
	refuse := func(context.Context, any) error {
		return temporal.NewNonRetryableApplicationError("a webhook refuses it", "Invalid", nil)
	}
	for _, name := range []string{"RevokeAgain", "RenewRestoredTokens"} {
		env.RegisterActivityWithOptions(refuse, activity.RegisterOptions{Name: name})
	}
	env.ExecuteWorkflow(func(ctx workflow.Context) (string, error) {
		return new(runbook.Runbook).RedoRotations(ctx, cluster.Revoked{Tokens: []string{"former"}, Authorities: true}), nil
	})
	var result string
	a.must(env.GetWorkflowResult(&result))
	while := func(command, shows string) advice.Person {
		return a.person(func() string { return strings.Repeat(result, strings.Count(a.kubectl(command), shows)) })
	}
	a.create(`{apiVersion: v1, kind: Secret, metadata: {name: bootstrap-token-former, namespace: kube-system}, type: bootstrap.kubernetes.io/token}
---
{apiVersion: v1, kind: Secret, type: kubernetes.io/service-account-token, data: {token: Zm9ybWVy},
 metadata: {name: robot, namespace: kube-system, annotations: {kubernetes.io/service-account.name: default}}}`)
	advice.Follow(a.t, while("-n kube-system get secrets", "bootstrap-token-former"), "may be accepted again",
		remedy.RevokeAgain("secret/bootstrap-token-former", "configmap/"+cluster.ExtensionTrust))

	const token = "-n kube-system get secret robot -o jsonpath={.data.token}"
	owner := while(token, "Zm9ybWVy")
	types := owner.Types
	owner.Types = func(words []string) string {
		words[slices.Index(words, "NAMESPACE")], words[slices.Index(words, "NAME")] = "kube-system", "robot"
		return types(words)
	}
	advice.Follow(a.t, owner, "could not be checked", remedy.RenewToken("NAMESPACE", "NAME"))
	stack.Until(a.t, "the Secret has a new token", func() bool { return a.kubectl(token) != "" })
}

// budget has a workload that is a client of the API, and whose budget allows no disruption.
func (a advisedWithAPI) budget() {
	a.create(`{apiVersion: apps/v1, kind: Deployment, metadata: {name: web, namespace: default}, spec: {strategy: {type: Recreate},
 selector: {matchLabels: {app: web}}, template: {metadata: {labels: {app: web}}, spec: {containers: [{name: c, image: "example.com/c:1"}]}}}}
---
{apiVersion: policy/v1, kind: PodDisruptionBudget, metadata: {name: web, namespace: default}, spec: {minAvailable: 1, selector: {matchLabels: {app: web}}}}
---
{apiVersion: rbac.authorization.k8s.io/v1, kind: RoleBinding, metadata: {name: web, namespace: default},
 roleRef: {apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: view}, subjects: [{kind: ServiceAccount, name: default, namespace: default}]}`)
	a.kubectl("rollout status deployment/web")
	clients, err := rotation.New(a.api)
	a.must(err)
	since := time.Now().Add(-time.Minute)
	advice.Follow(a.t, a.person(func() string {
		_, err := clients.RestartClients(a.t.Context(), since, cluster.TierOthers)
		return fmt.Sprint(err)
	}), "would stop 1 of its pods", remedy.RestartWorkload(remedy.Object{Namespace: "default", Type: "deployment", Name: "web"}))
	a.kubectl("rollout status deployment/web")

	a.kubectl("cordon " + workerNode)
	drains := &kubeact.Kube{Clients: a.kube, Timing: wire.Timing{Poll: 200 * time.Millisecond}}
	drain := func() error { // one attempt of the activity
		return fixture.Execute(a.t, nil, func(ctx context.Context) error {
			ctx, cancel := context.WithTimeout(ctx, 5*time.Second)
			defer cancel()
			_, err := drains.DrainNode(ctx, kubeact.DrainNodeInput{Kube: wire.KubeTarget{Ref: fixture.Ref}, Name: workerNode})
			return err
		})
	}
	advice.Follow(a.t, a.person(func() string { return fmt.Sprint(drain()) }), "budget web blocks", remedy.RelaxBudget("default", "web"))
	stack.Until(a.t, "the node is drained", func() bool { return drain() == nil })
	a.kubectl("uncordon " + workerNode)
}
