package roles

import (
	"cmp"
	"maps"
	"slices"
	"strings"

	"github.com/ichor-project/ichor/testsuite/devcloud/aws/account"
	"github.com/ichor-project/ichor/testsuite/devcloud/aws/query"
)

type profile struct {
	Entity
	role string // name; empty without one
}

// profile finds an instance profile. The caller holds the lock.
func (s *Service) profile(name string) (*profile, error) {
	if p, ok := s.profiles[strings.ToLower(name)]; ok {
		return p, nil
	}
	settings := s.account.Settings()
	if !settings.Presumes(name) {
		return nil, missing("Instance Profile %s cannot be found.", name)
	}
	p := &profile{Entity: presume("instance-profile", name, "AIPA")}
	if !slices.Contains(settings.EmptyProfiles, name) {
		p.role = name
	}
	return p, nil
}

// Profile returns the instance profile of a name.
func (s *Service) Profile(name string) (Entity, bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	p, err := s.profile(name)
	if err != nil {
		return Entity{}, false
	}
	return p.Entity, true
}

// RoleOf returns the role in an instance profile.
func (s *Service) RoleOf(profile string) (Entity, bool) {
	s.mu.Lock()
	name := ""
	if p, err := s.profile(profile); err == nil {
		name = p.role
	}
	s.mu.Unlock()
	return s.Role(name)
}

// publish tells EC2 of a profile and the ARN of its role.
func (s *Service) publish(p *profile, role string) {
	s.account.PutProfile(account.Profile{Name: p.Name, ARN: p.ARN, ID: p.ID, Role: role})
}

type shownProfile struct {
	Path       string
	Name       string `xml:"InstanceProfileName"`
	ID         string `xml:"InstanceProfileId"`
	ARN        string `xml:"Arn"`
	CreateDate string
	Roles      []shownRole `xml:"Roles>member"`
	Tags       *shownTags
}

// listed is a profile in a list, which does not have its tags (API reference, ListInstanceProfiles).
func (p *profile) listed(s *Service) shownProfile {
	out := shownProfile{Path: p.Path, Name: p.Name, ID: p.ID, ARN: p.ARN, CreateDate: p.created}
	if r, err := s.role(p.role); err == nil {
		out.Roles = []shownRole{r.listed()}
	}
	return out
}

type oneProfile struct{ InstanceProfile shownProfile }

func (p *profile) whole(s *Service) oneProfile {
	out := p.listed(s)
	out.Tags = tagsOf(p.Entity)
	return oneProfile{out}
}

type profileList struct {
	Profiles []shownProfile `xml:"InstanceProfiles>member"`
	more
}

// listProfiles has those of the presumed profiles that are empty, or whose role has a managed policy.
func listProfiles(s *Service, in byPath) (out profileList, err error) {
	names := slices.AppendSeq(s.account.Settings().EmptyProfiles, maps.Keys(s.profiles))
	for _, r := range s.roles {
		if r.presumed && len(r.attached) > 0 {
			names = append(names, r.Name)
		}
	}
	slices.Sort(names)
	for _, name := range slices.Compact(names) {
		if p, err := s.profile(name); err == nil && strings.HasPrefix(p.Path, in.PathPrefix) {
			out.Profiles = append(out.Profiles, p.listed(s))
		}
	}
	out.Profiles, out.more, err = page(s, out.Profiles, in.paging, func(p shownProfile) string { return p.Name })
	return out, err
}

func getProfile(s *Service, in struct{ InstanceProfileName string }) (oneProfile, error) {
	p, err := s.profile(in.InstanceProfileName)
	if err != nil {
		return oneProfile{}, err
	}
	return p.whole(s), nil
}

func createProfile(s *Service, in struct {
	Path, InstanceProfileName string
	Tags                      []account.Tag
},
) (oneProfile, error) {
	e, err := newEntity("instance-profile", "AIPA", in.Path, in.InstanceProfileName, 128, in.Tags)
	if err != nil {
		return oneProfile{}, err
	}
	if _, err := s.profile(e.Name); err == nil {
		return oneProfile{}, conflict("EntityAlreadyExists", "Instance Profile %s already exists.", e.Name)
	}
	p := &profile{Entity: e}
	s.profiles[strings.ToLower(e.Name)] = p
	s.publish(p, "")
	s.account.Note("CreateInstanceProfile", e.ARN)
	return p.whole(s), nil
}

type membership struct{ InstanceProfileName, RoleName string }

// addRole fails for a profile with a role, also if it is the same. A presumed profile takes only the role of its name.
func addRole(s *Service, in membership) (none, error) {
	p, noProfile := s.profile(in.InstanceProfileName)
	r, noRole := s.role(in.RoleName)
	switch err := cmp.Or(noProfile, noRole); {
	case err != nil:
		return none{}, err
	case p.role != "":
		return none{}, exceeded("InstanceSessionsPerInstanceProfile", 1)
	case !p.presumed:
		p.role = r.Name
		s.publish(p, r.ARN)
	case r.Name != p.Name:
		return none{}, fixed(p)
	default:
		settings := s.account.Settings()
		settings.EmptyProfiles = slices.DeleteFunc(settings.EmptyProfiles, func(name string) bool { return name == p.Name })
		s.account.SetSettings(settings)
	}
	return none{}, nil
}

func fixed(p *profile) error {
	return query.Refuse("UnmodifiableEntity", "This cloud presumes the instance profile %s; only its settings change that.", p.Name)
}

func removeRole(s *Service, in membership) (none, error) {
	p, err := s.profile(in.InstanceProfileName)
	switch {
	case err != nil:
		return none{}, err
	case p.role == "" || !strings.EqualFold(p.role, in.RoleName):
		return none{}, missing("The role with name %s cannot be found.", in.RoleName)
	case p.presumed:
		return none{}, fixed(p)
	}
	p.role = ""
	s.publish(p, "")
	return none{}, nil
}

// deleteProfile does not ask whether instances have the profile (API reference, DeleteInstanceProfile).
func deleteProfile(s *Service, in struct{ InstanceProfileName string }) (none, error) {
	p, err := s.profile(in.InstanceProfileName)
	switch {
	case err != nil:
		return none{}, err
	case p.role != "":
		return none{}, conflict("DeleteConflict", "Cannot delete entity, must remove roles from instance profile first.")
	case p.presumed:
		return none{}, fixed(p)
	}
	delete(s.profiles, strings.ToLower(p.Name))
	s.account.RemoveProfile(p.Name)
	s.account.Note("DeleteInstanceProfile", p.ARN)
	return none{}, nil
}
