package lives

import (
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/ichor-project/ichor/testsuite/charts"
	"github.com/ichor-project/ichor/testsuite/lives/world"
)

const (
	ownPolicy  = "arn:aws:iam::123456789012:policy/own"
	ebs        = "aws-ebs-csi-driver"
	ebsPolicy  = "service-role/AmazonEBSCSIDriverPolicy"
	ebsRole    = "demo/kube-system/ebs-csi-controller-sa"
	planesRole = "demo/controlplane"
)

var roleActivities = []string{"PublishIssuer", "GrantRoles"}

func hasPolicy(role, policy string) func(*initial) bool {
	return func(s *initial) bool { return slices.Contains(s.world.Roles()[role], policy) }
}

// withDriver adds the preset of the EBS driver to the spec.
func (s *initial) withDriver() {
	s.must(os.WriteFile("driver.tgz", charts.EBSDriver().Archive, 0o600))
	s.set("addons: [{preset: " + ebs + ", chart: {file: driver.tgz}}]")
}

// wantRoles wants the roles of control planes and worker nodes, the only role with the driver's permissions, and its controller to use that.
func (s *initial) wantRoles(ofPlanes, ofWorkers, ofDriver string) {
	s.t.Helper()
	for _, m := range s.of("") {
		if want := map[bool]string{true: ofPlanes, false: ofWorkers}[m.ControlPlane]; m.Role != want {
			s.t.Errorf("%s has the role %q, want %q", m.Name, m.Role, want)
		}
		if signs := world.Signs(m.Config) != ""; m.ControlPlane && signs != (ofDriver == ebsRole) {
			s.t.Errorf("%s signs with the cluster's issuer: %t", m.Name, signs)
		}
	}
	var holders []string
	for role, policies := range s.world.Roles() {
		if slices.Contains(policies, ebs) || slices.Contains(policies, ebsPolicy) {
			holders = append(holders, role)
		}
	}
	if diff := cmp.Diff([]string{ofDriver}, holders); diff != "" {
		s.t.Errorf("roles with the driver's permissions (-want +got):\n%s", diff)
	}
	if uses := inObjects(`"ichor.dev/role":"` + ofDriver + `"`)(s); uses != (ofDriver != world.SharedRole) {
		s.t.Errorf("the controller names the role %s: %t", ofDriver, uses)
	}
	s.wantNoDrift()
}

func (s *initial) wantNoRoles(keys string) {
	s.t.Helper()
	if roles := s.world.Roles(); len(roles) > 0 || keys != "" {
		s.t.Errorf("left are the roles %v, and the keys %q", roles, keys)
	}
}

func TestRolesFromCreationToRecovery(t *testing.T) {
	fromInit(t, initAWS, "", func(s *initial) {
		s.withDriver()
		s.losingResults(roleActivities, func() { s.exits(0, applyInitial) })
		s.wantRoles(planesRole, "demo/worker", ebsRole)
		s.exits(0, applyInitial, "nothing was changed")

		ref := s.record().Ref
		first := s.world.IssuerKeys(ref)
		s.losingResults([]string{"AdvanceRotation", "FinishRotation"}, func() { s.exits(0, "rotate demo service-account-key --yes") })
		second := s.world.IssuerKeys(ref)
		if second == first || strings.Count(second, `"kid"`) != 1 {
			t.Errorf("after a rotation the keys are %s, and were %s", second, first)
		}

		s.losingResults([]string{"ForgetCluster"}, func() { s.exits(0, "delete demo --yes") })
		s.wantNoRoles(s.world.IssuerKeys(ref))
		s.exits(0, "recover demo --yes")
		if s.wantRoles(planesRole, "demo/worker", ebsRole); s.world.IssuerKeys(ref) != second {
			t.Errorf("after a recovery the keys are %s, want %s", s.world.IssuerKeys(ref), second)
		}
	})
}

