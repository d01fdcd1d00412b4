package kube

import (
	"net/http"
	"testing"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/ichor-project/ichor/internal/model/cluster/live"
)

// A denial with the status of an invalid object is one of admission, which another part of a change may resolve.
func TestDenialsAreOfAdmission(t *testing.T) {
	for message, want := range map[string]live.DryRunCause{
		`configmaps "a" is forbidden: ValidatingAdmissionPolicy 'p' with binding 'b' denied request: no`: live.DeniedByAdmission,
		`admission webhook "w.example.com" denied the request: Thing "a" is invalid`:                     live.DeniedByAdmission,
		`Job.batch "a" is invalid: spec.template: Invalid value: {}: field is immutable`:                 live.FailsValidation,
	} {
		answer := &apierrors.StatusError{ErrStatus: metav1.Status{Code: http.StatusUnprocessableEntity, Reason: metav1.StatusReasonInvalid, Message: message}}
		if got := dryRunProblem(APIError("compare", answer)).Cause; got != want {
			t.Errorf("%s: %s, want %s", message, got, want)
		}
	}
}
