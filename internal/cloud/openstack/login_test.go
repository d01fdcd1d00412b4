package openstack_test

import (
	"errors"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/cloud"
	"github.com/ichor-project/ichor/internal/secrets"
	"github.com/ichor-project/ichor/testsuite/devcloud/faults"
	sim "github.com/ichor-project/ichor/testsuite/devcloud/openstack"
)

func TestLogin(t *testing.T) {
	inProject(t, "an expired token is replaced", sim.Options{}, func(t *testing.T, w *project) {
		w.withoutEndpoint()
		time.Sleep(2 * time.Minute)
		w.inject(faults.Fault{Route: createServer, Effect: faults.Status, Status: http.StatusUnauthorized})
		w.create(w.request("a1"))
		if w.only("servers"); w.requests(http.MethodPost, "/auth/tokens") != 2 {
			t.Errorf("%d logins", w.requests(http.MethodPost, "/auth/tokens"))
		}
	})
	inProject(t, "a deleted credential is no missing server", sim.Options{}, func(t *testing.T, w *project) {
		w.withoutEndpoint()
		ref := w.start("a1").Ref
		w.DeleteCredential()
		w.reopen()
		w.faults.ClearRequests()
		for range 5 {
			_, err := w.p.GetMachine(t.Context(), ref)
			wantError(t, err, fault.Unauthorized, "application credential")
			if gone, err := w.p.DeleteMachine(t.Context(), ref); gone || err == nil {
				t.Errorf("DeleteMachine = %t, %v", gone, err)
			}
		}
		if n := len(w.faults.Requests(0)); n != 1 {
			t.Errorf("%d requests, of which Keystone may count each towards a lockout", n)
		}
	})
	inProject(t, "a refusal may quote the secret", sim.Options{}, func(t *testing.T, w *project) {
		w.inject(faults.Fault{
			Route: "POST /identity/v3/auth/tokens", Effect: faults.Status, Status: http.StatusBadRequest,
			Body: `{"error": {"message": "Invalid input: '` + sim.CredentialSecret + `' is too short"}}`,
		})
		_, err := w.p.Flavors(t.Context())
		if wantError(t, err, fault.Unauthorized); strings.Contains(err.Error(), sim.CredentialSecret) {
			t.Errorf("%v", err)
		}
	})
	inProject(t, "a lost role does not hide the load balancer", sim.Options{}, func(t *testing.T, w *project) {
		w.build()
		w.inject(faults.Fault{Route: "GET /load-balancer/**", Effect: faults.Status, Status: http.StatusForbidden, Count: -1})
		_, err := w.p.ListResources(t.Context(), shop)
		wantError(t, err, fault.Unauthorized)
	})
}

// Nova's schema quotes the value that it refuses, and the config may have grown by the floating IP after its size was checked.
func TestNoConfigInErrors(t *testing.T) {
	for name, size := range map[string]int{"the answer is cut off": 49150, "the answer is whole": 0} {
		inProject(t, name, sim.Options{}, func(t *testing.T, w *project) {
			w.withoutEndpoint()
			const config, encoded = "key: canary!", "a2V5OiBjYW5hcnkh"
			if size == 0 {
				w.inject(faults.Fault{
					Route: createServer, Effect: faults.Status, Status: http.StatusBadRequest,
					Body: `{"badRequest": {"message": "Invalid input for field/attribute user_data. Value: ` + encoded + `. '` + encoded + `' is too long"}}`,
				})
			}
			req := w.request("a1")
			req.UserDataFor = func(string) (secrets.Value, error) {
				return secrets.NewValue([]byte(strings.Repeat(config, size/len(config)+1))), nil
			}
			_, err := w.p.EnsureMachine(t.Context(), req)
			wantError(t, err, fault.Invalid)
			for cause := err; cause != nil; cause = errors.Unwrap(cause) {
				if strings.Contains(cause.Error(), encoded) {
					t.Errorf("%.200v", cause)
				}
			}
		})
	}
}

// Only a service's own answer about the resource proves that it is gone.
func TestAbsence(t *testing.T) {
	for name, body := range map[string]string{
		"a proxy":         "<html>404</html>",
		"an unknown path": `{"message": "The resource could not be found.<br /><br />", "code": "404 Not Found", "title": "Not Found"}`,
		"no extension":    `{"NeutronError": {"type": "HTTPNotFound", "message": "The resource could not be found."}}`,
	} {
		inProject(t, name, sim.Options{}, func(t *testing.T, w *project) {
			w.build()
			ref := w.start("a1").Ref
			w.inject(faults.Fault{Route: "GET /**", Effect: faults.Status, Status: http.StatusNotFound, Body: body, Count: -1})
			_, err := w.p.GetMachine(t.Context(), ref)
			wantError(t, err, fault.Unavailable)
			_, err = w.p.GetImage(t.Context(), sim.StockImage)
			wantError(t, err, fault.Unavailable)
			for _, r := range w.have {
				_, err := w.p.DeleteResource(t.Context(), r)
				wantError(t, err, fault.Unavailable)
			}
		})
	}
	inProject(t, "the marker of a page", sim.Options{PageSize: 1}, func(t *testing.T, w *project) {
		w.build()
		w.post("/network/v2.0/networks", "network", sim.Record{"name": "another"})
		w.inject(faults.Fault{
			Route: "GET /network/v2.0/networks", Nth: 2, Effect: faults.Status, Status: http.StatusNotFound,
			Body: `{"NeutronError": {"type": "NetworkNotFound", "message": "Network could not be found."}}`,
		})
		_, err := w.p.ListResources(cloud.WithoutParts(t.Context()), shop)
		wantError(t, err, fault.Unavailable)
	})
}
