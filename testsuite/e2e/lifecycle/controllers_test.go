//go:build systems

package lifecycle

import (
	"context"
	"net/http"
	"slices"
	"testing"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/resource"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/ichor-project/ichor/testsuite/e2e"
	"github.com/ichor-project/ichor/testsuite/stack"
)

// TestDeleteWhatControllersMade deletes a cluster with a Service of the type LoadBalancer and two volumes. The test does what the cloud's
// controllers would do.
func TestDeleteWhatControllersMade(t *testing.T) {
	t.Parallel()
	const name = "shop"
	s := e2e.Start(t, e2e.Options{Cloud: "cloudscale"})
	s.Ichor(e2e.OK, nil, "provision", "-f", s.Write(s.Spec(name)))
	service, err := s.Kube(name).CoreV1().Services(metav1.NamespaceDefault).Create(t.Context(), &corev1.Service{
		ObjectMeta: metav1.ObjectMeta{Name: "web"},
		Spec:       corev1.ServiceSpec{Type: corev1.ServiceTypeLoadBalancer, Ports: []corev1.ServicePort{{Port: 80}}},
	}, metav1.CreateOptions{})
	if err != nil {
		t.Fatal(err)
	}
	makeInCloud(s, "load-balancers", map[string]any{"name": "k8s-service-" + service.UID, "flavor": "lb-standard"})
	data, kept := provisionVolume(s, name, "data", corev1.PersistentVolumeReclaimDelete), provisionVolume(s, name, "kept", corev1.PersistentVolumeReclaimRetain)

	s.Ichor(e2e.OK, []string{"default/data", "ichor delete " + name + " --delete-volumes", "default/kept", "Retain"}, "delete", name, "--yes")
	wantOnly(s, data, kept)
	s.Ichor(e2e.OK, nil, "delete", name, "--yes", "--delete-volumes")
	wantOnly(s, kept)
}

// makeInCloud creates a resource without tags, and returns its id.
func makeInCloud(s *e2e.System, kind string, fields map[string]any) string {
	s.T.Helper()
	var made struct{ UUID string }
	fields["zone"] = s.Provider.Zones[0]
	if err := s.Cloud(s.T.Context(), http.MethodPost, "v1/"+kind, fields, &made); err != nil {
		s.T.Fatal(err)
	}
	return made.UUID
}

// provisionVolume gives a new claim a volume, as the CSI driver does, and returns the id of that.
func provisionVolume(s *e2e.System, name, claimName string, policy corev1.PersistentVolumeReclaimPolicy) string {
	s.T.Helper()
	const driver = "csi.cloudscale.ch"
	core, size := s.Kube(name).CoreV1(), corev1.ResourceList{corev1.ResourceStorage: resource.MustParse("1Gi")}
	modes := []corev1.PersistentVolumeAccessMode{corev1.ReadWriteOnce}
	claim, err := core.PersistentVolumeClaims(metav1.NamespaceDefault).Create(s.T.Context(), &corev1.PersistentVolumeClaim{
		ObjectMeta: metav1.ObjectMeta{Name: claimName},
		Spec:       corev1.PersistentVolumeClaimSpec{AccessModes: modes, Resources: corev1.VolumeResourceRequirements{Requests: size}},
	}, metav1.CreateOptions{})
	if err != nil {
		s.T.Fatal(err)
	}
	volume := "pvc-" + string(claim.UID)
	id := makeInCloud(s, "volumes", map[string]any{"name": volume, "size_gb": 1})
	if _, err := core.PersistentVolumes().Create(s.T.Context(), &corev1.PersistentVolume{
		ObjectMeta: metav1.ObjectMeta{Name: volume, Annotations: map[string]string{"pv.kubernetes.io/provisioned-by": driver}},
		Spec: corev1.PersistentVolumeSpec{
			AccessModes: modes, Capacity: size, PersistentVolumeReclaimPolicy: policy,
			ClaimRef:               &corev1.ObjectReference{Namespace: claim.Namespace, Name: claim.Name, UID: claim.UID},
			PersistentVolumeSource: corev1.PersistentVolumeSource{CSI: &corev1.CSIPersistentVolumeSource{Driver: driver, VolumeHandle: id}},
		},
	}, metav1.CreateOptions{}); err != nil {
		s.T.Fatal(err)
	}
	stack.Eventually(s.T, volume+" is bound", func(ctx context.Context) error {
		v, err := core.PersistentVolumes().Get(ctx, volume, metav1.GetOptions{})
		if err == nil {
			v.Status.Phase = corev1.VolumeBound
			_, err = core.PersistentVolumes().UpdateStatus(ctx, v, metav1.UpdateOptions{})
		}
		return err
	})
	return id
}

// wantOnly requires that the account has these volumes and nothing else.
func wantOnly(s *e2e.System, volumes ...string) {
	s.T.Helper()
	a := s.Account()
	left := slices.DeleteFunc(a.Kind("volumes"), func(r stack.Resource) bool { return !slices.Contains(volumes, r.ID) })
	if a.Count != len(volumes) || len(left) != len(volumes) {
		s.T.Fatalf("want only the volumes %v, have: %s", volumes, a)
	}
}
