package roles

import (
	"context"
	"encoding/json"
	"maps"
	"net/http"
	"slices"

	"github.com/ichor-project/ichor/testsuite/devcloud/aws/query"
)

// The actions of this file are those of the account's owner. Ichor only advises them.

type profileList struct {
	Profiles    []instanceProfile `xml:"InstanceProfiles>member"`
	IsTruncated bool
}

// profiles implements ListInstanceProfiles. Since any name exists, it lists the profiles of which the service knows more than that.
func (s *Service) profiles(context.Context, struct{}) (profileList, error) {
	names := slices.AppendSeq(s.account.Settings().EmptyProfiles, maps.Keys(s.All()))
	slices.Sort(names)
	var out profileList
	for _, name := range slices.Compact(names) {
		if s.exists(name) == nil {
			out.Profiles = append(out.Profiles, s.describe(name))
		}
	}
	return out, nil
}

// addRole implements AddRoleToInstanceProfile. A profile has at most one role, and here only that of its name.
func (s *Service) addRole(_ context.Context, in struct{ InstanceProfileName, RoleName string }) (struct{}, error) {
	settings := s.account.Settings()
	i := slices.Index(settings.EmptyProfiles, in.InstanceProfileName)
	switch {
	case s.exists(in.InstanceProfileName) != nil:
		return struct{}{}, missing("Instance Profile %s cannot be found.", in.InstanceProfileName)
	case in.RoleName != in.InstanceProfileName:
		return struct{}{}, missing("The role with name %s cannot be found.", in.RoleName)
	case i < 0:
		return struct{}{}, &query.Error{
			Code: "LimitExceeded", Message: "Cannot exceed quota for InstanceSessionsPerInstanceProfile: 1", Status: http.StatusConflict,
		}
	}
	settings.EmptyProfiles = slices.Delete(settings.EmptyProfiles, i, i+1)
	s.account.SetSettings(settings)
	return struct{}{}, nil
}

type createdPolicy struct {
	Name string `xml:"Policy>PolicyName"`
	ARN  string `xml:"Policy>Arn"`
}

// createPolicy implements CreatePolicy.
func (s *Service) createPolicy(_ context.Context, in struct{ PolicyName, PolicyDocument string }) (createdPolicy, error) {
	settings := s.account.Settings()
	i := slices.Index(settings.MissingPolicies, in.PolicyName)
	switch {
	case !json.Valid([]byte(in.PolicyDocument)):
		return createdPolicy{}, query.Refuse("MalformedPolicyDocument", "Syntax errors in policy.")
	case i < 0:
		return createdPolicy{}, &query.Error{
			Code: "EntityAlreadyExists", Message: "A policy called " + in.PolicyName + " already exists.", Status: http.StatusConflict,
		}
	}
	settings.MissingPolicies = slices.Delete(settings.MissingPolicies, i, i+1)
	s.account.SetSettings(settings)
	return createdPolicy{Name: in.PolicyName, ARN: arn + "policy/" + in.PolicyName}, nil
}
