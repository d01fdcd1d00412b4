//go:build systems

package datastore

import (
	"context"
	"strconv"
	"strings"
	"testing"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/testsuite/e2e"
	"github.com/ichor-project/ichor/testsuite/e2e/kinetest"
	"github.com/ichor-project/ichor/testsuite/postgres"
	"github.com/ichor-project/ichor/testsuite/stack"
)

// TestChecks refuses unusable databases and other datastores, and replaces all secrets, which needs the newer Talos.
func TestChecks(t *testing.T) {
	t.Parallel()
	s := kinetest.Start(t, e2e.Options{}, 1)
	s.Edit(func(c *cluster.Spec) { c.Talos.Version = e2e.NewTalos })
	s.Step("2 an unusable database is refused with its cause", refusesUnusableDatabases)
	s.Step("3 of two creations one gets the database", oneCreationWins)
	s.Step("11 the datastore cannot be changed", keepsItsDatastore)
	s.Step("10 rotate keeps Secrets readable", rotatesItsSecrets)
	s.Step("12 no password is shown", (*kinetest.System).WantNoPassword)
}

// TestNewURL gives three control planes a new password, another name of their host, and a copy of their database.
func TestNewURL(t *testing.T) {
	t.Parallel()
	s := kinetest.Start(t, e2e.Options{}, 3)
	s.Create()
	s.Put("kept")
	s.Step("10 a new password", takesANewPassword)
	s.Step("10 a host without the row is refused, and another name is taken", takesAnotherName)
	s.Step("10 a copy is taken when the original has stopped", takesACopy)
	s.Step("12 no password is shown", (*kinetest.System).WantNoPassword)
}

func refusesUnusableDatabases(s *kinetest.System) {
	refused := func(cause string) {
		s.T.Helper()
		texts := []string{cluster.KineURLField, cause}
		s.Ichor(e2e.Failed, texts, "doctor", "-f", s.Path)
		s.Ichor(e2e.Invalid, texts, "plan", "-f", s.Path)
		s.Ichor(e2e.Invalid, texts, s.Command()...)
	}
	s.Must(s.Postgres.Stop())
	refused("does not answer")
	s.Must(s.Postgres.Start(s.T.Context()))

	s.Edit(func(c *cluster.Spec) { c.Kine.CA = "" })
	refused("has a certificate that cannot be verified")
	s.Edit(func(c *cluster.Spec) { c.Kine.CA = "file:" + s.CAFile })

	s.SetURL(s.Postgres.URL(kinetest.Database, s.Secrets.Plant("a wrong password"), kinetest.Database))
	refused("password authentication failed")

	s.Must(s.Postgres.Exec(s.T.Context(), kinetest.Database, "REVOKE CREATE ON SCHEMA public FROM PUBLIC"))
	s.SetURL(strings.TrimSuffix(s.NewDatabase("guest"), "guest") + kinetest.Database)
	refused("does not let its user create tables")

	s.SetURL(s.URL)
	s.Must(s.Postgres.Exec(s.T.Context(), kinetest.Database, "GRANT CREATE ON SCHEMA public TO "+kinetest.Database))
	s.WantEmpty()
}

func databaseOwner(s *kinetest.System) string {
	name, _ := postgres.Value[string](s.T.Context(), s.Postgres, kinetest.Database, "SELECT name FROM ichor_cluster") // empty without the table
	return name
}

// oneCreationWins starts two through Temporal, where no plan comes first. The winner is cancelled, which frees the database for a third.
func oneCreationWins(s *kinetest.System) {
	inputs := map[string]string{}
	for _, name := range []string{"left", "right"} {
		c := e2e.Copied(s.Cluster)
		c.Metadata.Name = name
		inputs[name] = s.Published(c)
	}
	s.HoldCreation()
	for name, input := range inputs {
		s.CheckResult(s.TemporalStart(cluster.LifecycleID(name), input), e2e.OK, nil, "temporal")
	}
	s.Until("one has the database", func() bool { return databaseOwner(s) != "" })
	winner := databaseOwner(s)
	loser := map[string]string{"left": "right", "right": "left"}[winner]
	belongs := `belongs to cluster "` + winner + `"`
	if err := s.RunError(cluster.LifecycleID(loser), ""); err == nil || !strings.Contains(err.Error(), belongs) || databaseOwner(s) != winner {
		s.T.Fatalf("the database belongs to %q, and %s has ended with: %v", databaseOwner(s), loser, err)
	}
	s.Ichor(e2e.Invalid, []string{belongs}, s.Command()...)

	s.Ichor(e2e.OK, nil, "cancel", winner, "--detach")
	s.ClearFaults()
	if err := s.RunError(cluster.LifecycleID(winner), ""); err == nil || databaseOwner(s) != "" {
		s.T.Fatalf("the database belongs to %q, and %s has ended with: %v", databaseOwner(s), winner, err)
	}
	s.Create()
	s.Put("kept")
}

