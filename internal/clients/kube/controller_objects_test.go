package kube

import (
	"testing"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/dynamic/fake"
	"k8s.io/client-go/kubernetes/scheme"

	"github.com/ichor-project/ichor/internal/model/cluster"
)

// Storage classes with the provisioner kubernetes.io/aws-ebs make such volumes. The driver's role has to reach them, and no deletion may take them.
func TestVolumesInTheFormerFormOfEBS(t *testing.T) {
	old := &corev1.PersistentVolume{ObjectMeta: metav1.ObjectMeta{Name: "old"}}
	old.Spec.AWSElasticBlockStore = &corev1.AWSElasticBlockStoreVolumeSource{VolumeID: "aws://eu-central-1a/vol-1"}
	objects := CloudObjects{dynamic: fake.NewSimpleDynamicClient(scheme.Scheme, old)}
	ebs, other := cluster.Controllers{VolumeDriver: "ebs.csi.aws.com", InTreeEBS: true}, cluster.Controllers{VolumeDriver: "csi.cloudscale.ch"}
	if got, err := objects.driverVolumes(t.Context(), ebs); err != nil || len(got) != 1 || got[0].Handle != "vol-1" || got[0].Provisioned {
		t.Errorf("of that driver: %+v, %v", got, err)
	}
	if got, err := objects.driverVolumes(t.Context(), other); err != nil || len(got) > 0 {
		t.Errorf("of another driver: %+v, %v", got, err)
	}
}
