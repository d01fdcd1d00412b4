package credentials_test

import (
	"bytes"
	"crypto/ed25519"
	"crypto/x509"
	"encoding/json"
	"encoding/pem"
	"fmt"
	"log/slog"
	"math/big"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/cloud/openstack/credentials"
	"github.com/ichor-project/ichor/internal/secrets"
)

// Every secret in these tests begins with this, and no error may have it.
const secret = "s3cret"

func sample(t *testing.T, name string) string {
	t.Helper()
	data, err := os.ReadFile(filepath.Join("testdata", name))
	if err != nil {
		t.Fatal(err)
	}
	return string(data)
}

func find(text, profile, region string) (credentials.Credentials, error) {
	return credentials.Find(secrets.NewValue([]byte(text)), profile, region)
}

// outcome describes an error, or the login that gophercloud would send.
func outcome(t *testing.T, c credentials.Credentials, err error) string {
	t.Helper()
	if err != nil {
		if strings.Contains(err.Error(), secret) {
			t.Errorf("the error quotes a secret: %v", err)
		}
		return fmt.Sprintf("%s: %s", fault.KindOf(err), fault.MessageOf(err))
	}
	a := c.Auth
	scope, err := a.ToTokenV3ScopeMap()
	if err == nil {
		_, err = a.ToTokenV3CreateMap(scope)
	}
	if err != nil || a.AllowReauth {
		t.Errorf("gophercloud's login: %v; AllowReauth: %v", err, a.AllowReauth)
	}
	words := []string{a.IdentityEndpoint}
	add := func(name, value string) {
		if value != "" {
			words = append(words, name+"="+value)
		}
	}
	add("region", c.Endpoint.Region)
	add("interface", strings.TrimPrefix(string(c.Endpoint.Availability), "public"))
	add("user", a.Username)
	add("userID", a.UserID)
	add("domain", a.DomainName)
	add("domainID", a.DomainID)
	add("password", a.Password)
	add("credential", a.ApplicationCredentialID+a.ApplicationCredentialName)
	add("secret", a.ApplicationCredentialSecret)
	add("images", c.ImageFormat)
	if s := a.Scope; s != nil {
		add("projectID", s.ProjectID)
		add("project", s.ProjectName)
		add("in", s.DomainID+s.DomainName)
	}
	if c.TLS != nil {
		add("insecure", fmt.Sprint(c.TLS.InsecureSkipVerify))
	}
	return strings.Join(words, " ")
}

const (
	projectID   = " projectID=0123456789abcdef0123456789abcdef"
	horizon     = "https://keystone.example.com:5000/v3/ region=ZH user=ada domain=Default password=s3cret pass" + projectID
	application = "https://keystone.example.com/identity/v3/ region=RegionOne credential=21dced0fd20347869b93710d2b98aae0 secret=s3cret_-x"
	tenant      = "https://auth.example.net/v3/ region=GRA11 user=user-abc domain=Default password=s3cret$x" + projectID
)

func TestDownloadedFiles(t *testing.T) {
	t.Setenv("OS_PASSWORD", "of the worker")
	t.Setenv("OS_REGION_NAME", "of the worker")
	t.Setenv("OS_USER_DOMAIN_NAME", "of the worker")
	saved := map[string]func(string) string{
		"unchanged":    func(s string) string { return s },
		"CRLF and BOM": func(s string) string { return "\ufeff" + strings.ReplaceAll(s, "\n", "\r\n") },
		"UTF-16":       func(s string) string { return "\xff\xfe" + strings.Join(strings.Split(s, ""), "\x00") + "\x00" },
	}
	for _, c := range []struct{ file, added, region, want string }{
		{"horizon-clouds.yaml", "", "ZH", horizon},
		{"horizon-clouds.yaml", "", "", strings.Replace(horizon, " region=ZH", "", 1)},
		{"application-clouds.yaml", "", "", application},
		{"regions-clouds.yaml", "", "dc4-a", "https://api.example.com/identity/v3/ region=dc4-a user=PCU-DEF domain=default password=s3cret#1 " +
			"project=PCP-ABC in=default"},
		{"regions-clouds.yaml", "", "", "Invalid: spec.cloud.credentials: has the clouds PCP-ABC-dc3-a, PCP-ABC-dc4-a; remove the others from the file, " +
			"or set spec.cloud.region to a region that only one of them has"},
		{"horizon-openrc.sh", "", "", "Unauthorized: spec.cloud.credentials, line 15: OS_PASSWORD is read from the terminal, and Ichor does not run the " +
			"file; write the value itself, in single quotes"},
		{"horizon-openrc.sh", "export OS_PASSWORD='s3cret pass'", "", horizon},
		{"tenant-openrc.sh", "", "", tenant},
		{"tenant-openrc.sh", "", "SBG5", strings.Replace(tenant, "GRA11", "SBG5", 1)},
	} {
		for how, save := range saved {
			got, err := find(save(sample(t, c.file)+c.added), "", c.region)
			if diff := cmp.Diff(c.want, outcome(t, got, err)); diff != "" {
				t.Errorf("%s, %s, region %q:\n%s", c.file, how, c.region, diff)
			}
		}
	}
}

