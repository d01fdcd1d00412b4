//go:build systems

package roles

import (
	"encoding/xml"
	"net/url"
	"path"
	"slices"
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/resource"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/testsuite/e2e"
	"github.com/ichor-project/ichor/testsuite/stack"
)

// TestRolesOfAClusterWithSharedOnes takes a cluster with a volume from the worker's instance profile to IRSA, as its account allows more.
func TestRolesOfAClusterWithSharedOnes(t *testing.T) {
	t.Parallel()
	const name, shared = "shop", stack.Profile
	s := e2e.Start(t, e2e.Options{Cloud: "aws", OwnAPIServers: true, Settings: map[string]string{"ICHOR_AWS_CONTROL_PLANE_PROFILE": ""}})
	must(s, s.AllowAWSRoles(t.Context(), false))
	spec := withDriver(s, name)
	spec.Spec.IAM.Roles = cluster.RolesShared
	s.Ichor(e2e.OK, nil, "apply", "-f", s.Write(spec), "--yes")
	machines, boots, former := s.MachinesOf(name), s.AllBoots(name), token(s, name, controller)
	volume, foreign := addVolume(s, name, nil), addVolume(s, name, volumeOf("other"))
	snapshot, err := s.AddSnapshot(t.Context(), volume, nil)
	must(s, err)

	spec.Spec.IAM.Roles = ""
	file := s.Write(spec)
	s.Ichor(e2e.OK, []string{"spec.iam.roles", "lose the policies that you gave the worker's instance profile"}, "plan", "-f", file)
	s.Ichor(e2e.OK, []string{"has no roles of its own", "ichor-roles and ichor-boundary", "worker nodes keep the role"}, "apply", "-f", file, "--yes")
	s.Ichor(e2e.OK, nil, "scale", name+"/general", "--to", "2", "--wait")
	if got := profiles(s); !slices.Equal(got, []string{"", shared, shared}) || !driverIsAttached(s, shared) {
		t.Errorf("without the policy for roles, a new worker node is to have no profile, and control planes the driver's policy: %q", got)
	}

	must(s, s.AllowAWSRoles(t.Context(), true))
	must(s, s.SetAWS(t.Context(), "blockPublicPolicy", true))
	s.Ichor(e2e.OK, []string{"has no OIDC issuer", "forbids public buckets"}, "apply", "-f", file, "--yes")
	got := profiles(s)
	planes, workers := got[0], got[1]
	if !strings.Contains(planes, "control-planes") || !strings.Contains(workers, "workers") || got[2] != workers || driverIsAttached(s, shared) {
		t.Fatalf("the machines lack their own roles, or the shared one keeps the driver's policy: %q", got)
	}
	own := tagsOf(s, volume)
	if !mayAttach(s, planes, own) || mayAttach(s, workers, own) || controllerRole(s, name) != "" || mayAttach(s, planes, tagsOf(s, foreign)) ||
		tagsOf(s, snapshot)["ichor/volumes-of"] != name {
		t.Errorf("without an issuer, only control planes are to reach the volume with the tags %v, and its snapshot", own)
	}

	must(s, s.SetAWS(t.Context(), "blockPublicPolicy", false))
	s.Ichor(e2e.OK, nil, "apply", "-f", file, "--yes")
	role := controllerRole(s, name)
	wantSTS(s, "the controller", token(s, name, controller, forSTS), role, "")
	if wantAccepted(s, name, former); !mayAttach(s, role, own) || mayAttach(s, planes, own) {
		t.Error("with an issuer, only the controller is to reach the volume")
	}
	for node, was := range machines {
		if is := s.MachinesOf(name)[node]; is.ID != was.ID || !slices.Equal(s.AllBoots(name)[node], boots[node]) {
			t.Errorf("%s was replaced or rebooted", node)
		}
	}
	s.Ichor(e2e.OK, nil, "delete", name, "--yes")
	a := s.Account()
	if len(slices.Concat(a.Kind(stack.Roles), a.Kind(stack.InstanceProfiles), a.Kind(stack.OIDCProviders), a.Kind(stack.Buckets))) > 0 {
		t.Errorf("left: %s", a)
	}
}

func ask(s *e2e.System, action string, params url.Values, into any) {
	s.T.Helper()
	body, err := s.EC2(s.T.Context(), action, params)
	must(s, err)
	must(s, xml.Unmarshal(body, into))
}

// profiles returns the names of the instance profiles of all machines, sorted.
func profiles(s *e2e.System) (out []string) {
	s.T.Helper()
	var all struct {
		Instances []struct {
			Profile string `xml:"iamInstanceProfile>arn"`
		} `xml:"reservationSet>item>instancesSet>item"`
	}
	ask(s, "DescribeInstances", url.Values{}, &all)
	for _, i := range all.Instances {
		out = append(out, strings.Trim(path.Base(i.Profile), "."))
	}
	slices.Sort(out)
	return out
}

func driverIsAttached(s *e2e.System, role string) bool {
	s.T.Helper()
	body, err := s.IAM(s.T.Context(), "ListAttachedRolePolicies", url.Values{"RoleName": {role}})
	must(s, err)
	return strings.Contains(string(body), "AmazonEBSCSIDriverPolicy")
}

func tagsOf(s *e2e.System, id string) map[string]string {
	s.T.Helper()
	all := s.Account().Resources
	return all[slices.IndexFunc(all, func(r stack.Resource) bool { return r.ID == id })].Tags
}

// addVolume creates a volume, and a PersistentVolume for it.
func addVolume(s *e2e.System, name string, tags map[string]string) string {
	s.T.Helper()
	id, err := s.AddVolume(s.T.Context(), tags)
	must(s, err)
	_, err = s.Kube(name).CoreV1().PersistentVolumes().Create(s.T.Context(), &corev1.PersistentVolume{
		ObjectMeta: metav1.ObjectMeta{Name: id},
		Spec: corev1.PersistentVolumeSpec{
			AccessModes: []corev1.PersistentVolumeAccessMode{corev1.ReadWriteOnce}, Capacity: corev1.ResourceList{"storage": resource.MustParse("1Gi")},
			PersistentVolumeSource: corev1.PersistentVolumeSource{CSI: &corev1.CSIPersistentVolumeSource{Driver: "ebs.csi.aws.com", VolumeHandle: id}},
		},
	}, metav1.CreateOptions{})
	must(s, err)
	return id
}
