package secrets

import (
	"crypto/ed25519"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"math/big"
	"net/url"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	"pgregory.net/rapid"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/model/cluster"
)

func parseDatabase(text, ca string) (Database, error) {
	return ParseDatabase(NewValue([]byte(text)), NewValue([]byte(ca)))
}

func TestParseDatabaseCompletes(t *testing.T) {
	const defaults = "?connect_timeout=10&sslmode=verify-full&target_session_attrs=read-write"
	for given, want := range map[string]string{
		"postgresql://u:p@db/k8s\n":        "postgres://u:p@db:5432/k8s" + defaults,
		"postgres://u:p%40%2F@db:6432/k8s": "postgres://u:p%40%2F@db:6432/k8s" + defaults,
		"postgres://u:p@ss@db/k8s":         "postgres://u:p%40ss@db:5432/k8s" + defaults,
		"postgres://u:p@a,b:5433/k8s":      "postgres://u:p@a:5432,b:5433/k8s" + defaults,
		"postgres://u:p@a:5433,b:5434/k8s": "postgres://u:p@a:5433,b:5434/k8s" + defaults,
		"postgres://u:p@[2001:db8::1]/k8s": "postgres://u:p@[2001:db8::1]:5432/k8s" + defaults,
		"postgres://u@[2001:db8::1]:1/k8s": "postgres://u@[2001:db8::1]:1/k8s" + defaults,
		"postgres://u:p@db/k8s?sslmode=require&connect_timeout=3&target_session_attrs=any": "postgres://u:p@db:5432/k8s" +
			"?connect_timeout=3&sslmode=require&target_session_attrs=read-write",
	} {
		got, err := parseDatabase(given, "")
		if diff := cmp.Diff(want, got.URL.RevealString()); err != nil || diff != "" {
			t.Errorf("%q: %v (-want +got):\n%s", given, err, diff)
		}
		if again, err := parseDatabase(want, ""); err != nil || !again.Equal(got) {
			t.Errorf("%q changes when it is read again: %v", want, err)
		}
		if _, rest, _ := strings.Cut(want, "@"); !strings.HasPrefix(rest, got.Address()+"?") {
			t.Errorf("%q has the address %q", want, got.Address())
		}
	}
}

func TestParseDatabaseRefuses(t *testing.T) {
	key := ed25519.NewKeyFromSeed(make([]byte, ed25519.SeedSize))
	template := &x509.Certificate{SerialNumber: big.NewInt(1)}
	der, err := x509.CreateCertificate(nil, template, template, key.Public(), key)
	if err != nil {
		t.Fatal(err)
	}
	ca := string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der}))
	const good = "postgres://u:p@db/k8s"
	if got, err := parseDatabase(good, "# The first\n"+ca+"# The second\n"+ca); err != nil || got.CA != ca+ca {
		t.Errorf("a bundle with comments gives %q, %v", got.CA, err)
	}
	for _, tc := range []struct{ url, ca, want string }{
		{"", "", "must have the form"},
		{"host=db user=u password=p", "", "must have the form"},
		{"mysql://u:p@db/k8s", "", "must have the form"},
		{"postgres://db/k8s", "", "must have the form"},
		{"postgres://u:p@/k8s", "", "must have the form"},
		{"postgres://u:p@db", "", "must have the form"},
		{"postgres://u:p@2001:db8::1/k8s", "", "must have the form"},
		{"postgres://u:p@[::1],[::2]/k8s", "", "must have the form"},
		{"postgres://u:p@db/K8s", "", "lower-case"},
		{good + strings.Repeat("a", maxDatabaseURL), "", "longer than"},
		{good + "?sslrootcert=/ca.pem", "", cluster.KineCAField},
		{good + "?password=p", "", "only these parameters"},
		{good + "?sslmode=require&sslmode=disable", "", "each once"},
		{good + "?sslmode=full", "", "must be verify-full"},
		{good + "?search_path=a,%20b", "", "no spaces"},
		{good + "?sslmode=require", ca, "has no effect"},
		{good + "?sslmode=verify-ca", "", "is required for sslmode=verify-ca"},
		{good, "/ca.pem", "certificates in PEM"},
		{good, ca + string(pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: key})), "nothing else"},
		{good, strings.Repeat(ca, maxDatabaseCA/len(ca)+1), "more than 8 KiB"},
	} {
		field := cluster.KineURLField
		if tc.ca != "" || strings.Contains(tc.url, "verify-ca") {
			field = cluster.KineCAField
		}
		_, err := parseDatabase(tc.url, tc.ca)
		if f, ok := errors.AsType[*fault.Error](err); !ok || f.Kind != fault.Invalid || f.Field != field || !strings.Contains(f.Message, tc.want) {
			t.Errorf("%.60q: %v; want %q for %s", tc.url, err, tc.want, field)
		}
	}
}

// Messages have the error or the address. A password with special characters may end up in any part of the URL.
func TestNoPieceOfAPasswordIsShown(t *testing.T) {
	const piece = "7391"
	rapid.Check(t, func(t *rapid.T) {
		password := piece
		for _, c := range rapid.SliceOfN(rapid.SampledFrom(append(strings.Split("/?#@:%&=,[] \n+", ""), "?sslmode=", "%40")), 0, 4).Draw(t, "special") {
			password += c + piece
		}
		rest := rapid.SampledFrom([]string{"@db/k8s", "@db:5432/k8s?sslmode=require", "@a,b/k8s", "@[::1]/k8s", "@db", "@db/K8s"}).Draw(t, "rest")
		got, err := parseDatabase("postgres://user:"+password+rest, "")
		shown := got.Address()
		if err != nil {
			shown = err.Error()
		}
		if strings.Contains(shown, piece) {
			t.Fatalf("shown: %s", shown)
		}
		got, err = parseDatabase("postgres://"+url.UserPassword("user", password).String()+"@db/k8s", "")
		if err != nil || got.Address() != "db:5432/k8s" {
			t.Fatalf("with an encoded password: %q, %v", got.Address(), err)
		}
	})
}