func TestCloudsYAML(t *testing.T) {
	const url, user = "auth_url: 'https://k.example'", "username: u, password: s3cret, project_id: p"
	const login = " user=u domainID=default password=s3cret projectID=p"
	for _, c := range []struct{ cloud, region, want string }{
		{"auth: {auth_url: 'https://k.example/v2.0/', " + user + "}", "", "https://k.example/v3/" + login},
		{"auth: {auth_url: 'https://k.example/id/v3/auth/tokens', " + user + "}", "", "https://k.example/id/v3/" + login},
		{"auth: {auth_url: 'https://{region_name}.example', " + user + "}, regions: [kna1]", "", "https://kna1.example/v3/ region=kna1" + login},
		{"auth: {auth_url: 'https://{region_name}.example', " + user + "}, regions: [b, a]", "", "set spec.cloud.region to one of a, b"},
		{"auth: {auth_url: 'https://{region_name}.example', " + user + "}", "other.example/", "may have only letters"},
		{"auth: {" + user + "}, regions: [a, {name: b, values: {auth: {" + url + "}}}]", "b", "https://k.example/v3/ region=b" + login},
		{"auth: {" + url + ", " + user + "}, regions: {a: b}", "", "regions must be a list of names"},
		{"auth: {" + url + ", " + user + "}, endpoint_type: internalURL, verify: no", "", "interface=internal" + login + " insecure=true"},
		{"auth: {" + url + ", " + user + "}, image_format: RAW", "", " images=raw "},
		{"auth: {" + url + ", " + user + "}, interface: private", "", "interface must be public, internal or admin"},
		{"auth: {" + url + ", " + user + "}, verify: /ca.pem", "", "verify must be true or false"},
		{"auth: {" + url + ", " + user + "}, cacert: /nowhere/ca.pem", "", "cacert names a file that cannot be read (file does not exist)"},
		{"auth: {" + url + ", " + user + "}, cacert: /", "", "it is not a regular file"},
		{"auth: {" + url + ", " + user + "}, key: /key.pem", "", "key is for a client certificate"},
		{"auth: {" + url + ", " + user + ", user_id: i, user_domain_name: D}", "", "/ userID=i password=s3cret projectID=p"},
		{"auth: {" + url + ", username: u, password: 0123, project_name: 1e3, user_domain_name: D}", "", "password=0123 project=1e3 in=D"},
		{"auth: {" + url + ", application_credential_id: i, application_credential_secret: s3cret, " + user + "}", "", "/ credential=i secret=s3cret"},
		{"auth: {" + url + ", application_credential_name: n, application_credential_secret: s3cret, user_id: i}", "", "/ userID=i credential=n secret=s3cret"},
		{"auth: {" + url + ", application_credential_id: i}", "", "Unauthorized: spec.cloud.credentials (cloud c): " +
			"auth.application_credential_secret is missing"},
		{"auth: {" + url + ", username: u, password: '', project_id: p}", "", "Unauthorized: spec.cloud.credentials (cloud c): auth.password is missing"},
		{"auth: {" + url + ", username: u, password: [s3cret], project_id: p}", "", "line 1: auth.password is not a text"},
		{"auth: {" + url + ", username: u, password: !s3cret , project_id: p}", "", "line 1: auth.password is not a text"},
		{"auth: {" + url + ", username: u, password: *s3cret, project_id: p}", "", "Invalid: spec.cloud.credentials, line 1: "},
		{"auth: {" + url + ", username: u, password: s3cret}", "", "auth.project_id is missing"},
		{"auth: {" + url + ", token: s3cret}", "", "auth.token expires within hours"},
		{"auth: {" + url + ", " + user + "}, auth_type: v3oidcpassword", "", "auth_type is neither password nor v3applicationcredential"},
		{"auth: {auth_url: 'https://u:s3cret@k.example', " + user + "}", "", "auth.auth_url is not the address of an identity service"},
		{"auth: {" + user + "}, profile: ovh", "", "Ichor does not read the profiles of vendors"},
		{"auth: s3cret", "", "line 1: auth must have lines of the form key: value"},
		{"auth: {" + url + ", password: s3cret, " + user + "}", "", "with each key once"},
		{"", "", "auth.auth_url is missing"},
	} {
		found, err := find("clouds: {c: {"+c.cloud+"}}", "", c.region)
		if got := outcome(t, found, err); !strings.Contains(got, c.want) {
			t.Errorf("%s\n got %s\nwant %s", c.cloud, got, c.want)
		}
	}
	for text, want := range map[string]string{
		secret:                                 "is neither a clouds.yaml",
		"clouds:":                              "is neither a clouds.yaml",
		"$ANSIBLE_VAULT;1.1;AES256\n" + secret: "is encrypted with ansible-vault",
	} {
		found, err := find(text, "", "")
		if got := outcome(t, found, err); !strings.Contains(got, want) {
			t.Errorf("%s\n got %s\nwant %s", text, got, want)
		}
	}
}

