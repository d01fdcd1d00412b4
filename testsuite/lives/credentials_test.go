package lives

import (
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/ichor-project/ichor/internal/base/remedy"
	"github.com/ichor-project/ichor/testsuite/advice"
)

const sharesWithDemo = `would hold the same cloud credentials as those of cluster "demo"`

func TestSecondClusterWithTheSameToken(t *testing.T) {
	fromInit(t, initCloudscale, "", func(s *initial) {
		s.exits(0, applyInitial)
		const again = " --yes --admin-cidrs 127.0.0.0/8 --cloud cloudscale --zone lpg1"
		s.exits(0, "init second"+again, sharesWithDemo, "cannot be created yet")
		s.exits(exitInvalid, "apply -f second.yaml --yes", sharesWithDemo)
		s.must(os.WriteFile("published.json", []byte(s.exits(0, "spec publish -f second.yaml")), 0o600))
		s.exits(exitInvalid, "provision -f published.json", sharesWithDemo)
		if n := len(s.of("")); n != 2 {
			t.Fatalf("after the refusals there are %d machines", n)
		}

		edit := func(file, from, to string) {
			text, err := os.ReadFile(file)
			s.must(err)
			s.must(os.WriteFile(file, []byte(strings.Replace(string(text), from, to, 1)), 0o600))
		}
		const own, shared = "zone: lpg1, credentials: 'env:SECOND'", "zone: lpg1, shareCredentials: true"
		p := s.person("plan", "-f", "second.yaml")
		p.Types = func([]string) string { edit("second.yaml", "zone: lpg1", own); return "" }
		advice.Follow(t, p, sharesWithDemo, remedy.SeparateOrShare())
		s.exits(0, "apply -f second.yaml --yes")

		edit("second.yaml", "env:SECOND", "env:CLOUDSCALE_API_TOKEN")
		s.exits(exitInvalid, "apply -f second.yaml --yes", sharesWithDemo)
		edit("second.yaml", "zone: lpg1", shared)
		s.exits(0, "apply -f second.yaml --yes")
		s.exits(0, applyInitial, "nothing was changed") // the consent of one is enough

		s.exits(0, "init third --share-credentials yes"+again, "Create the cluster with")
		s.exits(0, "plan -f third.yaml")
	})
}

func TestLifeOfAClustersCredential(t *testing.T) {
	fromInit(t, initCloudscale, "", func(s *initial) {
		var had []string
		wantNew := func(after string) {
			t.Helper()
			now := s.world.Credentials()
			if len(now) != 1 || slices.Contains(had, now[0]) {
				t.Fatalf("after %s the cloud has the credentials %v; it had %v", after, now, had)
			}
			had = append(had, now[0])
			s.wantNoDrift()
		}
		s.set("cloud: {provider: openstack, zone: lpg1}\nsecrets: [{namespace: kube-system, name: cloud-config, key: cloud.conf, from: 'cloud:env:BY_HAND'}]")
		s.exits(0, applyInitial)
		if all := s.world.Credentials(); len(all) > 0 {
			t.Fatalf("a spec that names a credential has got %v", all)
		}
		s.set("secrets: null")
		s.exits(0, "plan -f demo.yaml", "a credential of the cluster's own")
		s.losingResults([]string{"SetKubeSecrets"}, func() { s.exits(0, applyInitial) })
		wantNew("the apply")

		key := regexp.MustCompile(`backups/[^\s;,]+`).FindString(s.exits(0, "backup demo"))
		s.exits(0, "rotate demo talos-ca --yes")
		wantNew("a rotation")

		s.world.Vanish(s.of(planes)[0].Name)
		s.exits(0, "restore demo --yes --snapshot "+key, "is restored")
		s.wantNoDrift()

		s.losingResults([]string{"ForgetCluster"}, func() { s.exits(0, "delete demo --yes") })
		if all := s.world.Credentials(); len(all) > 0 {
			t.Fatalf("the deletion has left %v", all)
		}
		had = nil
		s.exits(0, "recover demo --yes")
		wantNew("the recovery")
	})
}
