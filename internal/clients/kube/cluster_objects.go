package kube

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"slices"
	"strings"
	"unicode/utf8"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/dynamic"
	"k8s.io/client-go/kubernetes"
	clientcorev1 "k8s.io/client-go/kubernetes/typed/core/v1"
	"k8s.io/client-go/rest"
	"k8s.io/client-go/tools/clientcmd"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/model/cluster"
)

// ClusterObject is a custom resource of kind Cluster: the spec of a cluster, and what Ichor has made of it.
type ClusterObject struct {
	metav1.ObjectMeta `json:"metadata"`
	// Spec is that of cluster.Cluster, as people wrote it.
	Spec   json.RawMessage `json:"spec"`
	Status ClusterStatus   `json:"status"`
}

// ClusterStatus is the status of a Cluster object. Every field is written each time, so that none keeps an old value.
type ClusterStatus struct {
	// ObservedGeneration is that of the spec which the conditions are about.
	ObservedGeneration int64 `json:"observedGeneration"`
	// LastCheckTime is when a worker has last found all this true. Nothing else shows that no worker runs.
	LastCheckTime metav1.Time `json:"lastCheckTime,omitzero"`
	// Phase is that of the cluster, as ichor status shows it.
	Phase string `json:"phase"`
	// Endpoint is the URL of the cluster's Kubernetes API.
	Endpoint string `json:"endpoint"`
	// KubernetesVersion and TalosVersion are those that the cluster got last.
	KubernetesVersion string `json:"kubernetesVersion"`
	TalosVersion      string `json:"talosVersion"`
	// Conditions are Ready, Reconciling and Stalled, with the meanings that Flux and Argo CD know, Drifted, and those of package health.
	Conditions []metav1.Condition `json:"conditions"`
}

// ClusterObjects are the Cluster objects in one namespace. Their clusters are others than the one whose API has them.
type ClusterObjects struct {
	// Namespace has the objects.
	Namespace string
	objects   dynamic.ResourceInterface
	events    clientcorev1.EventInterface
	discovery rest.Interface
}

// OpenClusterObjects finds the Kubernetes API by the usual rules: $KUBECONFIG, ~/.kube/config, or the service account
// of the pod. It does not connect. Error: Invalid when there is none.
func OpenClusterObjects(namespace string) (*ClusterObjects, error) {
	const op = "find the Kubernetes API with the Cluster objects"
	cfg, err := clientcmd.NewNonInteractiveDeferredLoadingClientConfig(clientcmd.NewDefaultClientConfigLoadingRules(), nil).ClientConfig()
	if err != nil {
		return nil, fault.Wrap(fault.Invalid, op, err)
	}
	cfg.UserAgent, cfg.QPS, cfg.WarningHandler = FieldManager, -1, rest.NoWarnings{}
	all, err := kubernetes.NewForConfig(cfg)
	if err != nil {
		return nil, fault.Wrap(fault.Invalid, op, err)
	}
	dyn, err := dynamic.NewForConfig(cfg)
	if err != nil {
		return nil, fault.Wrap(fault.Invalid, op, err)
	}
	group, version, _ := strings.Cut(cluster.APIVersion, "/")
	return &ClusterObjects{
		Namespace: namespace, events: all.CoreV1().Events(namespace), discovery: all.Discovery().RESTClient(),
		objects: dyn.Resource(schema.GroupVersionResource{Group: group, Version: version, Resource: "clusters"}).Namespace(namespace),
	}, nil
}

// Get reads an object.
func (o *ClusterObjects) Get(ctx context.Context, name string) (*ClusterObject, error) {
	op := "read Cluster " + name
	ctx, cancel := context.WithTimeout(ctx, DefaultTimeout)
	defer cancel()
	raw, err := o.objects.Get(ctx, name, metav1.GetOptions{})
	if err != nil {
		return nil, APIError(op, err)
	}
	return clusterObject(op, raw)
}

func clusterObject(op string, raw *unstructured.Unstructured) (*ClusterObject, error) {
	body, err := raw.MarshalJSON()
	if err != nil {
		return nil, fault.Wrap(fault.Internal, op, err)
	}
	var out ClusterObject
	if json.Unmarshal(body, &out) != nil {
		return nil, fault.New(fault.Invalid, op, "it cannot be decoded; its CustomResourceDefinition may be of another version")
	}
	return &out, nil
}

