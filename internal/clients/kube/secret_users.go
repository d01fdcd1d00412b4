package kube

import (
	"bytes"
	"context"
	"encoding/json"
	"slices"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/model/cluster/live"
	"github.com/ichor-project/ichor/internal/secrets"
)

// replacedAt is the annotation with the resource version at which a value of a Secret was replaced. The Secret has it until the pod
// templates of its users do, so that an interrupted call leaves the restarts to the next.
const replacedAt = "ichor.dev/credentials-replaced"

// EnsureCredentials is EnsureSecret for a key that pods read when they start. If it replaces a value, the workloads that name the Secret
// roll out again, once, by their own strategy. It returns these workloads, also if nothing has changed.
func (c *Client) EnsureCredentials(ctx context.Context, namespace, name, key string, value secrets.Value) ([]live.WorkloadRef, error) {
	op := "ensure key " + key + " of " + describe("Secret", namespace, name)
	api, opts := c.all.CoreV1().Secrets(namespace), metav1.UpdateOptions{FieldManager: FieldManager}
	s, err := api.Get(ctx, name, metav1.GetOptions{})
	if err = apiError(op, err); fault.Is(err, fault.NotFound) || err == nil && s.Data[key] == nil {
		return nil, c.EnsureSecret(ctx, namespace, name, key, value) // pods wait for it
	}
	if want := bytes.TrimRight(value.Reveal(), "\r\n"); err == nil && !bytes.Equal(s.Data[key], want) {
		s.Data[key] = want
		metav1.SetMetaDataAnnotation(&s.ObjectMeta, replacedAt, s.ResourceVersion)
		s, err = api.Update(ctx, s, opts)
		err = retriedConflict(apiError(op, err))
	}
	if err != nil {
		return nil, err
	}
	users, err := c.rollOutUsers(ctx, s)
	if err == nil && s.Annotations[replacedAt] != "" {
		delete(s.Annotations, replacedAt)
		_, err = api.Update(ctx, s, opts)
		err = retriedConflict(apiError(op, err))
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
func (c *Client) rollOutUsers(ctx context.Context, s *corev1.Secret) (users []live.WorkloadRef, _ error) {
	stamp := s.Annotations[replacedAt]
	body, err := json.Marshal(map[string]any{"spec": map[string]any{"template": map[string]any{
		"metadata": map[string]any{"annotations": map[string]string{replacedAt: stamp}},
	}}})
	if err != nil {
		return nil, fault.Wrap(fault.Internal, "restart workloads", err)
	}
	all, err := Rotation{all: c.all}.workloads(ctx, s.Namespace)
	for _, w := range all {
		if !namesSecret(w.pods.Spec, s.Name) {
			continue
		}
		if users = append(users, w.ref); stamp != "" && w.pods.Annotations[replacedAt] != stamp {
			if err := apiError("restart "+w.ref.String(), w.patch(ctx, body)); err != nil && !fault.Is(err, fault.NotFound) {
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
