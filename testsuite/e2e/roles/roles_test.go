//go:build systems

package roles

import (
	"strings"
	"testing"

	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/testsuite/e2e"
	"github.com/ichor-project/ichor/testsuite/stack"
)

// TestRolesOfServiceAccounts creates two clusters in an account without a shared instance profile.
func TestRolesOfServiceAccounts(t *testing.T) {
	t.Parallel()
	s := e2e.Start(t, e2e.Options{Cloud: "aws", Settings: map[string]string{"ICHOR_AWS_INSTANCE_PROFILE": "", "ICHOR_AWS_CONTROL_PLANE_PROFILE": ""}})
	shop, other := withDriver(s, "shop"), withDriver(s, "other")
	other.Spec.Talos.Version, other.Spec.Kubernetes.Version, other.Spec.NodeGroups[0].Count = e2e.OldTalos, e2e.OldKubernetes, new(0)
	other.Spec.NodeGroups[0].Min = 0
	shop.Spec.IAM.ServiceAccounts = []cluster.ServiceAccount{{
		Namespace: "kube-system", Name: "web", Allow: []cluster.Permission{{Actions: []string{"s3:GetObject", "ec2:AttachVolume"}, Resources: []string{"*"}}},
	}}
	second, file := s.Background("apply", "-f", s.Write(other), "--yes"), s.Write(shop)
	s.Ichor(e2e.OK, []string{"is ready"}, "apply", "-f", file, "--yes")
	s.CheckResult(<-second, e2e.OK, nil, "the other cluster")

	role, web := controllerRole(s, "shop"), admitted(s, "shop", "web")
	old := token(s, "shop", controller, forSTS)
	wantSTS(s, "the controller", old, role, "")
	wantSTS(s, "the controller, with a token for Kubernetes,", token(s, "shop", controller), role, "InvalidIdentityToken")
	wantSTS(s, "another service account", token(s, "shop", "web", forSTS), role, "AccessDenied")
	wantSTS(s, "the controller of another cluster", token(s, "other", controller, forSTS), role, "AccessDenied")
	wantSTS(s, "the controller of another cluster", token(s, "other", controller, forSTS), controllerRole(s, "other"), "")
	if !mayAttach(s, role, volumeOf("shop")) || mayAttach(s, role, volumeOf("other")) || mayAttach(s, role, nil) {
		t.Error("the controller's role is not limited to the volumes of its cluster")
	}

	own := roleIn(s, web, web.Containers[0])
	if own == "" || own == role || roleIn(s, web, web.InitContainers[0]) != own || web.Containers[0].Env[0].Value != "us-east-1" {
		t.Errorf("a pod of the spec's service account lacks its role, or its own region: %+v", web)
	}
	wantSTS(s, "the spec's service account", token(s, "shop", "web", forSTS), own, "")
	if mayAttach(s, own, volumeOf("other")) {
		t.Error("a spec can grant the volumes of another cluster")
	}
	if plain := admitted(s, "shop", "plain"); roleIn(s, plain, plain.Containers[0]) != "" {
		t.Errorf("a pod of another service account has a role: %+v", plain)
	}
	s.Ichor(e2e.OK, []string{"nothing was changed", "the permissions boundary keeps role", "from s3:GetObject;"}, "apply", "-f", file, "--yes")
	s.Ichor(e2e.OK, []string{own, role}, "status", "shop")

	s.Ichor(e2e.OK, nil, "rotate", "shop", "service-account-key", "--pause-before-signing", "--old-tokens", "1s", "--yes", "--detach")
	s.Until("the rotation has paused", func() bool { return strings.Contains(s.Ichor(e2e.OK, nil, "status", "shop").Stdout, "paused as asked") })
	wantSTS(s, "the controller, during a rotation,", old, role, "")
	s.Ichor(e2e.OK, nil, "resume", "shop")
	s.Ichor(e2e.OK, nil, "watch", "shop")
	wantSTS(s, "the controller, with the new key,", token(s, "shop", controller, forSTS), role, "")
	wantSTS(s, "the controller, with the former key,", old, role, "InvalidIdentityToken")

	s.Ichor(e2e.OK, nil, "delete", "shop", "--yes")
	a := s.Account()
	if len(a.Kind(stack.Roles)) != 3 || len(a.Kind(stack.OIDCProviders)) != 1 || len(a.Kind(stack.Buckets)) != 1 {
		t.Errorf("want only what the other cluster has: %s", a)
	}
	s.Ichor(e2e.OK, nil, "delete", "other", "--yes")
	s.WantEmpty()
	s.Ichor(e2e.OK, []string{"backups/shop/"}, "backups", "shop", "-o", "json")
}
