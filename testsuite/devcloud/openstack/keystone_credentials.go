package openstack

import (
	"fmt"
	"net/http"
	"slices"
	"strings"
)

// This file follows keystone/api/users.py and keystone/application_credential/core.py, also in the order of the checks.

// caller is who has a token.
type caller struct {
	user       string
	restricted bool
}

func (c caller) suffix() string { return fmt.Sprintf(".%s.%t", c.user, c.restricted) }

// callerOf takes a token without a suffix, as Do sends it, for that of the project's user.
func (k *keystone) callerOf(r *http.Request) (who caller, valid bool) {
	parts := strings.Split(r.Header.Get("X-Auth-Token"), ".")
	if who.user = UserID; len(parts) == 3 {
		who = caller{parts[1], parts[2] == "true"}
	}
	return who, parts[0] == k.token()
}

// credential returns an application credential, or nil.
func (k *keystone) credential(id string) Record {
	if id == CredentialID && !k.deleted.Load() {
		return Record{"id": id, "name": "ichor", "secret": CredentialSecret, "user_id": UserID}
	}
	k.mu.Lock()
	defer k.mu.Unlock()
	return first(slices.DeleteFunc(slices.Clone(k.made), func(r Record) bool { return r.ID() != id }))
}

// Credentials returns copies of the application credentials that users have created, oldest first, with their "secret" and "user_id".
func (c *Cloud) Credentials() []Record {
	c.keystone.mu.Lock()
	defer c.keystone.mu.Unlock()
	return each(c.keystone.made, Record.plain)
}

var (
	forbidden  = keystoneError(http.StatusForbidden, "You are not authorized to perform the requested action.")
	restricted = keystoneError(http.StatusForbidden,
		"Using method 'application_credential' is not allowed for managing additional application credentials.")
)

func (k *keystone) credentialRoutes(mux *http.ServeMux) {
	handle := func(method, rest string, f func(*request, caller) answer) {
		mux.HandleFunc(method+" /identity/v3/users/{user}/application_credentials"+rest, func(rw http.ResponseWriter, r *http.Request) {
			q := parse(r)
			k.mu.Lock()
			defer k.mu.Unlock()
			switch who, valid := k.callerOf(r); {
			case !valid:
				unauthorized.write(rw)
			case who.user != r.PathValue("user"):
				forbidden.write(rw)
			case who.restricted && method != http.MethodGet:
				restricted.write(rw)
			default:
				f(q, who).write(rw)
			}
		})
	}
	handle(http.MethodGet, "", func(_ *request, who caller) answer { return ok(Record{"application_credentials": k.of(who.user)}) })
	handle(http.MethodPost, "", k.createCredential)
	handle(http.MethodDelete, "/{id}", func(q *request, _ caller) answer {
		had := len(k.made)
		if k.made = slices.DeleteFunc(k.made, func(r Record) bool { return r.ID() == q.PathValue("id") }); len(k.made) == had {
			return keystoneError(http.StatusNotFound, "Could not find Application Credential: "+q.PathValue("id")+".")
		}
		return answer{status: http.StatusNoContent}
	})
}

// of returns the credentials of a user as a list shows them.
func (k *keystone) of(user string) []Record {
	out := []Record{}
	for _, r := range k.made {
		if r["user_id"] == user {
			out = append(out, Record{"id": r.ID(), "name": r["name"], "project_id": ProjectID, "unrestricted": r["unrestricted"]})
		}
	}
	return out
}

func (k *keystone) createCredential(q *request, who caller) answer {
	r, has := q.body.Sub("application_credential"), k.of(who.user)
	switch limit := k.options.CredentialLimit; {
	case k.options.NoNewCredentials:
		return forbidden
	case limit > 0 && len(has) >= limit:
		return keystoneError(http.StatusForbidden,
			fmt.Sprintf("Unable to create additional application credentials, maximum of %d already exceeded for user.", limit))
	case k.options.Federated:
		return keystoneError(http.StatusBadRequest, "Invalid application credential: Could not find role assignment with role: member.")
	case slices.ContainsFunc(has, func(o Record) bool { return o["name"] == r["name"] }):
		return keystoneError(http.StatusConflict, "Conflict occurred attempting to store application_credential - Duplicate entry.")
	}
	k.serial++
	r["id"], r["user_id"] = fmt.Sprintf("%032x", k.serial), who.user
	k.made = append(k.made, r)
	return answer{http.StatusCreated, Record{"application_credential": r}}
}
