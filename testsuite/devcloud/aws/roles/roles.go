// Package roles serves the part of IAM about instance profiles and the managed policies that their roles have. What the
// policies allow is not simulated; that of callers is, in package iam.
package roles

import (
	"context"
	"fmt"
	"log/slog"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"sync"

	"github.com/ichor-project/ichor/testsuite/devcloud/aws/account"
	"github.com/ichor-project/ichor/testsuite/devcloud/aws/query"
)

// Service has the roles of an account. Each instance profile has a role of its name, and exists unless the settings of
// the account say otherwise.
type Service struct {
	account *account.Account

	mu       sync.Mutex
	attached map[string][]string // ARNs of policies by role, in the order in which they were attached
}

// New returns a service in which no role has a policy.
func New(a *account.Account) *Service { return &Service{account: a, attached: map[string][]string{}} }

// Reset detaches all policies.
func (s *Service) Reset() {
	s.mu.Lock()
	defer s.mu.Unlock()
	clear(s.attached)
}

// Attached returns the ARNs of the managed policies of a role.
func (s *Service) Attached(role string) []string {
	s.mu.Lock()
	defer s.mu.Unlock()
	return slices.Clone(s.attached[role])
}

// All returns the ARNs of the managed policies of all roles that have some.
func (s *Service) All() map[string][]string {
	s.mu.Lock()
	defer s.mu.Unlock()
	out := map[string][]string{}
	for role, list := range s.attached {
		if len(list) > 0 {
			out[role] = slices.Clone(list)
		}
	}
	return out
}

// Quotas and page sizes of IAM.
const (
	policiesPerRole = 10
	defaultPage     = 100
)

// managed are the policies of AWS itself that accounts can attach here.
var managed = []string{"arn:aws:iam::aws:policy/service-role/AmazonEBSCSIDriverPolicy"}

const arn = "arn:aws:iam::" + account.AccountID + ":"

// created is the date of all profiles and roles.
const created = "2026-01-02T03:04:05Z"

// trust is the policy by which machines take a role, as IAM writes it.
const trust = "%7B%22Version%22%3A%222012-10-17%22%2C%22Statement%22%3A%5B%7B%22Effect%22%3A%22Allow%22%2C%22Principal%22%3A%7B%22Service%22" +
	"%3A%22ec2.amazonaws.com%22%7D%2C%22Action%22%3A%22sts%3AAssumeRole%22%7D%5D%7D"

type role struct {
	Path       string
	RoleName   string
	RoleID     string `xml:"RoleId"`
	ARN        string `xml:"Arn"`
	CreateDate string
	Trust      string `xml:"AssumeRolePolicyDocument"`
}

type instanceProfile struct {
	Path       string
	Name       string `xml:"InstanceProfileName"`
	ID         string `xml:"InstanceProfileId"`
	ARN        string `xml:"Arn"`
	CreateDate string
	Roles      []role `xml:"Roles>member"`
}

type profile struct{ InstanceProfile instanceProfile }

type policy struct {
	Name string `xml:"PolicyName"`
	ARN  string `xml:"PolicyArn"`
}

type page struct {
	Policies    []policy `xml:"AttachedPolicies>member"`
	IsTruncated bool
	Marker      string `xml:",omitempty"`
}

// change is a request that attaches or detaches a policy.
type change struct {
	RoleName  string
	PolicyARN string `query:"PolicyArn"`
}

// Server returns the API.
func (s *Service) Server(log *slog.Logger) *query.Server {
	return &query.Server{
		Protocol: query.Query, Version: "2010-05-08", Namespace: "https://iam.amazonaws.com/doc/2010-05-08/", Log: log,
		Actions: map[string]query.Action{
			"GetInstanceProfile":       query.On(s.profile),
			"ListAttachedRolePolicies": query.On(s.list),
			"AttachRolePolicy":         query.On(s.attach),
			"DetachRolePolicy":         query.On(s.detach),
			"ListInstanceProfiles":     query.On(s.profiles),
			"AddRoleToInstanceProfile": query.On(s.addRole),
			"CreatePolicy":             query.On(s.createPolicy),
		},
	}
}