// The world counts a token that one API server makes and another one refuses as a broken promise.
func TestRolesFollowWhatTheAccountAllows(t *testing.T) {
	fromInit(t, initAWS, "", func(s *initial) {
		s.withDriver()
		s.set("controlPlane.replicas: 3")
		s.world.Set(world.RolesRefused, true)
		s.exits(0, applyInitial)
		s.wantRoles(world.SharedRole, "", world.SharedRole)
		s.exits(0, "status demo", "has no roles of its own", "ichor-boundary")
		s.exits(0, applyInitial, "has no roles of its own")

		s.world.Heal()
		s.world.Set(world.IssuerRefused, true)
		s.losingResults(append(roleActivities, "RevokeRoles"), func() { s.exits(0, applyInitial, "has no OIDC issuer") })
		s.wantRoles(planesRole, "demo/worker", planesRole)

		s.world.Heal()
		s.losingResults(roleActivities, func() { s.exits(0, applyInitial) })
		s.wantRoles(planesRole, "demo/worker", ebsRole)
		if out := s.exits(0, "status demo"); strings.Contains(out, "has no") || !strings.Contains(out, ebsRole) {
			t.Errorf("the status lacks the role, or names a lack:\n%s", out)
		}

		s.set("iam.roles: shared")
		s.exits(0, applyInitial)
		s.wantRoles(world.SharedRole, world.SharedRole, world.SharedRole)
		if roles := s.world.Roles(); len(roles) != 1 || s.world.IssuerKeys(s.record().Ref) != "" {
			t.Errorf("the issuer or roles of the cluster are left: %v", roles)
		}
	})
}

func TestARoleGoesWithItsServiceAccountOrAddon(t *testing.T) {
	fromInit(t, initAWS, "", func(s *initial) {
		s.withDriver()
		s.set("iam.serviceAccounts: [{namespace: kube-system, name: ebs-csi-controller-sa, policies: [" + ownPolicy + "]}, {namespace: shop, name: web}]")
		s.exits(0, applyInitial)
		if s.wantRoles(planesRole, "demo/worker", ebsRole); !hasPolicy(ebsRole, ownPolicy)(s) {
			t.Errorf("the controller lacks the spec's policy: %v", s.world.Roles())
		}
		s.set("iam: null\naddons: null")
		s.exits(0, applyInitial)
		if diff := cmp.Diff(map[string][]string{planesRole: {"base"}, "demo/worker": {"base"}}, s.world.Roles()); diff != "" {
			t.Errorf("roles (-want +got):\n%s", diff)
		}
	})
}

// What the spec asks for by name is never left out, and a failed creation leaves nothing.
func TestServiceAccountsNeedTheIssuer(t *testing.T) {
	fromInit(t, initAWS, "", func(s *initial) {
		s.set("iam.serviceAccounts: [{namespace: shop, name: web}]")
		s.world.Set(world.IssuerRefused, true)
		s.exits(exitInvalid, applyInitial, "forbids public buckets")
		s.wantNoRoles("")

		s.world.Heal()
		s.set(`controlPlane.patches: [{inline: "{apiVersion: v1alpha1, kind: KubeAPIServerConfig, extraArgs: {service-account-issuer: 'https://own.test'}}"}]`)
		s.exits(exitInvalid, applyInitial, "a config patch sets it")
		s.set("iam: null")
		s.withDriver()
		s.exits(0, applyInitial)
		s.wantRoles(planesRole, "demo/worker", planesRole)
	})
}

// wantRights wants the driver's controller to get a role with its permissions, on whichever control plane it runs or asks for a token.
func (s *initial) wantRights(when string) {
	s.t.Helper()
	for _, m := range s.of(planes) {
		role := m.Role
		if inObjects(`"ichor.dev/role":"` + ebsRole + `"`)(s) {
			if role = ebsRole; world.Signs(m.Config) == "" {
				s.t.Errorf("%s, STS refuses the tokens of %s", when, m.Name)
			}
		}
		if !hasPolicy(role, ebs)(s) && !hasPolicy(role, ebsPolicy)(s) {
			s.t.Errorf("%s, the controller on %s has the role %q, which lacks its permissions", when, m.Name, role)
		}
	}
}

