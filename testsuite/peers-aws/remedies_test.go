//go:build systems

package peersaws

import (
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/ichor-project/ichor/internal/base/remedy"
	"github.com/ichor-project/ichor/internal/cloud"
	provider "github.com/ichor-project/ichor/internal/cloud/aws"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/secrets"
	"github.com/ichor-project/ichor/testsuite/advice"
	standin "github.com/ichor-project/ichor/testsuite/devcloud/aws"
	"github.com/ichor-project/ichor/testsuite/devcloud/aws/account"
	"github.com/ichor-project/ichor/testsuite/devcloud/aws/loopback"
	"github.com/ichor-project/ichor/testsuite/devcloud/faults"
	"github.com/ichor-project/ichor/testsuite/devcloud/guest"
)

const nodesProfile = "ichor-nodes"

// owner has an account without a cluster, Ichor's client for it, and AWS' command line.
type owner struct {
	t       *testing.T
	account *account.Account
	front   *standin.Cloud
	faults  *faults.Injector
	options provider.Options
	cli     awsCLI
}

func newOwner(t *testing.T) *owner {
	t.Helper()
	clock, settings := guest.NewClock(1000), account.NewAccount()
	settings.Visibility = nil
	o := &owner{t: t, account: account.New(account.Options{
		Clock: clock, Addresses: loopback.New(248), Settings: &settings, TalosVersions: []string{"v1.13.5"},
	})}
	front := standin.New(o.account, nil)
	t.Cleanup(front.Close)
	mux := http.NewServeMux()
	o.faults = faults.New(clock, 0, nil)
	front.Register(mux, o.faults)
	server := httptest.NewServer(mux)
	t.Cleanup(server.Close)
	at := front.Endpoints(server.URL)
	onlyServer := &http.Transport{DialContext: func(ctx context.Context, network, _ string) (net.Conn, error) {
		return new(net.Dialer).DialContext(ctx, network, server.Listener.Addr().String())
	}}
	t.Cleanup(onlyServer.CloseIdleConnections)
	o.options = provider.Options{
		Region: account.Region, Rate: 1000, InstanceProfile: nodesProfile, HTTPClient: &http.Client{Transport: onlyServer},
		Endpoints: map[string]string{
			"ec2": at["AWS_ENDPOINT_URL_EC2"], "elasticloadbalancing": at["AWS_ENDPOINT_URL_ELASTIC_LOAD_BALANCING_V2"],
			"ebs": at["AWS_ENDPOINT_URL_EBS"], "iam": at["AWS_ENDPOINT_URL_IAM"], "sts": at["AWS_ENDPOINT_URL_STS"],
			"servicequotas": at["AWS_ENDPOINT_URL_SERVICE_QUOTAS"], "pricing": at["AWS_ENDPOINT_URL_PRICING"],
		},
	}
	o.front = front
	o.useKeys(account.DefaultKey, account.DefaultSecret)
	env := map[string]string{"AWS_ACCESS_KEY_ID": account.DefaultKey, "AWS_SECRET_ACCESS_KEY": account.DefaultSecret}
	maps.Copy(env, at)
	o.cli = newAWSCLI(t, env)
	return o
}

func (o *owner) must(err error) {
	o.t.Helper()
	if err != nil {
		o.t.Fatal(err)
	}
}

func (o *owner) set(change func(*account.Settings)) {
	s := o.account.Settings()
	change(&s)
	o.account.SetSettings(s)
}

// sees returns a person who reads the result of a call. Their shell has no region, except for IAM: the simulator has it in its only region.
func (o *owner) sees(call func(*provider.Provider) any) advice.Person {
	return advice.Person{
		Sees: func() string {
			p, err := provider.New(o.t.Context(), o.options)
			o.must(err)
			return fmt.Sprint(call(p))
		},
		Types: func(words []string) string {
			cli := o.cli
			if words[1] == "iam" {
				cli = cli.with("AWS_REGION=" + account.Region)
			}
			own := strings.NewReplacer("ROLE", nodesProfile, remedy.File, "policy.json")
			for i, w := range words {
				words[i] = own.Replace(w)
			}
			return cli.does(o.t, words[1:]...)
		},
	}
}

func (o *owner) checks(n cloud.Needs) advice.Person {
	return o.sees(func(p *provider.Provider) any {
		problems, err := p.CheckAccount(o.t.Context(), n)
		o.must(err)
		return problems
	})
}

func needing(flavor string, machines int) cloud.Needs {
	return cloud.Needs{Machines: []cloud.MachineNeeds{
		{Field: "spec.controlPlane", Role: cluster.RoleWorker, Zones: []string{"eu-central-1a"}, Flavor: flavor, Now: machines, Max: machines},
	}}
}