func missing(format string, args ...any) error {
	return &query.Error{Code: "NoSuchEntity", Message: fmt.Sprintf(format, args...), Status: http.StatusNotFound}
}

// exists returns an error unless the account has a role.
func (s *Service) exists(name string) error {
	if name == "" || slices.Contains(s.account.Settings().MissingProfiles, name) {
		return missing("The role with name %s cannot be found.", name)
	}
	return nil
}

func (s *Service) profile(_ context.Context, in struct{ InstanceProfileName string }) (profile, error) {
	name := in.InstanceProfileName
	if s.exists(name) != nil {
		return profile{}, missing("Instance Profile %s cannot be found.", name)
	}
	return profile{s.describe(name)}, nil
}

func (s *Service) describe(name string) instanceProfile {
	p := instanceProfile{Path: "/", Name: name, ID: "AIPADEVCLOUDEXAMPLE00", ARN: arn + "instance-profile/" + name, CreateDate: created}
	if !slices.Contains(s.account.Settings().EmptyProfiles, name) {
		p.Roles = []role{{Path: "/", RoleName: name, RoleID: "AROADEVCLOUDEXAMPLE00", ARN: arn + "role/" + name, CreateDate: created, Trust: trust}}
	}
	return p
}

func (s *Service) list(_ context.Context, in struct {
	RoleName, Marker string
	MaxItems         int
},
) (page, error) {
	if err := s.exists(in.RoleName); err != nil {
		return page{}, err
	}
	most := defaultPage
	for _, n := range []int{in.MaxItems, s.account.Settings().PageLimit} {
		if n > 0 {
			most = min(most, n)
		}
	}
	all := s.Attached(in.RoleName)
	from := 0
	if in.Marker != "" {
		var err error
		if from, err = strconv.Atoi(in.Marker); err != nil || from < 0 || from > len(all) {
			return page{}, query.Refuse("ValidationError", "Invalid Marker.")
		}
	}
	to := min(from+most, len(all))
	out := page{IsTruncated: to < len(all)}
	if out.IsTruncated {
		out.Marker = strconv.Itoa(to)
	}
	for _, arn := range all[from:to] {
		out.Policies = append(out.Policies, policy{Name: arn[strings.LastIndexByte(arn, '/')+1:], ARN: arn})
	}
	return out, nil
}

// attach implements AttachRolePolicy, which succeeds for a policy that the role has.
func (s *Service) attach(_ context.Context, in change) (struct{}, error) {
	if err := s.exists(in.RoleName); err != nil {
		return struct{}{}, err
	}
	own, isOwn := strings.CutPrefix(in.PolicyARN, arn+"policy/")
	switch {
	case !strings.HasPrefix(in.PolicyARN, "arn:aws:iam::"):
		return struct{}{}, query.Refuse("InvalidInput", "ARN %s is not valid.", in.PolicyARN)
	case !isOwn && !slices.Contains(managed, in.PolicyARN), isOwn && slices.Contains(s.account.Settings().MissingPolicies, own):
		return struct{}{}, missing("Policy %s does not exist or is not attachable.", in.PolicyARN)
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	has := s.attached[in.RoleName]
	switch {
	case slices.Contains(has, in.PolicyARN):
	case len(has) >= policiesPerRole:
		return struct{}{}, &query.Error{
			Code: "LimitExceeded", Message: "Cannot exceed quota for PoliciesPerRole: " + strconv.Itoa(policiesPerRole), Status: http.StatusConflict,
		}
	default:
		s.attached[in.RoleName] = append(has, in.PolicyARN)
	}
	return struct{}{}, nil
}

func (s *Service) detach(_ context.Context, in change) (struct{}, error) {
	if err := s.exists(in.RoleName); err != nil {
		return struct{}{}, err
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	i := slices.Index(s.attached[in.RoleName], in.PolicyARN)
	if i < 0 {
		return struct{}{}, missing("Policy %s was not found.", in.PolicyARN)
	}
	s.attached[in.RoleName] = slices.Delete(s.attached[in.RoleName], i, i+1)
	return struct{}{}, nil
}
