package specfile

import (
	"context"
	"errors"
	"io/fs"
	"net/url"
	"strconv"
	"strings"
	"testing"
	"testing/fstest"

	"github.com/ichor-project/ichor/internal/model/cluster"
)

const (
	ciphertext = "ENC[AES256_GCM,data:" + secret + ",iv:AAAA,tag:AAAA,type:str]"
	sopsFooter = "sops:\n  mac: " + ciphertext + "\n  version: 3.10.2\n"
	sopsSecret = "apiVersion: v1\nkind: Secret\nmetadata: {name: web}\nstringData:\n  password: " + ciphertext + "\n" + sopsFooter
)

func TestFilesOfOtherToolsAreRefused(t *testing.T) {
	plain := string(spec("inline: '" + strings.TrimSpace(manifest) + "'"))
	places := map[string]string{
		"spec.manifests[0]":     string(spec("file: f")),
		"spec.talos.patches[0]": strings.Replace(plain, oldTalos, oldTalos+", patches: [{file: f}]", 1),
		"spec.addons[0].values": plain + "  addons: [{name: web, namespace: web, chart: {file: chart}, values: [{file: f}]}]\n",
		"its archive":           plain + "  addons: [{name: web, namespace: web, chart: {file: f}}]\n",
	}
	charts := Charts{
		Fetch: func(_ context.Context, c cluster.Chart, files fs.FS, _ func(*url.URL) bool) ([]byte, error) {
			return fs.ReadFile(files, c.File)
		},
		Render: func(context.Context, cluster.Release) (cluster.RenderedChart, error) {
			return cluster.RenderedChart{Name: "web", Version: "1.0.0"}, nil
		},
	}
	for text, says := range map[string]string{
		sopsSecret:                               "stringData.password is encrypted with SOPS",
		"replicas_unencrypted: 1\n" + sopsFooter: "sops.mac is encrypted with SOPS",
		`{"data": "` + ciphertext + `", "sops": {"mac": "` + ciphertext + `"}}`: "SOPS",
		"A=" + ciphertext + "\nsops_mac=" + ciphertext + "\n":                   "SOPS",
		"[a]\nb = " + ciphertext + "\n\n[sops]\nmac     = " + ciphertext + "\n": "SOPS",
		"$ANSIBLE_VAULT;1.1;AES256\n6162\n":                                     "ansible-vault",
		"password: !vault |\n  $ANSIBLE_VAULT;1.1;AES256\n  6162\n":             "password is encrypted with ansible-vault",
		"\x00GITCRYPT\x00\xff\xfe":                                              "git-crypt",
		"age-encryption.org/v1\n-> X25519 AAAA\n\xff":                           "with age",
		"-----BEGIN AGE ENCRYPTED FILE-----\r\nAAAA\r\n":                        "with age",
		"version https://git-lfs.github.com/spec/v1\noid sha256:00\nsize 9\n":   "git lfs pull",
	} {
		r := Reader{Files: fstest.MapFS{"f": {Data: []byte(text)}, "chart": {Data: []byte("an archive")}}, Charts: charts}
		for field, spec := range places {
			if problems, _ := verdict(t, r, spec); !strings.Contains(problems.Error(), field) || !strings.Contains(problems.Error(), says) {
				t.Errorf("%q as %s: %v, want %s", text, field, problems, says)
			}
		}
		problems, _ := verdict(t, r, text)
		wantReasons(t, problems, says)
	}

	charts.Render = func(context.Context, cluster.Release) (cluster.RenderedChart, error) {
		return cluster.RenderedChart{}, errors.New("a template fails")
	}
	r := Reader{Files: fstest.MapFS{"f": {Data: []byte(sopsSecret)}, "chart": {Data: []byte("an archive")}}, Charts: charts}
	problems, _ := verdict(t, r, places["spec.addons[0].values"])
	wantReasons(t, problems, "SOPS")
}

func TestCiphertextThatIsMeantToStay(t *testing.T) {
	for _, text := range []string{
		strings.Replace(sopsSecret, "kind: Secret", "kind: SopsSecret", 1),
		"apiVersion: v1\nkind: ConfigMap\nmetadata: {name: web}\ndata: {file: " + strconv.Quote(sopsSecret) + "}\n",
	} {
		problems, _ := verdict(t, Reader{}, string(spec("inline: "+strconv.Quote(text))))
		wantReasons(t, problems)
	}
}

// An older release may have published such a file, or applied it.
func TestPublishedFileOfAnotherTool(t *testing.T) {
	text := string(spec("inline: " + strconv.Quote(sopsSecret)))
	r := withCluster(t, text)
	problems, warnings := verdict(t, r, text)
	wantReasons(t, problems)
	wantReasons(t, warnings, "the cluster has it already")

	l, _ := Reader{}.Read(t.Context(), []byte(text))
	if ifNew, err := r.NewProblems(t.Context(), l.WithDigests()); err != nil || len(ifNew) > 0 {
		t.Errorf("for the cluster that has it: %v, %v", ifNew, err)
	}
	r.Record = nil
	ifNew, err := r.NewProblems(t.Context(), l.WithDigests())
	if err != nil {
		t.Fatal(err)
	}
	wantReasons(t, ifNew, "SOPS")
}
