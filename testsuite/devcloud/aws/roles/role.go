package roles

import (
	"slices"
	"strings"

	"github.com/ichor-project/ichor/testsuite/devcloud/aws/account"
	"github.com/ichor-project/ichor/testsuite/devcloud/aws/iam"
)

// Quotas of IAM (user guide, IAM and AWS STS quotas). Sizes are characters without white space.
const (
	rolesPerAccount = 1000
	policiesPerRole = 10
	inlineSize      = 10240 // of all inline policies of a role
	trustSize       = 2048
	managedSize     = 6144
)

type role struct {
	Entity
	description string
	trust       document
	inline      map[string]document // by name
	attached    []string            // ARNs, in the order in which they were attached
}

// machinesOnly is the trust policy of presumed roles.
var machinesOnly = mustRead(iam.ParseTrust,
	`{"Version":"2012-10-17","Statement":[{"Effect":"Allow","Principal":{"Service":"ec2.amazonaws.com"},"Action":"sts:AssumeRole"}]}`)

// role finds a role. The caller holds the lock.
func (s *Service) role(name string) (*role, error) {
	if err := checkName(name, 64); err != nil {
		return nil, err
	}
	r, ok := s.roles[strings.ToLower(name)]
	switch {
	case ok && !r.presumed:
	case !s.account.Settings().Presumes(name):
		return nil, missing("The role with name %s cannot be found.", name)
	case !ok:
		r = &role{Entity: presume("role", name, "AROA"), trust: machinesOnly, inline: map[string]document{}}
		s.roles[strings.ToLower(name)] = r
	}
	return r, nil
}

// Role returns the role of a name.
func (s *Service) Role(name string) (Entity, bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	r, err := s.role(name)
	if err != nil {
		return Entity{}, false
	}
	return r.Entity, true
}

// Trusts reports whether the trust policy of a role allows a request.
func (s *Service) Trusts(name string, n iam.Need) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	r, err := s.role(name)
	return err == nil && r.trust.policy.Allows(n)
}

// Rights returns what a role may do now. A boundary that does not exist allows nothing.
func (s *Service) Rights(name string) (iam.Rights, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	r, err := s.role(name)
	if err != nil {
		return iam.Rights{}, err
	}
	var all []iam.Policy
	for _, d := range sorted(r.inline) {
		all = append(all, d.policy)
	}
	for _, arn := range r.attached {
		d, _ := s.managed(arn) // a missing one has no statements
		all = append(all, d.policy)
	}
	out := iam.Rights{Policy: iam.Join(all...), Context: Keys(r.ARN, r.Tags)}
	if r.Boundary != "" {
		d, _ := s.managed(r.Boundary) // the same
		out.Boundary = &d.policy
	}
	return out, nil
}

// Allows reports whether the policies and the boundary of a role allow a request, of any service.
func (s *Service) Allows(name string, n iam.Need) (bool, error) {
	rights, err := s.Rights(name)
	return rights.Allows(n), err
}

// Keys returns the condition keys that all requests of a principal have. Every resource counts as one of the account.
func Keys(arn string, tags []account.Tag) map[string][]string {
	out := map[string][]string{
		"aws:PrincipalArn": {arn}, "aws:PrincipalAccount": {account.AccountID}, "aws:ResourceAccount": {account.AccountID},
		"s3:ResourceAccount": {account.AccountID}, "aws:RequestedRegion": {account.Region}, "aws:SecureTransport": {"true"},
	}
	for _, t := range tags {
		out["aws:PrincipalTag/"+t.Key] = []string{t.Value}
	}
	return out
}

type shownBoundary struct {
	Type string `xml:"PermissionsBoundaryType"`
	ARN  string `xml:"PermissionsBoundaryArn"`
}

type shownTags struct {
	Tags []account.Tag `xml:"member"`
}

func tagsOf(e Entity) *shownTags {
	if len(e.Tags) == 0 {
		return nil
	}
	return &shownTags{e.Tags}
}

type shownRole struct {
	Path        string
	RoleName    string
	RoleID      string `xml:"RoleId"`
	ARN         string `xml:"Arn"`
	CreateDate  string
	Trust       string         `xml:"AssumeRolePolicyDocument"`
	Description string         `xml:",omitempty"`
	Boundary    *shownBoundary `xml:"PermissionsBoundary"`
	Tags        *shownTags
}