func keepsItsDatastore(s *kinetest.System) {
	good := s.Cluster
	s.Edit(func(c *cluster.Spec) { c.Datastore, c.Kine = "", cluster.Kine{} })
	s.Ichor(e2e.Invalid, []string{"spec.datastore", "objects do not move between datastores"}, s.Command()...)
	s.Ichor(e2e.Invalid, []string{"spec.datastore"}, "upgrade", kinetest.Name, "-f", s.Path, "--yes")
	s.Save(good)
	s.Edit(func(c *cluster.Spec) {
		patch := "{apiVersion: v1alpha1, kind: KubeAPIServerConfig, extraArgs: {egress-selector-config-file: /other}}"
		c.ControlPlane.Patches = append(c.ControlPlane.Patches, cluster.Source{Inline: patch})
	})
	s.Ichor(e2e.Invalid, []string{"spec.controlPlane.patches", "egress-selector-config-file"}, s.Command()...)
	s.Save(good)
}

// appliesNewURL requires that all control planes get it without a reboot, and that no confirmed write is lost.
func appliesNewURL(s *kinetest.System, shown string) {
	s.T.Helper()
	machines, boots := s.MachinesOf(kinetest.Name), s.AllBoots(kinetest.Name)
	s.Apply([]string{shown, "kine has new settings on " + strings.Join(s.ControlPlanes(), ", ")})
	s.WantKept(machines, boots)
	s.WantObjects("kept")
	s.Ichor(e2e.OK, []string{"No changes"}, "plan", "-f", s.Path)
}

func takesANewPassword(s *kinetest.System) {
	s.URL = s.NewPassword()
	s.Must(s.Postgres.Exec(s.T.Context(), postgres.Admin, "SELECT pg_terminate_backend(pid) FROM pg_stat_activity WHERE usename = $1", kinetest.Database))
	s.Ichor(e2e.Conflict, []string{"password authentication failed"}, s.Command()...)
	s.SetURL(s.URL)
	appliesNewURL(s, "with other credentials")
}

func takesAnotherName(s *kinetest.System) {
	s.SetURL(s.NewDatabase("empty"))
	s.Ichor(e2e.Conflict, []string{"does not have the objects"}, s.Command()...)

	s.URL = strings.Replace(s.URL, "@"+s.Postgres.Host+":", "@localhost:", 1)
	s.SetURL(s.URL)
	s.WhileWriting(func() { appliesNewURL(s, "to localhost:") })
}

func takesACopy(s *kinetest.System) {
	other, err := s.Postgres.Copy(s.T.Context(), s.T.TempDir())
	s.Must(err)
	defer func() { s.Must(other.Stop()) }()
	s.SetURL(strings.Replace(s.URL, ":"+strconv.Itoa(s.Postgres.Port)+"/", ":"+strconv.Itoa(other.Port)+"/", 1))
	s.Ichor(e2e.Conflict, []string{"is a copy of", "still accepts writes"}, s.Command()...)
	s.Must(s.Postgres.Stop())
	s.Until("no API server uses the original", func() bool { return (<-s.Background("plan", "-f", s.Path)).Code == e2e.OK })
	appliesNewURL(s, "to localhost:"+strconv.Itoa(other.Port))
	s.Put("moved")
}

// rotatesItsSecrets names each secret, so one that cannot be replaced is refused. One command for all would wait for more restarts of the API
// server than a busy machine manages within stack.Patience.
func rotatesItsSecrets(s *kinetest.System) {
	for _, secret := range cluster.SecretNames() {
		args := []string{"rotate", kinetest.Name, string(secret), "--yes"}
		if secret == cluster.ServiceAccountKey {
			args = append(args, "--old-tokens", "1s")
		}
		s.Ichor(e2e.OK, []string{"has a new " + string(secret), "the password of the database"}, args...)
	}
	s.WantObjects("kept")
	stack.Eventually(s.T, "all Secrets can be read", func(ctx context.Context) error {
		_, err := s.Kube(kinetest.Name).CoreV1().Secrets(metav1.NamespaceAll).List(ctx, metav1.ListOptions{})
		return err
	})
	s.WantEmptyEtcd()
}