func TestOpenRC(t *testing.T) {
	const start = "OS_AUTH_URL=https://k.example\nOS_USER_ID=u; export OS_USER_ID\nexport OS_X=1 OS_PROJECT_ID=p\n"
	for lines, want := range map[string]string{
		`OS_PASSWORD="s3cret\"\$\x"'\'\ #y`:                               `password=s3cret"$\x\ #y projectID=p`,
		`OS_PASSWORD="s3cret$"`:                                           "password=s3cret$ ",
		"P=s3cret\nOS_PASSWORD=${P}-$P":                                   "password=s3cret-s3cret ",
		"OS_PASSWORD=s3cret\n[ -z \"$OS_PASSWORD\" ] && read OS_PASSWORD": "password=s3cret ",
		"OS_PASSWORD=''\n[ -z \"$OS_PASSWORD\" ] && read -s OS_PASSWORD":  "line 5: OS_PASSWORD is read from the terminal",
		"OS_PASSWORD=s3cret\nunset OS_PASSWORD":                           "OS_PASSWORD is missing",
		`OS_PASSWORD="x$s3cret"`:                                          "line 4: OS_PASSWORD refers to a variable that the file does not set",
		"OS_PASSWORD=$(pass s3cret)":                                      "OS_PASSWORD is computed by the shell",
		"OS_PASSWORD=`pass s3cret`":                                       "has a character that means something to a shell",
		"OS_PASSWORD=s3cret&x":                                            "has a character that means something to a shell",
		"OS_PASSWORD=s3cret pass":                                         "has a space or a semicolon outside quotes",
		"OS_PASSWORD=s3cret\nexport\u00a0OS_REGION_NAME=a":                "line 5: OS_REGION_NAME has something before it",
		"OS_PASSWORD='s3cret":                                             "has a quote that does not end",
		"if true; then\n OS_PASSWORD=s3cret\nfi":                          "line 5: OS_PASSWORD is set under a condition",
		"if true; then\n unset OS_USER_ID\nfi\nOS_PASSWORD=s3cret":        "userID=u password=s3cret ",
		"OS_PASSWORD=s3cret\nOS_REGION_NAME=$1":                           "line 5: OS_REGION_NAME is computed by the shell",
	} {
		found, err := find(start+lines, "", "")
		if got := outcome(t, found, err); !strings.Contains(got, want) {
			t.Errorf("%s\n got %s\nwant %s", lines, got, want)
		}
	}
}

