//go:build systems

package install

import (
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/secrets/store"
	"github.com/ichor-project/ichor/testsuite/stack"
)

// TestCredentialsBeforeTheirFirstUse has a cluster in the store, since without one the shell always wins.
func TestCredentialsBeforeTheirFirstUse(t *testing.T) {
	t.Parallel()
	const variable = "CLOUDSCALE_API_TOKEN"
	system, u := stack.Test(t, stack.Options{Bin: bin, CloudOnly: true, Speed: speed, UIPort: -1}), newUser(t, bin)
	right := slices.DeleteFunc(system.Env(), regexp.MustCompile(`^(HOME=|PATH=|TEMPORAL_|ICHOR_STORE=)`).MatchString)
	u.env = slices.Concat(right, []string{variable + "=mistyped"})
	u.ichor(0, "Ichor is running.", u.firstUp...)
	saved := func() string {
		t.Helper()
		c, err := u.folder.Config()
		if err != nil {
			t.Fatal(err)
		}
		return c.Env[variable]
	}
	c, _ := u.folder.Config()
	st, err := store.Open(t.Context(), store.Options{URL: c.Store})
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = st.Close() }()
	record := func(name, credentials string) {
		t.Helper()
		rec := cluster.Record{Ref: cluster.Ref{Name: name, UID: "0123456789ab"}, Phase: cluster.PhaseCreating}
		rec.Spec.Cloud = cluster.Cloud{Provider: "cloudscale", Credentials: credentials}
		if _, err := st.PutRecord(t.Context(), rec, 0); err != nil {
			t.Fatal(err)
		}
	}
	record("other", "env:OTHER")
	initShop := strings.Fields("init shop --yes --cloud cloudscale --admin-cidrs 127.0.0.0/8")
	if _, out := u.try(u.program, initShop...); saved() != "mistyped" {
		t.Fatalf("the token is not saved:\n%s", out)
	}
	u.env = right
	u.try("/bin/rm", "-f", "shop.yaml")
	u.ichor(0, "Saving "+variable, initShop...)
	token := saved()

	u.ichor(2, "confirm with --yes", "apply", "-f", "shop.yaml")
	if out := u.ichor(0, "", "up"); saved() != token {
		t.Fatalf("a declined apply lets the token go:\n%s", out)
	}

	record("third", "env:"+variable)
	u.env = slices.Concat(right, []string{variable + "=another-account"})
	if _, out := u.try(u.program, "apply", "-f", "shop.yaml"); saved() != token {
		t.Errorf("a token that is in use was replaced:\n%s", out)
	}
}
