package openstack

import (
	"fmt"
	"net/http"
	"slices"
	"sync"
	"sync/atomic"
	"time"
)

// keystone serves all regions. All logins get the same token until it expires, followed by who has logged in.
type keystone struct {
	options Options
	expired atomic.Int64
	deleted atomic.Bool

	mu sync.Mutex
	// made are the application credentials that users have created.
	made   []Record
	serial int
}

var unauthorized = keystoneError(http.StatusUnauthorized, "The request you have made requires authentication.")

func keystoneError(status int, message string) answer {
	return answer{status, Record{"error": Record{"code": status, "title": http.StatusText(status), "message": message}}}
}

func (k *keystone) token() string { return fmt.Sprintf("gAAAAAB-%d", k.expired.Load()) }

func (k *keystone) prefix(region string) string {
	if region == k.options.Regions[0] {
		return ""
	}
	return "/regions/" + region
}

func (k *keystone) routes(mux *http.ServeMux) {
	versions := func(rw http.ResponseWriter, r *http.Request) {
		v3 := Record{"id": "v3.14", "status": "stable", "links": []Record{{"rel": "self", "href": origin(r) + "/identity/v3/"}}}
		answer{http.StatusMultipleChoices, Record{"versions": Record{"values": []Record{v3}}}}.write(rw)
	}
	mux.HandleFunc("GET /identity", versions)
	mux.HandleFunc("GET /identity/{$}", versions)
	mux.HandleFunc("POST /identity/v3/auth/tokens", func(rw http.ResponseWriter, r *http.Request) {
		a, who := k.login(parse(r))
		if !a.failed() {
			rw.Header().Set("X-Subject-Token", k.token()+who.suffix())
		}
		a.write(rw)
	})
	k.credentialRoutes(mux)
}

func (k *keystone) login(q *request) (answer, caller) {
	auth := q.body.Sub("auth")
	credential, user := auth.Sub("identity").Sub("application_credential"), auth.Sub("identity").Sub("password").Sub("user")
	who, known := caller{user: UserID}, k.credential(credential.ID())
	switch {
	case credential == nil && user.ID() == OtherUserID && user.Text("password") == OtherPassword:
		who.user = OtherUserID
	case credential == nil:
		if user.Text("password") != Password || user.Text("name") != UserName && user.ID() != UserID {
			return unauthorized, who
		}
	case k.options.NoCredentialLogin:
		return keystoneError(http.StatusUnauthorized, "Attempted to authenticate with an unsupported method."), who
	case known == nil:
		return keystoneError(http.StatusNotFound, "Could not find Application Credential: "+credential.ID()+"."), who
	case auth["scope"] != nil:
		return keystoneError(http.StatusUnauthorized, "Error authenticating with application credential: Application credentials cannot request a scope."), who
	case credential.Text("secret") != known.Text("secret"):
		return unauthorized, who
	default:
		who = caller{user: known.Text("user_id"), restricted: known["unrestricted"] != true}
	}
	const layout = microseconds + "Z"
	now, domain := time.Now().UTC(), Record{"id": "default", "name": "Default"}
	token := Record{
		"methods": auth.Sub("identity")["methods"], "issued_at": now.Format(layout), "expires_at": now.Add(time.Hour).Format(layout),
		"user": Record{"id": who.user, "name": UserName, "domain": domain},
	}
	if credential != nil {
		token["application_credential"] = Record{"id": known.ID(), "name": known["name"], "restricted": who.restricted}
	}
	if credential != nil || auth["scope"] != nil {
		roles := append([]string{"member", "reader"}, k.options.MoreRoles...)
		if !k.options.NoBalancerRole {
			roles = append(roles, "load-balancer_member")
		}
		token["roles"] = each(roles, func(name string) Record { return Record{"id": name, "name": name} })
		token["project"], token["catalog"] = Record{"id": ProjectID, "name": UserName, "domain": domain}, k.catalog(origin(q.Request))
	}
	return answer{http.StatusCreated, Record{"token": token}}, who
}

func (k *keystone) catalog(base string) (catalog []Record) {
	add := func(kind, path string) {
		var endpoints []Record
		for _, region := range slices.Backward(k.options.Regions) {
			url := base + k.prefix(region) + path
			if kind == "identity" {
				url = base + path
			}
			endpoints = append(endpoints, Record{"id": kind + region, "interface": "public", "region": region, "region_id": region, "url": url})
		}
		catalog = append(catalog, Record{"id": kind, "type": kind, "name": kind, "endpoints": endpoints})
	}
	add("identity", "/identity/v3")
	add("compute", novaPath)
	add("network", "/network")
	add("image", "/image")
	if !k.options.NoOctavia {
		add("load-balancer", "/load-balancer")
	}
	if !k.options.NoCinder {
		add("volumev3", cinderPath)
	}
	return catalog
}
