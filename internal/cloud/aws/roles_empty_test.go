package aws

import (
	"net/http"
	"net/url"
	"strings"
	"testing"

	"github.com/ichor-project/ichor/internal/base/fault"
)

// The cloud controller manager runs on control planes, so the role of worker nodes does not help it.
func TestOneOfTwoProfilesHasNoRole(t *testing.T) {
	p := open(t, &fakeAPI{answer: map[string]func(url.Values) (int, string){"GetInstanceProfile": func(form url.Values) (int, string) {
		roles := map[string]string{"ichor-nodes": "<member><Arn>arn:aws:iam::1:role/ichor-nodes</Arn></member>"}[form.Get("InstanceProfileName")]
		return http.StatusOK, `<GetInstanceProfileResponse><GetInstanceProfileResult><InstanceProfile><Roles>` + roles +
			`</Roles></InstanceProfile></GetInstanceProfileResult></GetInstanceProfileResponse>`
	}}}, func(o *Options) { o.InstanceProfile, o.ControlPlaneInstanceProfile = "ichor-nodes", "ichor-planes" })
	roles, err := p.MachineRoles(t.Context())
	if !fault.Is(err, fault.Invalid) || fault.HTTPStatusOf(err) != 0 || !strings.Contains(err.Error(), "--instance-profile-name ichor-planes") {
		t.Errorf("got %v, %v", roles, err)
	}
}
