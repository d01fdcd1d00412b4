package stack

import (
	"context"
	"encoding/json"
	"net/http"
	"path"
)

// Kinds of resources on AWS that give a cluster its rights. Their ID is an ARN, that of a bucket its name.
const (
	Roles            = "roles"
	InstanceProfiles = "instance profiles"
	OIDCProviders    = "OIDC providers"
	Buckets          = "buckets" // of issuers
)

// AllowAWSRoles gives the worker the policy for the roles of clusters, or takes it away. The refusal of what only that policy allows fails no test.
func (s *Stack) AllowAWSRoles(ctx context.Context, allowed bool) error {
	return s.SetAWS(ctx, "withoutRolesPolicy", !allowed)
}

// SetAWSPolicy sets the document of a managed policy of the account, such as ichor-boundary.
func (s *Stack) SetAWSPolicy(ctx context.Context, name, document string) error {
	return s.Cloud(ctx, http.MethodPut, "_devcloud/aws/policies/"+name, json.RawMessage(document), nil)
}

// RoleAllows reports whether the policies and the boundary of a role allow an action, which need not be simulated. role is a name or an ARN,
// keys are the condition keys of the request.
func (s *Stack) RoleAllows(ctx context.Context, role, action, resource string, keys map[string][]string) (allowed bool, err error) {
	need := map[string]any{"action": action, "resource": resource, "context": keys}
	err = s.Cloud(ctx, http.MethodPost, "_devcloud/aws/roles/"+path.Base(role)+"/allows", need, &allowed)
	return allowed, err
}

// AddSnapshot makes a snapshot of a volume on AWS, as a CSI driver does, and returns its id.
func (s *Stack) AddSnapshot(ctx context.Context, volume string, tags map[string]string) (id string, err error) {
	return s.addTagged(ctx, "volumes/"+volume+"/snapshots", tags)
}

// AddVolume does the same for a volume.
func (s *Stack) AddVolume(ctx context.Context, tags map[string]string) (id string, err error) {
	return s.addTagged(ctx, "volumes", tags)
}

func (s *Stack) addTagged(ctx context.Context, route string, tags map[string]string) (id string, err error) {
	list := []map[string]string{}
	for k, v := range tags {
		list = append(list, map[string]string{"key": k, "value": v})
	}
	err = s.Cloud(ctx, http.MethodPost, "_devcloud/aws/"+route, list, &id)
	return id, err
}
