package compare

import (
	"bytes"
	"compress/gzip"
	"encoding/pem"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/ichor-project/ichor/internal/clients/talos/machineconfig"
	"github.com/ichor-project/ichor/internal/clients/talos/pki"
	"github.com/ichor-project/ichor/internal/model/catalog"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/secrets"
	"github.com/ichor-project/ichor/internal/specs/check"
)

func withKine(t *testing.T, settings string, edits ...string) File {
	t.Helper()
	return load(t, "aws", append(edits, "  controlPlane:", "  datastore: kine\n  kine: {"+settings+"}\n  controlPlane:")...)
}

func TestADifferentDatastoreIsShown(t *testing.T) {
	kine := withKine(t, `url: "env:A", image: "kine:v1"`)
	for name, tc := range map[string]struct {
		other         File
		fields, cause string
	}{
		"etcd": {
			load(t, "aws"),
			"spec.datastore spec.kine.image spec.kine.url cluster.apiServer.extraArgs.egress-selector-config-file machine.files machine.pods", "spec.datastore",
		},
		"another image": {withKine(t, `url: "env:A", image: "kine:v2"`), "spec.kine.image machine.pods", "spec.kine.image"},
	} {
		var fields []string
		for _, d := range mustCompare(t, tc.other, kine).Differences {
			fields = append(fields, d.Field)
			if d.Class != Asked || len(d.Nodes) > 0 && !slices.Equal(d.Because, []string{tc.cause}) || strings.Contains(text(d.B), "PRIVATE KEY") {
				t.Errorf("%s: %s is %s, of class %s, because of %v", name, d.Field, text(d.B), d.Class, d.Because)
			}
		}
		if got := strings.Join(fields, " "); got != tc.fields {
			t.Errorf("%s: the differences are %s", name, got)
		}
	}
}

// The largest patch that validation accepts fits beside the longest URL and the largest CA, which validation does not know.
func TestKineFitsIntoTheUserDataOfAWS(t *testing.T) {
	random := rand.NewChaCha8([32]byte{})
	noise := make([]byte, 6000) // 8 KiB in PEM
	_, _ = random.Read(noise)   // it never fails
	database := secrets.Database{URL: secrets.NewValue(make([]byte, 1024)), CA: string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: noise}))}
	aws, _ := catalog.Named("aws")
	for _, v := range versions {
		f := withKine(t, `url: "env:A", ca: "env:B", image: "kine:v1"`, versions[0].talos, v.talos, versions[0].kubernetes, v.kubernetes)
		const field = "spec.talos.patches[0]"
		var fits []byte
		for !check.Spec(f.Cluster, check.Options{Bodies: f.Bodies}).Has("spec.controlPlane.patches") {
			fits = f.Bodies[field]
			for range 10 {
				f.Bodies[field] = fmt.Appendf(f.Bodies[field], "    net.core.n%08d: \"1\"\n", random.Uint64()%1e8)
			}
		}
		f.Bodies[field] = fits
		bundle, err := pki.NewBundle(v.contract, time.Unix(0, 0))
		if err != nil {
			t.Fatal(err)
		}
		_, samples, err := Render(f, bundle)
		if err != nil || samples[0].Role != cluster.RoleControlPlane {
			t.Fatal(err)
		}
		config, err := machineconfig.WithKine(samples[0].Config, machineconfig.Kine{Image: "kine:v1", Database: database})
		var packed bytes.Buffer
		w := gzip.NewWriter(&packed)
		_, _ = w.Write(config.Reveal()) // a buffer takes everything
		if _ = w.Close(); err != nil || packed.Len() > aws.UserDataMax || len(fits) < 4<<10 {
			t.Errorf("%s: a patch of %d bytes gives user data of %d: %v", v.contract, len(fits), packed.Len(), err)
		}
	}
}