// listed is a role in a list, which has neither its boundary nor its tags (API reference, ListRoles).
func (r *role) listed() shownRole {
	return shownRole{Path: r.Path, RoleName: r.Name, RoleID: r.ID, ARN: r.ARN, CreateDate: r.created, Trust: r.trust.encoded(), Description: r.description}
}

type oneRole struct{ Role shownRole }

func (r *role) whole() oneRole {
	out := r.listed()
	out.Tags = tagsOf(r.Entity)
	if r.Boundary != "" {
		out.Boundary = &shownBoundary{"Policy", r.Boundary}
	}
	return oneRole{out}
}

type byPath struct {
	paging
	PathPrefix string
}

type roleList struct {
	Roles []shownRole `xml:"Roles>member"`
	more
}

// listRoles leaves out the presumed roles without a policy, of which there is no end.
func listRoles(s *Service, in byPath) (out roleList, err error) {
	for _, r := range sorted(s.roles) {
		if strings.HasPrefix(r.Path, in.PathPrefix) && (!r.presumed || len(r.attached)+len(r.inline) > 0) {
			out.Roles = append(out.Roles, r.listed())
		}
	}
	out.Roles, out.more, err = page(s, out.Roles, in.paging, func(r shownRole) string { return r.RoleName })
	return out, err
}

func getRole(s *Service, in struct{ RoleName string }) (oneRole, error) {
	r, err := s.role(in.RoleName)
	if err != nil {
		return oneRole{}, err
	}
	return r.whole(), nil
}

func createRole(s *Service, in struct {
	Path, RoleName, AssumeRolePolicyDocument, PermissionsBoundary, Description string
	Tags                                                                       []account.Tag
},
) (oneRole, error) {
	e, err := newEntity("role", "AROA", in.Path, in.RoleName, 64, in.Tags)
	if err != nil {
		return oneRole{}, err
	}
	if len(in.Description) > 1000 {
		return oneRole{}, invalid("The value at 'description' must have at most 1000 characters.")
	}
	trust, err := readTrust(in.AssumeRolePolicyDocument)
	if err != nil {
		return oneRole{}, err
	}
	if e.Boundary = in.PermissionsBoundary; e.Boundary != "" {
		if _, err := s.managed(e.Boundary); err != nil {
			return oneRole{}, err
		}
	}
	if _, err := s.role(e.Name); err == nil {
		return oneRole{}, conflict("EntityAlreadyExists", "Role with name %s already exists.", e.Name)
	}
	if len(s.roles) >= rolesPerAccount {
		return oneRole{}, exceeded("RolesPerAccount", rolesPerAccount)
	}
	r := &role{Entity: e, description: in.Description, trust: trust, inline: map[string]document{}}
	s.roles[strings.ToLower(e.Name)] = r
	s.account.Note("CreateRole", e.ARN)
	return r.whole(), nil
}

func readTrust(text string) (document, error) {
	d, err := read(iam.ParseTrust, text)
	if err == nil && d.size() > trustSize {
		err = exceeded("ACLSizePerRole", trustSize)
	}
	return d, err
}

func updateTrust(s *Service, in struct{ RoleName, PolicyDocument string }) (none, error) {
	r, err := s.role(in.RoleName)
	if err != nil {
		return none{}, err
	}
	trust, err := readTrust(in.PolicyDocument)
	if err == nil {
		r.trust = trust
	}
	return none{}, err
}

func deleteRole(s *Service, in struct{ RoleName string }) (none, error) {
	r, err := s.role(in.RoleName)
	switch {
	case err != nil:
		return none{}, err
	case r.presumed || slices.ContainsFunc(sorted(s.profiles), func(p *profile) bool { return p.role == r.Name }):
		return none{}, conflict("DeleteConflict", "Cannot delete entity, must remove roles from instance profile first.")
	case len(r.attached) > 0:
		return none{}, conflict("DeleteConflict", "Cannot delete entity, must detach all policies first.")
	case len(r.inline) > 0:
		return none{}, conflict("DeleteConflict", "Cannot delete entity, must delete policies first.")
	}
	delete(s.roles, strings.ToLower(r.Name))
	s.account.Note("DeleteRole", r.ARN)
	return none{}, nil
}
