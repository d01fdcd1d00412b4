package account

import (
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/ichor-project/ichor/testsuite/devcloud/aws/query"
)

// IAM begins the ARNs of the account's entities in IAM.
const IAM = "arn:aws:iam::" + AccountID + ":"

// profileLag is the key in Settings.Visibility for new instance profiles.
const profileLag = "InstanceProfile"

// ichorsName is a name of the roles and instance profiles that Ichor creates.
var ichorsName = regexp.MustCompile(`^ichor-(.*-)?[0-9a-f]{12}$`)

// Presumes reports whether the account has an instance profile and a role of a name although nobody has created them.
func (s Settings) Presumes(name string) bool {
	return name != "" && !ichorsName.MatchString(name) && !slices.Contains(s.MissingProfiles, name)
}

// Profile is an instance profile.
type Profile struct {
	Name, ARN, ID string
	// Role is an ARN; empty without one.
	Role    string
	changed time.Time
}

// PutProfile tells EC2 of a profile that IAM has created or changed.
func (a *Account) PutProfile(p Profile) {
	a.mu.Lock()
	defer a.mu.Unlock()
	p.changed = time.Now()
	a.profiles[p.Name] = p
}

// RemoveProfile tells EC2 of a deletion. Instances stay associated with the profile.
func (a *Account) RemoveProfile(name string) {
	a.mu.Lock()
	defer a.mu.Unlock()
	delete(a.profiles, name)
}

// Profile returns the profile with a name or an ARN, without lag.
func (a *Account) Profile(ref string) (Profile, bool) {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.profile(ref)
}

func (a *Account) profile(ref string) (Profile, bool) {
	name := ref[strings.LastIndexByte(ref, '/')+1:]
	p, ok := a.profiles[name]
	if !ok && a.settings.Presumes(name) {
		p, ok = Profile{Name: name, ARN: IAM + "instance-profile/" + name, ID: "AIPADEVCLOUDEXAMPLE00"}, true
		if !slices.Contains(a.settings.EmptyProfiles, name) {
			p.Role = IAM + "role/" + name
		}
	}
	return p, ok && (ref == name || ref == p.ARN)
}

// usable returns a profile that an instance can get; the zero value for no name.
func (v View) usable(ref string) (Profile, error) {
	if ref == "" {
		return Profile{}, nil
	}
	p, ok := v.a.profile(ref)
	v.Action = profileLag
	switch {
	case ok && p.Role != "" && v.sees(&Record{Created: p.changed}):
		return p, nil
	case strings.HasPrefix(ref, "arn:"):
		return p, query.Refuse("InvalidParameterValue", "Value (%s) for parameter iamInstanceProfile.arn is invalid. Invalid IAM Instance Profile ARN", ref)
	}
	return p, query.Refuse("InvalidParameterValue", "Value (%s) for parameter iamInstanceProfile.name is invalid. Invalid IAM Instance Profile name", ref)
}

// States of associations. One that is disassociated is not shown.
const (
	Associating    = "associating"
	Associated     = "associated"
	Disassociating = "disassociating"
)

// ProfileAssociation gives an instance a profile.
type ProfileAssociation struct {
	Record
	Instance, State       string
	ProfileARN, ProfileID string
}

// associate gives an instance a profile. The caller holds the lock.
func (a *Account) associate(i *Instance, p Profile) ProfileAssociation {
	x := &ProfileAssociation{Record: newRecord("iip-assoc"), Instance: i.ID, State: Associating, ProfileARN: p.ARN, ProfileID: p.ID}
	a.associations.add(x)
	i.Profile, i.ProfileARN, i.ProfileID = p.Name, p.ARN, p.ID
	a.settle(i, func() {
		if x.State == Associating {
			x.State = Associated
		}
	})
	return *x
}

func (a *Account) disassociate(i *Instance, x *ProfileAssociation) {
	x.State, i.Profile, i.ProfileARN, i.ProfileID = Disassociating, "", "", ""
	a.settle(i, func() { a.associations.remove(x.ID) })
}

// settle ends the change of an association after its latency.
func (a *Account) settle(i *Instance, end func()) {
	a.background(func() {
		if a.clock.Sleep(i.ctx, a.lat.Associate) == nil {
			a.mu.Lock()
			defer a.mu.Unlock()
			end()
		}
	})
}

// dropAssociations removes those of an instance that has ended.
func (a *Account) dropAssociations(instance string) {
	for _, x := range a.associations.all() {
		if x.Instance == instance {
			a.associations.remove(x.ID)
		}
	}
}

// Associations returns the associations of instance profiles.
func (v View) Associations() []ProfileAssociation {
	return list(v, func(a *Account) *table[*ProfileAssociation] { return &a.associations })
}

// needed is usable for a request that must name a profile.
func (v View) needed(ref string) (Profile, error) {
	if ref == "" {
		return Profile{}, query.Refuse("MissingParameter", "The request must contain the parameter iamInstanceProfile")
	}
	return v.usable(ref)
}

// AssociateProfile gives a profile to a running or stopped instance without one. The errors are those in
// github.com/Enterprise-CMCS/eAPD/issues/2304 and github.com/aws-samples/one-observability-demo/issues/201.
func (v View) AssociateProfile(instance, profile string) (out ProfileAssociation, err error) {
	var p Profile
	_, err = v.each([]string{instance}, func(i *Instance) (err error) {
		switch {
		case i.State != Running && i.State != Stopped:
			return notSettled(i)
		case i.Profile != "":
			return query.Refuse("IncorrectState", "There is an existing association for instance %s", i.ID)
		}
		p, err = v.needed(profile)
		return err
	}, func(i *Instance) {
		out = v.a.associate(i, p)
		v.a.note(v.Action, i.ID)
	})
	return out, err
}

func notSettled(i *Instance) error {
	return query.Refuse("IncorrectInstanceState", "The instance '%s' is not in the 'running' or 'stopped' states.", i.ID)
}

func notActive(id string) error {
	return query.Refuse("IncorrectState", "The association %s is not the active association", id)
}

func (v View) association(id string) (*ProfileAssociation, *Instance, error) {
	x, err := find(v, &v.a.associations, "InvalidAssociationID.NotFound", "association ID", id)
	if err != nil {
		return nil, nil, err
	}
	return x, v.a.instances.rows[x.Instance], nil
}

// ReplaceProfile gives a running instance another profile, by a new association. The error for a stopped one is that in
// github.com/aws/aws-cli/issues/5251.
func (v View) ReplaceProfile(association, profile string) (ProfileAssociation, error) {
	v.a.mu.Lock()
	defer v.a.mu.Unlock()
	x, i, err := v.association(association)
	if err != nil {
		return ProfileAssociation{}, err
	}
	if x.State != Associated || i.State != Running {
		return ProfileAssociation{}, notActive(x.ID)
	}
	p, err := v.needed(profile)
	if err != nil {
		return ProfileAssociation{}, err
	}
	v.a.disassociate(i, x)
	v.a.note(v.Action, i.ID)
	return v.a.associate(i, p), nil
}

// DisassociateProfile takes the profile from a running or stopped instance.
func (v View) DisassociateProfile(association string) (ProfileAssociation, error) {
	v.a.mu.Lock()
	defer v.a.mu.Unlock()
	x, i, err := v.association(association)
	switch {
	case err != nil:
		return ProfileAssociation{}, err
	case i.State != Running && i.State != Stopped:
		return ProfileAssociation{}, notSettled(i)
	case x.State == Disassociating:
		return ProfileAssociation{}, notActive(x.ID)
	}
	v.a.disassociate(i, x)
	v.a.note(v.Action, i.ID)
	return *x, nil
}