// approveAll applies the spec, and checks the controller's rights whenever the change waits for a person.
func (s *initial) approveAll() {
	s.t.Helper()
	s.exits(0, applyInitial+" --detach")
	for {
		s.soon("the change asks or ends", func() bool { time.Sleep(5 * time.Second); return s.idle() || s.progress().Asks != "" })
		if s.idle() {
			return
		}
		s.wantRights("before " + s.progress().Asks)
		s.exits(0, "approve demo")
	}
}

func TestControllersKeepTheirRightsWhileAChangeWaits(t *testing.T) {
	fromInit(t, initAWS, "", func(s *initial) {
		s.withDriver()
		s.set("controlPlane.replicas: 3\ncontrolPlane.namespaces: all\niam.roles: shared\nupdates.approve: node")
		s.exits(0, applyInitial)
		s.world.AddAgent()

		s.set("controlPlane.namespaces: null\niam: null")
		s.approveAll()
		s.wantRoles(planesRole, "demo/worker", ebsRole)

		s.set("iam.roles: controlPlanes")
		if out := s.exits(0, "plan -f demo.yaml", "new issuer"); strings.Contains(out, "instance profile") {
			t.Errorf("the cluster has left the shared roles already:\n%s", out)
		}
		s.approveAll()
		s.wantRoles(planesRole, "demo/worker", planesRole)
	})
}

// Without a role, the cloud controller manager would initialise no further node.
func TestOwnRolesStayIfTheWorkerHasNoSharedOne(t *testing.T) {
	fromInit(t, initAWS, "", func(s *initial) {
		s.withDriver()
		s.exits(0, applyInitial)
		s.world.Set(world.NoSharedRole, true)
		s.set("iam.roles: shared")
		s.exits(0, applyInitial+" --detach")
		time.Sleep(time.Hour)
		s.exits(0, "status demo", "names no instance profile")
		s.wantRights("while the change is blocked")
		s.exits(0, "cancel demo")
		s.soon("the change ends", s.idle)
		s.set("iam: null")
		s.exits(0, applyInitial)
		s.wantRoles(planesRole, "demo/worker", ebsRole)
	})
}

// A way back changes no issuer. Without one, the admission policy would make the pods of a service account invalid.
func TestServiceAccountsWaitForTheIssuer(t *testing.T) {
	fromInit(t, initAWS, "", func(s *initial) {
		s.set("iam.roles: controlPlanes")
		s.exits(0, applyInitial)
		s.set("nodeGroups[].labels: {tier: one}")
		s.exits(0, applyInitial)
		s.set("nodeGroups[].labels: null\niam: {serviceAccounts: [{namespace: shop, name: web}]}")
		s.exits(0, applyInitial, "does not use its OIDC issuer yet")
		if has := s.record().Roles; len(has.Pods) > 0 {
			t.Errorf("pods get roles that they cannot assume: %+v", has)
		}
		s.exits(0, "status demo", "does not use its OIDC issuer yet")
		s.exits(0, applyInitial)
		if has := s.record().Roles; len(has.Pods) != 1 || has.Web.Issuer == "" || has.Lacks != "" {
			t.Errorf("the cluster has %+v", has)
		}
	})
}

// A worker in a private network may never reach IAM.
func TestSilenceOfIAMTakesNoRole(t *testing.T) {
	fromInit(t, initAWS, "", func(s *initial) {
		s.withDriver()
		s.set("iam.roles: shared")
		s.exits(0, applyInitial)
		s.world.Set(world.RolesAway, true)
		s.set("iam: null")
		s.exits(0, applyInitial, "has no roles of its own")
		s.wantRoles(world.SharedRole, world.SharedRole, world.SharedRole)
	})
}
