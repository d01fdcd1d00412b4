package changes

import (
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/ichor-project/ichor/internal/base/remedy"
	"github.com/ichor-project/ichor/testsuite/advice"
	"github.com/ichor-project/ichor/testsuite/lives"
)

const sharesWithDemo = `would hold the same cloud credentials as those of cluster "demo"`

func TestSecondClusterWithTheSameToken(t *testing.T) {
	lives.FromInit(t, lives.InitCloudscale, "", func(s *lives.Initial) {
		s.Exits(0, lives.ApplyInitial)
		const again = " --yes --admin-cidrs 127.0.0.0/8 --cloud cloudscale --zone lpg1"
		s.Exits(0, "init second"+again, sharesWithDemo, "cannot be created yet")
		s.Exits(lives.ExitInvalid, "apply -f second.yaml --yes", sharesWithDemo)
		s.Must(os.WriteFile("published.json", []byte(s.Exits(0, "spec publish -f second.yaml")), 0o600))
		s.Exits(lives.ExitInvalid, "provision -f published.json", sharesWithDemo)
		if n := len(s.Of("")); n != 2 {
			t.Fatalf("after the refusals there are %d machines", n)
		}

		edit := func(file, from, to string) {
			text, err := os.ReadFile(file)
			s.Must(err)
			s.Must(os.WriteFile(file, []byte(strings.Replace(string(text), from, to, 1)), 0o600))
		}
		const own, shared = "zone: lpg1, credentials: 'env:SECOND'", "zone: lpg1, shareCredentials: true"
		p := s.Person("plan", "-f", "second.yaml")
		p.Types = func([]string) string { edit("second.yaml", "zone: lpg1", own); return "" }
		advice.Follow(t, p, sharesWithDemo, remedy.SeparateOrShare())
		s.Exits(0, "apply -f second.yaml --yes")

		edit("second.yaml", "env:SECOND", "env:CLOUDSCALE_API_TOKEN")
		s.Exits(lives.ExitInvalid, "apply -f second.yaml --yes", sharesWithDemo)
		edit("second.yaml", "zone: lpg1", shared)
		s.Exits(0, "apply -f second.yaml --yes")
		s.Exits(0, lives.ApplyInitial, "nothing was changed") // the consent of one is enough

		s.Exits(0, "init third --share-credentials yes"+again, "Create the cluster with")
		s.Exits(0, "plan -f third.yaml")
	})
}

func TestLifeOfAClustersCredential(t *testing.T) {
	lives.FromInit(t, lives.InitCloudscale, "", func(s *lives.Initial) {
		var had []string
		wantNew := func(after string) {
			t.Helper()
			now := s.World.Credentials()
			if len(now) != 1 || slices.Contains(had, now[0]) {
				t.Fatalf("after %s the cloud has the credentials %v; it had %v", after, now, had)
			}
			had = append(had, now[0])
			s.WantNoDrift()
		}
		s.Set("cloud: {provider: openstack, zone: lpg1}\nsecrets: [{namespace: kube-system, name: cloud-config, key: cloud.conf, from: 'cloud:env:BY_HAND'}]")
		s.Exits(0, lives.ApplyInitial)
		if all := s.World.Credentials(); len(all) > 0 {
			t.Fatalf("a spec that names a credential has got %v", all)
		}
		s.Set("secrets: null")
		s.Exits(0, "plan -f demo.yaml", "a credential of the cluster's own")
		s.LosingResults([]string{"SetKubeSecrets"}, func() { s.Exits(0, lives.ApplyInitial) })
		wantNew("the apply")

		key := regexp.MustCompile(`backups/[^\s;,]+`).FindString(s.Exits(0, "backup demo"))
		s.Exits(0, "rotate demo talos-ca --yes")
		wantNew("a rotation")

		s.World.Vanish(s.Of(lives.Planes)[0].Name)
		s.Exits(0, "restore demo --yes --snapshot "+key, "is restored")
		s.WantNoDrift()

		s.LosingResults([]string{"ForgetCluster"}, func() { s.Exits(0, "delete demo --yes") })
		if all := s.World.Credentials(); len(all) > 0 {
			t.Fatalf("the deletion has left %v", all)
		}
		had = nil
		s.Exits(0, "recover demo --yes")
		wantNew("the recovery")
	})
}