// TestAdvisedCommands types the commands of AWS that Ichor advises.
func TestAdvisedCommands(t *testing.T) {
	t.Parallel()
	o, ctx := newOwner(t), t.Context()
	advice.Follow(t, o.checks(needing("m6i.large", 3)), "is 5 vCPUs", remedy.RaiseQuota(account.Region, "L-1216C47A", 6))
	advice.Look(t, o.checks(needing("t2.large", 1)), "no instance type t2.large", remedy.ListInstanceTypes(account.Region), `"m6i.large"`)

	v := o.account.Consistent()
	vpc, err := v.CreateVPC("10.7.0.0/16", nil)
	o.must(err)
	o.set(func(s *account.Settings) { s.VPCs = 1 })
	advice.Follow(t, o.checks(cloud.Needs{}), "quota for VPCs", remedy.RaiseServiceQuota(account.Region, "vpc", "L-F678F1CE", 2))
	subnet, err := v.CreateSubnet(vpc.ID, "10.7.1.0/24", "eu-central-1a", nil)
	o.must(err)
	gateway := v.CreateInternetGateway(nil)
	o.must(v.AttachInternetGateway(gateway.ID, vpc.ID))
	table, err := v.CreateRouteTable(vpc.ID, "", nil)
	o.must(err)
	_, err = v.AssociateRouteTable(table.ID, subnet.ID)
	o.must(err)
	o.must(v.CreateRoute(table.ID, "0.0.0.0/0", gateway.ID))
	in := func(id string) advice.Person {
		return o.checks(cloud.Needs{Infrastructure: cloud.InfrastructureSpec{Existing: &cluster.ExistingNetwork{Network: vpc.ID, Subnet: id}}})
	}
	advice.Look(t, in("subnet-0123456789abcdef0"), "the account has no subnet", remedy.ListSubnets(account.Region), subnet.ID)
	advice.Follow(t, in(subnet.ID), "no public addresses", remedy.GivePublicAddresses(account.Region, subnet.ID))

	const policy, role = "ichor-own", "arn:aws:iam::" + account.AccountID + ":role/" + nodesProfile
	o.set(func(s *account.Settings) {
		s.EmptyProfiles, s.MissingPolicies = []string{nodesProfile}, []string{policy}
	})
	advice.Follow(t, o.sees(func(p *provider.Provider) any { return fmt.Sprint(p.MachineRoles(ctx)) }), "it has no role", remedy.AddRole(nodesProfile))
	o.must(os.WriteFile(filepath.Join(o.cli.home, "policy.json"), []byte(`{"Version": "2012-10-17", "Statement": [
		{"Effect": "Allow", "Action": "ec2:DescribeVpcs", "Resource": "*"}]}`), 0o600))
	advice.Follow(t, o.sees(func(p *provider.Provider) any { return p.AttachPolicy(ctx, role, policy) }), "no such policy", remedy.CreatePolicy(policy))

	o.options.InstanceProfile = "ichor-ndes"
	_, err = o.faults.Add(faults.Fault{ // the simulator's dry runs check only permissions
		Route: "POST /aws/ec2/RunInstances", Effect: faults.Status, Status: http.StatusBadRequest, Code: "InvalidParameterValue",
		Body: "Value (ichor-ndes) for parameter iamInstanceProfile.name is invalid. Invalid IAM Instance Profile name",
	})
	o.must(err)
	advice.Look(t, o.checks(needing("m6i.large", 1)), "does not exist or has no role", remedy.ListInstanceProfiles(), nodesProfile)

	// The owner may do what the worker may not.
	worker := standin.Worker([]byte(`{"Version": "2012-10-17", "Statement": [
		{"Sid": "Read", "Effect": "Allow", "Action": ["iam:ListAttachedRolePolicies"], "Resource": ["*"]}]}`))
	o.must(o.front.Admit(worker))
	o.useKeys(worker.Key, worker.Secret)
	advice.Follow(t, o.sees(func(p *provider.Provider) any {
		attached, err := p.HasPolicy(ctx, role, policy)
		if o.must(err); !attached {
			return nil
		}
		return p.DetachPolicy(ctx, role, policy)
	}), "iam:DetachRolePolicy", remedy.DetachPolicy(nodesProfile, "arn:aws:iam::"+account.AccountID+":policy/"+policy))
}

// useKeys gives Ichor's client credentials.
func (o *owner) useKeys(key, secret string) {
	o.t.Helper()
	keys, err := json.Marshal(map[string]string{"accessKeyId": key, "secretAccessKey": secret})
	o.must(err)
	o.options.Credentials = secrets.NewValue(keys)
}
