package changes

import (
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/ichor-project/ichor/testsuite/charts"
	"github.com/ichor-project/ichor/testsuite/lives"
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

func hasPolicy(role, policy string) func(*lives.Initial) bool {
	return func(s *lives.Initial) bool { return slices.Contains(s.World.Roles()[role], policy) }
}

// withDriver adds the preset of the EBS driver to the spec.
func withDriver(s *lives.Initial) {
	s.Must(os.WriteFile("driver.tgz", charts.EBSDriver().Archive, 0o600))
	s.Set("addons: [{preset: " + ebs + ", chart: {file: driver.tgz}}]")
}

// wantRoles wants the roles of control planes and worker nodes, the only role with the driver's permissions, and its controller to use that.
func wantRoles(s *lives.Initial, ofPlanes, ofWorkers, ofDriver string) {
	s.T.Helper()
	for _, m := range s.Of("") {
		if want := map[bool]string{true: ofPlanes, false: ofWorkers}[m.ControlPlane]; m.Role != want {
			s.T.Errorf("%s has the role %q, want %q", m.Name, m.Role, want)
		}
		if signs := world.Signs(m.Config) != ""; m.ControlPlane && signs != (ofDriver == ebsRole) {
			s.T.Errorf("%s signs with the cluster's issuer: %t", m.Name, signs)
		}
	}
	var holders []string
	for role, policies := range s.World.Roles() {
		if slices.Contains(policies, ebs) || slices.Contains(policies, ebsPolicy) {
			holders = append(holders, role)
		}
	}
	if diff := cmp.Diff([]string{ofDriver}, holders); diff != "" {
		s.T.Errorf("roles with the driver's permissions (-want +got):\n%s", diff)
	}
	if uses := inObjects(`"ichor.dev/role":"` + ofDriver + `"`)(s); uses != (ofDriver != world.SharedRole) {
		s.T.Errorf("the controller names the role %s: %t", ofDriver, uses)
	}
	s.WantNoDrift()
}

func wantNoRoles(s *lives.Initial, keys string) {
	s.T.Helper()
	if roles := s.World.Roles(); len(roles) > 0 || keys != "" {
		s.T.Errorf("left are the roles %v, and the keys %q", roles, keys)
	}
}

func TestRolesFromCreationToRecovery(t *testing.T) {
	lives.FromInit(t, lives.InitAWS, "", func(s *lives.Initial) {
		withDriver(s)
		s.LosingResults(roleActivities, func() { s.Exits(0, lives.ApplyInitial) })
		wantRoles(s, planesRole, "demo/worker", ebsRole)
		s.Exits(0, lives.ApplyInitial, "nothing was changed")

		ref := s.Record().Ref
		first := s.World.IssuerKeys(ref)
		s.LosingResults([]string{"AdvanceRotation", "FinishRotation"}, func() { s.Exits(0, "rotate demo service-account-key --yes") })
		second := s.World.IssuerKeys(ref)
		if second == first || strings.Count(second, `"kid"`) != 1 {
			t.Errorf("after a rotation the keys are %s, and were %s", second, first)
		}

		s.LosingResults([]string{"ForgetCluster"}, func() { s.Exits(0, "delete demo --yes") })
		wantNoRoles(s, s.World.IssuerKeys(ref))
		s.Exits(0, "recover demo --yes")
		if wantRoles(s, planesRole, "demo/worker", ebsRole); s.World.IssuerKeys(ref) != second {
			t.Errorf("after a recovery the keys are %s, want %s", s.World.IssuerKeys(ref), second)
		}
	})
}

// The world counts a token that one API server makes and another one refuses as a broken promise.
func TestRolesFollowWhatTheAccountAllows(t *testing.T) {
	lives.FromInit(t, lives.InitAWS, "", func(s *lives.Initial) {
		withDriver(s)
		s.Set("controlPlane.replicas: 3")
		s.World.Set(world.RolesRefused, true)
		s.Exits(0, lives.ApplyInitial)
		wantRoles(s, world.SharedRole, "", world.SharedRole)
		s.Exits(0, "status demo", "has no roles of its own", "ichor-boundary")
		s.Exits(0, lives.ApplyInitial, "has no roles of its own")

		s.World.Heal()
		s.World.Set(world.IssuerRefused, true)
		s.LosingResults(append(roleActivities, "RevokeRoles"), func() { s.Exits(0, lives.ApplyInitial, "has no OIDC issuer") })
		wantRoles(s, planesRole, "demo/worker", planesRole)

		s.World.Heal()
		s.LosingResults(roleActivities, func() { s.Exits(0, lives.ApplyInitial) })
		wantRoles(s, planesRole, "demo/worker", ebsRole)
		if out := s.Exits(0, "status demo"); strings.Contains(out, "has no") || !strings.Contains(out, ebsRole) {
			t.Errorf("the status lacks the role, or names a lack:\n%s", out)
		}

		s.Set("iam.roles: shared")
		s.Exits(0, lives.ApplyInitial)
		wantRoles(s, world.SharedRole, world.SharedRole, world.SharedRole)
		if roles := s.World.Roles(); len(roles) != 1 || s.World.IssuerKeys(s.Record().Ref) != "" {
			t.Errorf("the issuer or roles of the cluster are left: %v", roles)
		}
	})
}

func TestARoleGoesWithItsServiceAccountOrAddon(t *testing.T) {
	lives.FromInit(t, lives.InitAWS, "", func(s *lives.Initial) {
		withDriver(s)
		s.Set("iam.serviceAccounts: [{namespace: kube-system, name: ebs-csi-controller-sa, policies: [" + ownPolicy + "]}, {namespace: shop, name: web}]")
		s.Exits(0, lives.ApplyInitial)
		if wantRoles(s, planesRole, "demo/worker", ebsRole); !hasPolicy(ebsRole, ownPolicy)(s) {
			t.Errorf("the controller lacks the spec's policy: %v", s.World.Roles())
		}
		s.Set("iam: null\naddons: null")
		s.Exits(0, lives.ApplyInitial)
		if diff := cmp.Diff(map[string][]string{planesRole: {"base"}, "demo/worker": {"base"}}, s.World.Roles()); diff != "" {
			t.Errorf("roles (-want +got):\n%s", diff)
		}
	})
}

// What the spec asks for by name is never left out, and a failed creation leaves nothing.
func TestServiceAccountsNeedTheIssuer(t *testing.T) {
	lives.FromInit(t, lives.InitAWS, "", func(s *lives.Initial) {
		s.Set("iam.serviceAccounts: [{namespace: shop, name: web}]")
		s.World.Set(world.IssuerRefused, true)
		s.Exits(lives.ExitInvalid, lives.ApplyInitial, "forbids public buckets")
		wantNoRoles(s, "")

		s.World.Heal()
		s.Set(`controlPlane.patches: [{inline: "{apiVersion: v1alpha1, kind: KubeAPIServerConfig, extraArgs: {service-account-issuer: 'https://own.test'}}"}]`)
		s.Exits(lives.ExitInvalid, lives.ApplyInitial, "a config patch sets it")
		s.Set("iam: null")
		withDriver(s)
		s.Exits(0, lives.ApplyInitial)
		wantRoles(s, planesRole, "demo/worker", planesRole)
	})
}

// wantRights wants the driver's controller to get a role with its permissions, on whichever control plane it runs or asks for a token.
func wantRights(s *lives.Initial, when string) {
	s.T.Helper()
	for _, m := range s.Of(lives.Planes) {
		role := m.Role
		if inObjects(`"ichor.dev/role":"` + ebsRole + `"`)(s) {
			if role = ebsRole; world.Signs(m.Config) == "" {
				s.T.Errorf("%s, STS refuses the tokens of %s", when, m.Name)
			}
		}
		if !hasPolicy(role, ebs)(s) && !hasPolicy(role, ebsPolicy)(s) {
			s.T.Errorf("%s, the controller on %s has the role %q, which lacks its permissions", when, m.Name, role)
		}
	}
}

// approveAll applies the spec, and checks the controller's rights whenever the change waits for a person.
func approveAll(s *lives.Initial) {
	s.T.Helper()
	s.Exits(0, lives.ApplyInitial+" --detach")
	for {
		s.Soon("the change asks or ends", func() bool { time.Sleep(5 * time.Second); return s.Idle() || s.Progress().PendingApproval != "" })
		if s.Idle() {
			return
		}
		wantRights(s, "before "+s.Progress().PendingApproval)
		s.Exits(0, "approve demo")
	}
}

func TestControllersKeepTheirRightsWhileAChangeWaits(t *testing.T) {
	lives.FromInit(t, lives.InitAWS, "", func(s *lives.Initial) {
		withDriver(s)
		s.Set("controlPlane.replicas: 3\ncontrolPlane.namespaces: all\niam.roles: shared\nupdates.approve: node")
		s.Exits(0, lives.ApplyInitial)
		s.World.AddAgent()

		s.Set("controlPlane.namespaces: null\niam: null")
		approveAll(s)
		wantRoles(s, planesRole, "demo/worker", ebsRole)

		s.Set("iam.roles: controlPlanes")
		if out := s.Exits(0, "plan -f demo.yaml", "new issuer"); strings.Contains(out, "instance profile") {
			t.Errorf("the cluster has left the shared roles already:\n%s", out)
		}
		approveAll(s)
		wantRoles(s, planesRole, "demo/worker", planesRole)
	})
}

// Without a role, the cloud controller manager would initialise no further node.
func TestOwnRolesStayIfTheWorkerHasNoSharedOne(t *testing.T) {
	lives.FromInit(t, lives.InitAWS, "", func(s *lives.Initial) {
		withDriver(s)
		s.Exits(0, lives.ApplyInitial)
		s.World.Set(world.NoSharedRole, true)
		s.Set("iam.roles: shared")
		s.Exits(0, lives.ApplyInitial+" --detach")
		time.Sleep(time.Hour)
		s.Exits(0, "status demo", "names no instance profile")
		wantRights(s, "while the change is blocked")
		s.Exits(0, "cancel demo")
		s.Soon("the change ends", s.Idle)
		s.Set("iam: null")
		s.Exits(0, lives.ApplyInitial)
		wantRoles(s, planesRole, "demo/worker", ebsRole)
	})
}

// A way back changes no issuer. Without one, the admission policy would make the pods of a service account invalid.
func TestServiceAccountsWaitForTheIssuer(t *testing.T) {
	lives.FromInit(t, lives.InitAWS, "", func(s *lives.Initial) {
		s.Set("iam.roles: controlPlanes")
		s.Exits(0, lives.ApplyInitial)
		s.Set("nodeGroups[].labels: {tier: one}")
		s.Exits(0, lives.ApplyInitial)
		s.Set("nodeGroups[].labels: null\niam: {serviceAccounts: [{namespace: shop, name: web}]}")
		s.Exits(0, lives.ApplyInitial, "does not use its OIDC issuer yet")
		if has := s.Record().Roles; len(has.Pods) > 0 {
			t.Errorf("pods get roles that they cannot assume: %+v", has)
		}
		s.Exits(0, "status demo", "does not use its OIDC issuer yet")
		s.Exits(0, lives.ApplyInitial)
		if has := s.Record().Roles; len(has.Pods) != 1 || has.Web.Issuer == "" || has.Lacks != "" {
			t.Errorf("the cluster has %+v", has)
		}
	})
}

// A worker in a private network may never reach IAM.
func TestSilenceOfIAMTakesNoRole(t *testing.T) {
	lives.FromInit(t, lives.InitAWS, "", func(s *lives.Initial) {
		withDriver(s)
		s.Set("iam.roles: shared")
		s.Exits(0, lives.ApplyInitial)
		s.World.Set(world.RolesAway, true)
		s.Set("iam: null")
		s.Exits(0, lives.ApplyInitial, "has no roles of its own")
		wantRoles(s, world.SharedRole, world.SharedRole, world.SharedRole)
	})
}