func TestChain(t *testing.T) {
	const config = "home/.config/openstack/"
	type set = map[string]string
	one, several := sample(t, "application-clouds.yaml"), sample(t, "regions-clouds.yaml")
	bare := strings.Replace(sample(t, "horizon-clouds.yaml"), `password: "s3cret pass"`, "", 1)
	variables := set{"OS_AUTH_URL": "https://env.example\r", "OS_USER_ID": "u", "OS_PASSWORD": "s3cret\r", "OS_PROJECT_ID": "p", "OS_REGION_NAME": "r"}
	for name, c := range map[string]struct {
		files, env    set
		profile, want string
	}{
		"the only cloud":        {files: set{config + "clouds.yaml": one}, want: application},
		"the working directory": {files: set{config + "clouds.yaml": several, "clouds.yml": one}, want: application},
		"XDG":                   {files: set{"x/openstack/clouds.yaml": one}, env: set{"XDG_CONFIG_HOME": "x"}, want: application},
		"a named file":          {files: set{"clouds.yaml": several, "home/a": one}, env: set{"OS_CLIENT_CONFIG_FILE": "~/a"}, want: application},
		"a missing named file":  {files: set{"clouds.yaml": one}, env: set{"OS_CLIENT_CONFIG_FILE": "a"}, want: "Unauthorized: OS_CLIENT_CONFIG_FILE names a,"},
		"several clouds":        {files: set{"clouds.yaml": several}, want: "select one with chain:NAME"},
		"OS_CLOUD":              {files: set{"clouds.yaml": several}, env: set{"OS_CLOUD": "PCP-ABC-dc3-a"}, want: "region=dc3-a"},
		"a profile":             {files: set{"clouds.yaml": several}, env: set{"OS_CLOUD": "PCP-ABC-dc3-a"}, profile: "PCP-ABC-dc4-a", want: "region=dc4-a"},
		"a wrong profile":       {files: set{"clouds.yaml": one}, env: variables, profile: "x", want: `has no cloud "x"; write one of openstack`},
		"variables": {files: set{"clouds.yaml": one}, env: variables, want: "https://env.example/v3/ region=r userID=u " +
			"password=s3cret projectID=p"},
		"OS_PASSWORD":        {files: set{"clouds.yaml": bare}, env: set{"OS_PASSWORD": "s3cret pass", "OS_REGION_NAME": "ZH"}, want: horizon},
		"another's password": {files: set{"clouds.yaml": bare}, env: variables, profile: "openstack", want: "auth.password is missing"},
		"secure.yaml": {
			files: set{"a/b.yaml": bare, "a/secure.yaml": "clouds: {openstack: {region_name: ZH, auth: {password: s3cret pass}}}"},
			env:   set{"OS_CLIENT_CONFIG_FILE": "a/b.yaml"}, want: horizon,
		},
	} {
		t.Run(name, func(t *testing.T) {
			dir := t.TempDir()
			t.Chdir(dir)
			for _, pair := range os.Environ() {
				if name, _, _ := strings.Cut(pair, "="); strings.HasPrefix(name, "OS_") || name == "XDG_CONFIG_HOME" {
					t.Setenv(name, "")
				}
			}
			t.Setenv("HOME", filepath.Join(dir, "home"))
			for name, value := range c.env {
				t.Setenv(name, value)
			}
			for path, text := range c.files {
				write(t, path, []byte(text))
			}
			found, err := credentials.Find(secrets.Value{}, c.profile, "")
			if got := outcome(t, found, err); !strings.Contains(got, c.want) {
				t.Errorf(" got %s\nwant %s", got, c.want)
			}
		})
	}
}

func write(t *testing.T, path string, data []byte) {
	t.Helper()
	if err := os.MkdirAll(filepath.Dir(path), 0o700); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(path, data, 0o600); err != nil {
		t.Fatal(err)
	}
}

func TestCAHasOnlyCertificates(t *testing.T) {
	key := ed25519.NewKeyFromSeed(make([]byte, ed25519.SeedSize))
	template := &x509.Certificate{SerialNumber: big.NewInt(1)}
	der, err := x509.CreateCertificate(nil, template, template, key.Public(), key)
	if err != nil {
		t.Fatal(err)
	}
	ca := pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der})
	path := filepath.Join(t.TempDir(), "ca.pem")
	write(t, path, append(pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: key}), ca...))
	for _, value := range []string{path, string(ca)} {
		c, err := find(sample(t, "application-clouds.yaml")+fmt.Sprintf("    cacert: %q\n", value), "", "")
		if err != nil || c.TLS.RootCAs == nil || c.TLS.InsecureSkipVerify || !bytes.Equal(c.CA, ca) {
			t.Errorf("cacert %s: got %s, %v", value, c.CA, err)
		}
	}
}

func TestCredentialsHideTheirSecrets(t *testing.T) {
	c, err := find(sample(t, "horizon-clouds.yaml"), "", "")
	if err != nil {
		t.Fatal(err)
	}
	var out bytes.Buffer
	fmt.Fprintf(&out, "%v %+v %#v %s", c, &c, c, []credentials.Credentials{c})
	slog.New(slog.NewJSONHandler(&out, nil)).Info("", "c", c)
	slog.New(slog.NewTextHandler(&out, nil)).Info("", "c", c)
	if _, err := json.Marshal(c); err == nil || strings.Contains(out.String(), secret) {
		t.Errorf("json.Marshal: %v; printed: %s", err, &out)
	}
}
