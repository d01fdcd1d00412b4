package kube

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"strings"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/dynamic"
	"k8s.io/client-go/kubernetes/scheme"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/base/remedy"
	"github.com/ichor-project/ichor/internal/model/cluster/live"
)

// Refusal is the error for a valid object that the API server refuses as a change of the one in the cluster.
type Refusal struct {
	Err error
	// Immutable says that the object could not be replaced, either. Otherwise the cause is a field that the apply does not remove.
	Immutable bool
	// Advice says what to do. Each command in it has passed a dry run, and is the remedy of Err.
	Advice string
}

// refuse returns the Refusal whose advice is some words and a command, which may be empty.
func refuse(err error, immutable bool, words string, r remedy.Remedy) error {
	if f, ok := errors.AsType[*fault.Error](err); ok {
		f.Remedy = r
	}
	return &Refusal{Err: err, Immutable: immutable, Advice: words + string(r)}
}

func (r *Refusal) Error() string { return r.Err.Error() + "; " + r.Advice }

// Unwrap returns the answer of the API server, which is Invalid.
func (r *Refusal) Unwrap() error { return r.Err }

// FailsValidation reports whether an error is about the schema or the rules of an object's kind. Other refusals are those of admission, which
// may depend on other objects.
func FailsValidation(err error) bool {
	status := fault.HTTPStatusOf(err)
	return fault.Is(err, fault.Invalid) && (status == http.StatusUnprocessableEntity || status == http.StatusInternalServerError)
}

// refusal is APIError for the answer to an apply. It finds the cause of a refusal by dry runs, and returns a Refusal if the object could be
// created as it is.
func (m *Manifests) refusal(ctx context.Context, op string, resource dynamic.ResourceInterface, obj *unstructured.Unstructured, answer error) error {
	err := APIError(op, answer)
	if !apierrors.IsInvalid(answer) {
		return err
	}
	dry := []string{metav1.DryRunAll}
	if _, created := resource.Create(ctx, obj, metav1.CreateOptions{DryRun: dry}); !apierrors.IsAlreadyExists(created) { // its name is checked last
		return err
	}
	var live *unstructured.Unstructured
	var replaced error
	for range diffAttempts {
		if live, replaced = resource.Get(ctx, obj.GetName(), metav1.GetOptions{}); replaced != nil {
			return err
		}
		whole := obj.DeepCopy()
		whole.SetResourceVersion(live.GetResourceVersion())
		if _, replaced = resource.Update(ctx, whole, metav1.UpdateOptions{DryRun: dry}); !apierrors.IsConflict(replaced) {
			break
		}
	}
	switch {
	case replaced == nil:
		words, r := removeLeftover(ctx, resource, obj, answer)
		return refuse(err, false, "the object in the cluster has a field that conflicts with this change; "+words, r)
	case apierrors.IsInvalid(replaced):
		words, r := "revert the change of that field", recreate(live, m.Keeps(ctx))
		if r != "" {
			words += ", or delete the object so that it is created again; to delete it, run: "
		}
		return refuse(err, true, words, r)
	}
	return err
}

// recreate says how an object is deleted so that it can be created again; empty if that may lose data. An operator may delete data with a
// custom resource.
func recreate(live *unstructured.Unstructured, keeps KeepReason) remedy.Remedy {
	if live.GetKind() == "StatefulSet" && live.GetAPIVersion() == "apps/v1" {
		return remedy.RecreateStatefulSet(Named(live))
	}
	if live.GetKind() == "Secret" || !scheme.Scheme.Recognizes(live.GroupVersionKind()) {
		return ""
	}
	if why, err := keeps(live); why != "" || err != nil {
		return ""
	}
	return remedy.Recreate(Named(live))
}

// removeLeftover says how to remove fields that are defaults or of another client. Most belong to another value of a field "type" beside
// them, which has to change with them. No other value is shown, since it may be secret.
func removeLeftover(ctx context.Context, resource dynamic.ResourceInterface, obj *unstructured.Unstructured, answer error) (string, remedy.Remedy) {
	patch := map[string]any{}
	var status apierrors.APIStatus
	if errors.As(answer, &status) && status.Status().Details != nil {
		for _, c := range status.Status().Details.Causes {
			path := strings.Split(c.Field, ".")
			_, wanted, _ := unstructured.NestedFieldNoCopy(obj.Object, path...)
			beside := append(path[:len(path)-1:len(path)-1], "type")
			if kind, has, _ := unstructured.NestedString(obj.Object, beside...); has && !wanted && !strings.Contains(c.Field, "[") {
				_ = errors.Join(unstructured.SetNestedField(patch, nil, path...), unstructured.SetNestedField(patch, kind, beside...)) // the dry run decides
			}
		}
	}
	if body, _ := json.Marshal(patch); len(patch) > 0 { // texts always encode
		if _, err := resource.Patch(ctx, obj.GetName(), types.MergePatchType, body, metav1.PatchOptions{DryRun: []string{metav1.DryRunAll}}); err == nil {
			return "to remove it, run: ", remedy.PatchLeftover(Named(obj), string(body))
		}
	}
	return "make the change there, and remove that field: ", remedy.EditLeftover(Named(obj))
}

// dryRunProblem describes the refusal of an object's dry run, which is Invalid.
//
// Vendor text: policies, by default, and many webhooks deny with the status of an invalid object.
func dryRunProblem(err error) *live.DryRunProblem {
	out := &live.DryRunProblem{Cause: live.DeniedByAdmission, Message: fmt.Sprintf("%.1500s", err)}
	switch status := fault.HTTPStatusOf(err); {
	case strings.Contains(out.Message, " denied request: "), strings.Contains(out.Message, " denied the request"):
	case status == http.StatusUnprocessableEntity:
		out.Cause = live.FailsValidation
	case status == http.StatusInternalServerError:
		out.Cause = live.FailsSchema
	}
	return out
}

// notServed describes an object whose version of its kind the API server does not serve.
func notServed(mapper meta.RESTMapper, obj *unstructured.Unstructured) *live.DryRunProblem {
	kind := obj.GroupVersionKind()
	out := &live.DryRunProblem{
		Cause: live.KindNotDefined, Message: fmt.Sprintf("%s: the cluster does not serve %s in %s; ", KeyOf(obj), kind.Kind, obj.GetAPIVersion()),
	}
	remedy := "add its CustomResourceDefinition, in a manifest or an addon"
	if scheme.Scheme.IsGroupRegistered(kind.Group) || !strings.Contains(kind.Group, ".") {
		out.Cause, remedy = live.APINotServed, "correct its apiVersion and kind, or remove it"
	}
	if other, err := mapper.RESTMapping(kind.GroupKind()); err == nil {
		remedy = "convert it to " + other.GroupVersionKind.GroupVersion().String()
	}
	out.Message += remedy
	return out
}
