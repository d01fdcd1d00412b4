// Package roles serves IAM: roles with their policies, instance profiles, managed policies and OpenID Connect providers.
// Package iam evaluates the policies.
package roles

import (
	"cmp"
	"context"
	"crypto/rand"
	"fmt"
	"log/slog"
	"maps"
	"net/http"
	"regexp"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/ichor-project/ichor/testsuite/devcloud/aws/account"
	"github.com/ichor-project/ichor/testsuite/devcloud/aws/query"
)

// Service has the entities of an account. Beside those that were created, there is an instance profile with a role of its name for
// each name that account.Settings.Presumes.
type Service struct {
	account *account.Account

	mu        sync.Mutex
	roles     map[string]*role    // by name in lower case; of the presumed ones those that a request has named
	profiles  map[string]*profile // by name in lower case
	providers map[string]Provider // by ARN
	policies  map[string]document // of the account, by path and name
	boundary  document            // until policies has another
}

// New returns a service in which nothing was created.
func New(a *account.Account) *Service {
	s := &Service{account: a, boundary: allowing("*")}
	s.Reset()
	return s
}

// Reset removes all that was created, and detaches all policies.
func (s *Service) Reset() {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, p := range s.profiles {
		s.account.RemoveProfile(p.Name)
	}
	s.roles, s.profiles, s.providers, s.policies = map[string]*role{}, map[string]*profile{}, map[string]Provider{}, map[string]document{}
}

// Entity is a role, an instance profile or a provider.
type Entity struct {
	Name, Path, ARN, ID string
	// Boundary is the ARN of a role's permissions boundary, if it has one.
	Boundary string
	Tags     []account.Tag
	created  string
	presumed bool
}

// longAgo is the date of all that is presumed.
const longAgo = "2026-01-02T03:04:05Z"

func presume(kind, name, id string) Entity {
	return Entity{Name: name, Path: "/", ARN: account.IAM + kind + "/" + name, ID: id + "DEVCLOUDEXAMPLE00", created: longAgo, presumed: true}
}

// Names, paths and tags are those of IAM's API model.
var (
	validName = regexp.MustCompile(`^[\w+=,.@-]+$`)
	validPath = regexp.MustCompile(`^/([!-~]{1,510}/)?$`)
	validTag  = regexp.MustCompile(`^[\pL\pZ\pN_.:/=+\-@]*$`)
)

func checkName(name string, most int) error {
	if !validName.MatchString(name) || len(name) > most {
		return invalid("The name '%s' must have 1 to %d alphanumeric characters or +=,.@_-", name, most)
	}
	return nil
}

func checkTags(tags []account.Tag) error {
	if err := account.CheckTags(tags); err != nil {
		return query.Refuse("InvalidInput", "%v", err)
	}
	for _, t := range tags {
		if !validTag.MatchString(t.Key + t.Value) {
			return invalid("The tag '%s' failed to satisfy constraint: Member must satisfy regular expression pattern", t.Key)
		}
	}
	return nil
}

// newEntity checks what a request says about a new entity, whose name has up to most characters.
func newEntity(kind, id, path, name string, most int, tags []account.Tag) (Entity, error) {
	path = cmp.Or(path, "/")
	if !validPath.MatchString(path) {
		return Entity{}, invalid("The specified value for path is invalid. It must begin and end with /.")
	}
	e := Entity{Name: name, Path: path, ARN: account.IAM + kind + path + name, ID: id + rand.Text()[:17], Tags: tags, created: now()}
	return e, cmp.Or(checkName(name, most), checkTags(tags))
}

func now() string { return time.Now().UTC().Format(time.RFC3339) }

// Created lists the entities that were created.
type Created struct {
	// The Detail of a role is its boundary, that of a profile the name of its role.
	Roles     []account.Item `json:"roles"`
	Profiles  []account.Item `json:"instanceProfiles"`
	Providers []account.Item `json:"oidcProviders"`
}

// Created returns the entities that were created.
func (s *Service) Created() Created {
	s.mu.Lock()
	defer s.mu.Unlock()
	out := Created{[]account.Item{}, []account.Item{}, []account.Item{}}
	item := func(e Entity, detail string) account.Item {
		return account.Item{ID: e.ARN, Name: e.Name, Detail: detail, Tags: account.TagMap(e.Tags)}
	}
	for _, r := range sorted(s.roles) {
		if !r.presumed {
			out.Roles = append(out.Roles, item(r.Entity, r.Boundary))
		}
	}
	for _, p := range sorted(s.profiles) {
		out.Profiles = append(out.Profiles, item(p.Entity, p.role))
	}
	for _, p := range sorted(s.providers) {
		out.Providers = append(out.Providers, item(p.Entity, ""))
	}
	return out
}

