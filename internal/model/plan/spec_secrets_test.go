package plan

import (
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/ichor-project/ichor/internal/model/cluster"
)

func TestChangedSecrets(t *testing.T) {
	token := cluster.KubeSecret{Namespace: "kube-system", Name: "cloudscale", Key: "access-token", From: "env:TOKEN"}
	renewed, url := token, token
	renewed.From, url.Key = "env:NEW_TOKEN", "url"
	const stay = "Secrets that were removed from the spec stay in the cluster"
	for name, tc := range map[string]struct {
		was, want, changed []cluster.KubeSecret
		effect             Effect
		note               string
	}{
		"another reference": {[]cluster.KubeSecret{token, url}, []cluster.KubeSecret{renewed, url}, []cluster.KubeSecret{renewed}, EffectNow, ""},
		"one more":          {[]cluster.KubeSecret{token}, []cluster.KubeSecret{url, token}, []cluster.KubeSecret{url}, EffectNow, ""},
		"one instead":       {[]cluster.KubeSecret{token}, []cluster.KubeSecret{url}, []cluster.KubeSecret{url}, EffectNow, stay},
		"one less":          {[]cluster.KubeSecret{token, url}, []cluster.KubeSecret{url}, nil, EffectNone, stay},
		"another order":     {[]cluster.KubeSecret{token, url}, []cluster.KubeSecret{url, token}, nil, EffectNone, "only their order differs"},
	} {
		was, want := recordedSpec(), recordedSpec()
		was.Secrets, want.Secrets = tc.was, tc.want
		got := ChangedFields(was, want, nil)
		if len(got) != 1 || got[0].Field != "spec.secrets" || got[0].Effect != tc.effect || got[0].Note != tc.note {
			t.Errorf("%s: %+v", name, got)
		}
		changed := ChangedSecrets(tc.was, tc.want)
		if diff := cmp.Diff(tc.changed, changed); diff != "" && len(tc.changed)+len(changed) > 0 {
			t.Errorf("%s (-want +got):\n%s", name, diff)
		}
	}
}
