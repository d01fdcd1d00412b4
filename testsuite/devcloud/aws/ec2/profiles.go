package ec2

import (
	"cmp"

	"github.com/ichor-project/ichor/testsuite/devcloud/aws/account"
	"github.com/ichor-project/ichor/testsuite/devcloud/aws/query"
)

type askedProfile struct{ Name, Arn string }

func (p askedProfile) ref() string { return cmp.Or(p.Name, p.Arn) }

type profileAssociation struct {
	ID       string  `xml:"associationId"`
	Instance string  `xml:"instanceId"`
	Profile  profile `xml:"iamInstanceProfile"`
	State    string  `xml:"state"`
}

func profileAssociationOf(x account.ProfileAssociation) profileAssociation {
	return profileAssociation{x.ID, x.Instance, profile{x.ProfileARN, x.ProfileID}, x.State}
}

type changedProfile struct {
	Association profileAssociation `xml:"iamInstanceProfileAssociation"`
}

func profileChange(x account.ProfileAssociation, err error) (changedProfile, error) {
	return changedProfile{profileAssociationOf(x)}, err
}

var byProfileAssociation = kind[account.ProfileAssociation]{
	prefix: "iip-assoc", code: "InvalidAssociationID.NotFound", missing: "The association ID '%s' does not exist",
	ids: "AssociationId", set: "iamInstanceProfileAssociationSet",
	id: func(x account.ProfileAssociation) string { return x.ID },
	fields: func(x account.ProfileAssociation) fields {
		return fields{"instance-id": one(x.Instance), "state": one(x.State)}
	},
}

func (a *api) profiles(to map[string]query.Action) {
	describe(a, to, "DescribeIamInstanceProfileAssociations", byProfileAssociation, account.View.Associations, profileAssociationOf)
	on(a, to, "AssociateIamInstanceProfile", func(v account.View, in struct {
		InstanceID         string `query:"InstanceId"`
		IamInstanceProfile askedProfile
	},
	) (changedProfile, error) {
		return profileChange(v.AssociateProfile(in.InstanceID, in.IamInstanceProfile.ref()))
	})
	on(a, to, "ReplaceIamInstanceProfileAssociation", func(v account.View, in struct {
		AssociationID      string `query:"AssociationId"`
		IamInstanceProfile askedProfile
	},
	) (changedProfile, error) {
		return profileChange(v.ReplaceProfile(in.AssociationID, in.IamInstanceProfile.ref()))
	})
	on(a, to, "DisassociateIamInstanceProfile", func(v account.View, in struct {
		AssociationID string `query:"AssociationId"`
	},
	) (changedProfile, error) {
		return profileChange(v.DisassociateProfile(in.AssociationID))
	})
}
