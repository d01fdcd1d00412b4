package devcloud

import (
	"fmt"
	"maps"

	"github.com/ichor-project/ichor/testsuite/devcloud/aws"
	"github.com/ichor-project/ichor/testsuite/devcloud/aws/account"
)

// AWSPolicies are documents that say what may be done in the account at AWS. Without one,
// everything is allowed.
type AWSPolicies struct {
	// Worker limits the credentials with which clusters are made, Nodes those of machines.
	Worker, Nodes []byte
	// Roles is the second policy of the worker, Boundary the document of the policy ichor-boundary.
	Roles, Boundary []byte
}

// AWSEnvironment returns the variables that make an SDK talk to this cloud: its endpoints, its
// region, and the credentials with which clusters are made.
func (d *Devcloud) AWSEnvironment() map[string]string { return d.awsEnvironment(d.worker) }

// AWSOwner is AWSEnvironment with credentials that no policy limits, for checks by tests.
func (d *Devcloud) AWSOwner() map[string]string { return d.awsEnvironment(nil) }

// AWSKeys returns the secret access keys that the AWS simulator accepts, by access key ID.
func (d *Devcloud) AWSKeys() map[string]string {
	out := map[string]string{account.DefaultKey: account.DefaultSecret}
	for _, p := range []*aws.Principal{d.worker, d.nodes} {
		if p != nil {
			out[p.Key] = p.Secret
		}
	}
	return out
}

func (d *Devcloud) awsEnvironment(p *aws.Principal) map[string]string {
	if p == nil {
		p = &aws.Principal{Key: account.DefaultKey, Secret: account.DefaultSecret}
	}
	out := d.aws.Endpoints(d.url)
	maps.Copy(out, p.Variables())
	out["AWS_REGION"] = account.Region
	return out
}

// admit creates a principal for each policy.
func (d *Devcloud) admit(p AWSPolicies) error {
	if p.Boundary != nil {
		if err := d.aws.Roles().SetBoundary(p.Boundary); err != nil {
			return fmt.Errorf("devcloud: boundary: %w", err)
		}
	}
	worker := aws.Worker(p.Worker)
	worker.RolesPolicy = p.Roles
	for keep, who := range map[**aws.Principal]aws.Principal{&d.worker: worker, &d.nodes: aws.Nodes(p.Nodes)} {
		if who.Policy == nil {
			continue
		}
		if err := d.aws.Admit(who); err != nil {
			return fmt.Errorf("devcloud: %s: %w", who.Name, err)
		}
		*keep = &who
	}
	return nil
}
