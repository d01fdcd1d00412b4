package rotation

import (
	"bytes"
	"context"
	"slices"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/clients/kube"
	"github.com/ichor-project/ichor/internal/model/cluster/live"
	"github.com/ichor-project/ichor/internal/secrets"
)

// replacedAt is the annotation with the resource version at which a value of a Secret was replaced. The Secret has it until the pod
// templates of its users do, so that an interrupted call leaves the restarts to the next.
const replacedAt = "ichor.dev/credentials-replaced"

// Credentials is for the secrets that workloads use.
type Credentials struct{ API *kube.Client }

// EnsureCredentials is EnsureSecret for a key that pods read when they start. If it replaces a value, the workloads that name the Secret
// roll out again, once, by their own strategy. It returns these workloads, also if nothing has changed.
func (c Credentials) EnsureCredentials(ctx context.Context, namespace, name, key string, value secrets.Value) ([]live.WorkloadRef, error) {
	op := "ensure key " + key + " of Secret " + namespace + "/" + name
	api, opts := c.API.Clientset.CoreV1().Secrets(namespace), metav1.UpdateOptions{FieldManager: kube.FieldManager}
	s, err := api.Get(ctx, name, metav1.GetOptions{})
	if err = kube.APIError(op, err); fault.Is(err, fault.NotFound) || err == nil && s.Data[key] == nil {
		return nil, c.API.EnsureSecret(ctx, namespace, name, key, value) // pods wait for it
	}
	if want := bytes.TrimRight(value.Reveal(), "\r\n"); err == nil && !bytes.Equal(s.Data[key], want) {
		s.Data[key] = want
		metav1.SetMetaDataAnnotation(&s.ObjectMeta, replacedAt, s.ResourceVersion)
		s, err = api.Update(ctx, s, opts)
		err = retriedConflict(kube.APIError(op, err))
	}
	if err != nil {
		return nil, err
	}
	users, err := c.rollOutUsers(ctx, s)
	if err == nil && s.Annotations[replacedAt] != "" {
		delete(s.Annotations, replacedAt)
		_, err = api.Update(ctx, s, opts)
		err = retriedConflict(kube.APIError(op, err))
	}
	return users, err
}

// retriedConflict makes NotYet of the error of an update that another one has overtaken.
func retriedConflict(err error) error {
	if fault.Is(err, fault.Conflict) {
		return fault.Refine(err, func(f *fault.Error) { f.Kind = fault.NotYet })
	}
	return err
}

// rollOutUsers copies the annotation of a Secret, if it has one, to the workloads that name it, and returns these.
func (c Credentials) rollOutUsers(ctx context.Context, s *corev1.Secret) (users []live.WorkloadRef, _ error) {
	stamp := s.Annotations[replacedAt]
	all, err := Client{all: c.API.Clientset}.workloads(ctx, s.Namespace)
	for _, w := range all {
		if !namesSecret(w.pods.Spec, s.Name) {
			continue
		}
		if users = append(users, w.ref); stamp != "" && w.pods.Annotations[replacedAt] != stamp {
			if err := kube.APIError("restart "+w.ref.String(), w.patch(ctx, annotatePods(replacedAt, stamp))); err != nil && !fault.Is(err, fault.NotFound) {
				return nil, err
			}
		}
	}
	return users, err
}

func namesSecret(pod corev1.PodSpec, name string) bool {
	inVolume := func(v corev1.Volume) bool {
		return v.Secret != nil && v.Secret.SecretName == name || v.Projected != nil &&
			slices.ContainsFunc(v.Projected.Sources, func(s corev1.VolumeProjection) bool { return s.Secret != nil && s.Secret.Name == name })
	}
	inVariable := func(e corev1.EnvVar) bool {
		return e.ValueFrom != nil && e.ValueFrom.SecretKeyRef != nil && e.ValueFrom.SecretKeyRef.Name == name
	}
	inContainer := func(c corev1.Container) bool {
		return slices.ContainsFunc(c.Env, inVariable) ||
			slices.ContainsFunc(c.EnvFrom, func(e corev1.EnvFromSource) bool { return e.SecretRef != nil && e.SecretRef.Name == name })
	}
	return slices.ContainsFunc(pod.Volumes, inVolume) || slices.ContainsFunc(slices.Concat(pod.InitContainers, pod.Containers), inContainer)
}