// sorted returns the values of a map in the order of their keys.
func sorted[V any](m map[string]V) (out []V) {
	for _, k := range slices.Sorted(maps.Keys(m)) {
		out = append(out, m[k])
	}
	return out
}

// Server returns the API.
func (s *Service) Server(log *slog.Logger) *query.Server {
	return &query.Server{
		Protocol: query.Query, Version: "2010-05-08", Namespace: "https://iam.amazonaws.com/doc/2010-05-08/", Log: log,
		Actions: map[string]query.Action{
			"ListRoles":                     on(s, listRoles),
			"GetRole":                       on(s, getRole),
			"CreateRole":                    on(s, createRole),
			"UpdateAssumeRolePolicy":        on(s, updateTrust),
			"DeleteRole":                    on(s, deleteRole),
			"ListRolePolicies":              on(s, listInline),
			"GetRolePolicy":                 on(s, getInline),
			"PutRolePolicy":                 on(s, putInline),
			"DeleteRolePolicy":              on(s, deleteInline),
			"ListAttachedRolePolicies":      on(s, listAttached),
			"AttachRolePolicy":              on(s, attach),
			"DetachRolePolicy":              on(s, detach),
			"CreatePolicy":                  on(s, createPolicy),
			"GetPolicy":                     on(s, getPolicy),
			"GetPolicyVersion":              on(s, getPolicyVersion),
			"ListInstanceProfiles":          on(s, listProfiles),
			"GetInstanceProfile":            on(s, getProfile),
			"CreateInstanceProfile":         on(s, createProfile),
			"AddRoleToInstanceProfile":      on(s, addRole),
			"RemoveRoleFromInstanceProfile": on(s, removeRole),
			"DeleteInstanceProfile":         on(s, deleteProfile),
			"GetOpenIDConnectProvider":      on(s, getProvider),
			"CreateOpenIDConnectProvider":   on(s, createProvider),
			"DeleteOpenIDConnectProvider":   on(s, deleteProvider),
		},
	}
}

// on serves an action with the lock held.
func on[In, Out any](s *Service, do func(*Service, In) (Out, error)) query.Action {
	return query.On(func(_ context.Context, in In) (Out, error) {
		s.mu.Lock()
		defer s.mu.Unlock()
		return do(s, in)
	})
}

// none is the answer of actions without a result.
type none struct{}

func missing(format string, args ...any) error {
	return &query.Error{Code: "NoSuchEntity", Message: fmt.Sprintf(format, args...), Status: http.StatusNotFound}
}

func conflict(code, format string, args ...any) error {
	return &query.Error{Code: code, Message: fmt.Sprintf(format, args...), Status: http.StatusConflict}
}

func exceeded(quota string, most int) error {
	return conflict("LimitExceeded", "Cannot exceed quota for %s: %d", quota, most)
}

func invalid(format string, args ...any) error {
	return query.Refuse("ValidationError", format, args...)
}

// paging has the parameters of requests for lists.
type paging struct {
	Marker   string
	MaxItems int
}

// more says where the next page begins.
type more struct {
	IsTruncated bool
	Marker      string `xml:",omitempty"`
}

const defaultPage = 100

// page returns a part of a list. A marker names the last item of the page before, so that deletions between two pages skip nothing.
func page[T any](s *Service, all []T, in paging, name func(T) string) ([]T, more, error) {
	last, ok := strings.CutPrefix(in.Marker, "after:")
	switch {
	case !ok && in.Marker != "":
		return nil, more{}, invalid("Invalid Marker.")
	case in.MaxItems < 0 || in.MaxItems > 1000:
		return nil, more{}, invalid("The value at 'maxItems' must be from 1 to 1000.")
	}
	most := cmp.Or(in.MaxItems, defaultPage)
	most = min(most, cmp.Or(s.account.Settings().PageLimit, most))
	if i := slices.IndexFunc(all, func(t T) bool { return name(t) == last }); i >= 0 {
		all = all[i+1:]
	} else {
		all = slices.DeleteFunc(slices.Clone(all), func(t T) bool { return strings.ToLower(name(t)) < strings.ToLower(last) })
	}
	if len(all) <= most {
		return all, more{}, nil
	}
	return all[:most], more{true, "after:" + name(all[most-1])}, nil
}