// DefinitionEnds reports whether the CustomResourceDefinition is being deleted, and with it every object. It asks the API's discovery, which
// needs no permission and then lacks the verb create. That follows the definition asynchronously.
func (o *ClusterObjects) DefinitionEnds(ctx context.Context) (bool, error) {
	ctx, cancel := context.WithTimeout(ctx, DefaultTimeout)
	defer cancel()
	var list metav1.APIResourceList
	if err := o.discovery.Get().AbsPath("/apis", cluster.APIVersion).Do(ctx).Into(&list); err != nil {
		return false, APIError("discover "+cluster.APIVersion, err)
	}
	creates := func(r metav1.APIResource) bool { return r.Name == "clusters" && slices.Contains(r.Verbs, "create") }
	return !slices.ContainsFunc(list.APIResources, creates), nil
}

// SetFinalizers replaces the finalizers of an object and returns it. Conflict when it has changed since it was read.
func (o *ClusterObjects) SetFinalizers(ctx context.Context, of *ClusterObject, finalizers []string) (*ClusterObject, error) {
	return o.patch(ctx, of, map[string]any{"metadata": map[string]any{"resourceVersion": of.ResourceVersion, "finalizers": finalizers}})
}

// SetStatus writes the status of an object. Conflict when it has changed since it was read.
func (o *ClusterObjects) SetStatus(ctx context.Context, of *ClusterObject, status ClusterStatus) error {
	_, err := o.patch(ctx, of, map[string]any{"metadata": map[string]any{"resourceVersion": of.ResourceVersion}, "status": status}, "status")
	return err
}

func (o *ClusterObjects) patch(ctx context.Context, of *ClusterObject, change any, subresource ...string) (*ClusterObject, error) {
	op := "change Cluster " + of.Name
	body, err := json.Marshal(change)
	if err != nil {
		return nil, fault.Wrap(fault.Internal, op, err)
	}
	ctx, cancel := context.WithTimeout(ctx, DefaultTimeout)
	defer cancel()
	raw, err := o.objects.Patch(ctx, of.Name, types.MergePatchType, body, metav1.PatchOptions{FieldManager: FieldManager}, subresource...)
	if err != nil {
		return nil, APIError(op, err)
	}
	return clusterObject(op, raw)
}

// maxEventMessage is the longest message that the API accepts in events of each version.
const maxEventMessage = 1024

// Emit records an event of an object. With the same key it does so once.
func (o *ClusterObjects) Emit(ctx context.Context, of *ClusterObject, key string, warning bool, reason, message string) error {
	ctx, cancel := context.WithTimeout(ctx, DefaultTimeout)
	defer cancel()
	kind, now := corev1.EventTypeNormal, metav1.Now()
	if warning {
		kind = corev1.EventTypeWarning
	}
	if len(message) > maxEventMessage {
		end := maxEventMessage - len("…")
		for !utf8.RuneStart(message[end]) {
			end--
		}
		message = message[:end] + "…"
	}
	sum := sha256.Sum256([]byte(string(of.UID) + "/" + key))
	_, err := o.events.Create(ctx, &corev1.Event{
		ObjectMeta: metav1.ObjectMeta{Namespace: o.Namespace, Name: of.Name + "." + hex.EncodeToString(sum[:8])},
		InvolvedObject: corev1.ObjectReference{
			APIVersion: cluster.APIVersion, Kind: cluster.Kind, Namespace: o.Namespace, Name: of.Name, UID: of.UID, ResourceVersion: of.ResourceVersion,
		},
		Type: kind, Reason: reason, Message: message, Source: corev1.EventSource{Component: "ichor-worker"}, FirstTimestamp: now, LastTimestamp: now, Count: 1,
	}, metav1.CreateOptions{})
	if apierrors.IsAlreadyExists(err) {
		return nil
	}
	op := "record an event of Cluster " + of.Name
	if apierrors.HasStatusCause(err, corev1.NamespaceTerminatingCause) {
		return &fault.Error{Kind: fault.Unauthorized, Reason: fault.NamespaceDeleted, Op: op, Message: "its namespace is being deleted"}
	}
	return APIError(op, err)
}
