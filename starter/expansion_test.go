package starter

import (
	"bytes"
	"compress/gzip"
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/ichor-project/ichor/internal/clients/kube"
	"github.com/ichor-project/ichor/internal/clients/talos"
	"github.com/ichor-project/ichor/internal/clients/talos/machineconfig"
	openstack "github.com/ichor-project/ichor/internal/cloud/openstack/credentials"
	"github.com/ichor-project/ichor/internal/people/credentials"
	"github.com/ichor-project/ichor/internal/secrets"
)

// The documents of specs are tested in internal/specs/specfile, and the files that Ichor decodes itself in decode.
func TestLibrariesGetNoDocumentThatExpandsTooFar(t *testing.T) {
	text := []byte("clouds:\n  a: &a [" + strings.Repeat("x,", 1000) + "]\n  b: [" + strings.Repeat("*a,", 200) + "]\n")
	file := secrets.NewValue(text)
	errOf := func(_ any, err error) error { return err }
	for name, err := range map[string]error{
		"a manifest":              errOf(kube.Decode("m", text)),
		"a kubeconfig":            errOf(kube.New(file, kube.Options{})),
		"a kubeconfig to add to":  errOf(credentials.MergeKubeconfig(file, file)),
		"a talosconfig":           errOf(talos.ReadTalosconfig(file, "", time.Time{})),
		"a talosconfig to add to": errOf(credentials.MergeTalosconfig(file, file)),
		"a machine config":        errOf(machineconfig.ReadConfig(text)),
		"compressed user data":    errOf(machineconfig.ReadConfig(gzipped(t, text))),
		"clouds.yaml":             errOf(openstack.Find(file, "", "")),
	} {
		for _, want := range []string{"clouds.b[99]", "line 3", "too large with its aliases expanded"} {
			if err == nil || !strings.Contains(err.Error(), want) {
				t.Errorf("%s: the error lacks %q: %v", name, want, err)
			}
		}
	}
	long := append([]byte("version: v1alpha1\nmachine: {}\n"), bytes.Repeat([]byte("\n"), 17<<20)...)
	if _, err := machineconfig.ReadConfig(gzipped(t, long)); err == nil || !strings.Contains(err.Error(), "more than 16 MiB") {
		t.Errorf("user data that is too long: %v", err)
	}
}

func gzipped(t *testing.T, text []byte) []byte {
	var out bytes.Buffer
	zip := gzip.NewWriter(&out)
	if _, err := zip.Write(text); errors.Join(err, zip.Close()) != nil {
		t.Fatal(err)
	}
	return out.Bytes()
}
