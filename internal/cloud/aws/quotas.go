package aws

import (
	"context"
	"fmt"
	"slices"
	"strings"

	sdk "github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/ec2"
	"github.com/aws/aws-sdk-go-v2/service/ec2/types"
	"github.com/aws/aws-sdk-go-v2/service/servicequotas"

	"github.com/ichor-project/ichor/internal/base/remedy"
	"github.com/ichor-project/ichor/internal/cloud"
)

// class is a family of instance types with a common quota of vCPUs. Spot instances have a quota
// of their own.
type class struct {
	prefixes       []string // of the names of its types
	name           string
	onDemand, spot string // codes of the quotas
}

// classes have the quotas of instances (EC2, On-Demand and Spot instance quotas). Longer prefixes
// come first.
var classes = []class{
	{[]string{"hpc"}, "HPC", "L-F7808C92", ""},
	{[]string{"inf"}, "Inf", "L-1945791B", "L-B5D1601B"},
	{[]string{"trn"}, "Trn", "L-2C3B7624", "L-6B0D517C"},
	{[]string{"mac"}, "Mac", "", ""}, // limited by dedicated hosts
	{[]string{"dl"}, "DL", "L-6E869C2A", "L-85EED4F7"},
	{[]string{"vt", "g"}, "G and VT", "L-DB2E81BA", "L-3819A6DF"},
	{[]string{"u"}, "High Memory", "L-43DA4232", ""},
	{[]string{"f"}, "F", "L-74FC7D96", "L-88CF9481"},
	{[]string{"p"}, "P", "L-417A185B", "L-7212CCBC"},
	{[]string{"x"}, "X", "L-7295265B", "L-E3A00192"},
	{[]string{"a", "c", "d", "h", "i", "m", "r", "t", "z"}, "Standard (A, C, D, H, I, M, R, T, Z)", "L-1216C47A", "L-34B43A08"},
}

type quota struct{ code, name string }

// quotaOf returns the quota of an instance type, and false if it is not known.
func quotaOf(instanceType string, spot bool) (quota, bool) {
	i := slices.IndexFunc(classes, func(c class) bool {
		return slices.ContainsFunc(c.prefixes, func(p string) bool { return strings.HasPrefix(instanceType, p) })
	})
	if i < 0 {
		return quota{}, false
	}
	q := quota{classes[i].onDemand, "On-Demand " + classes[i].name}
	if spot {
		q = quota{classes[i].spot, "Spot " + classes[i].name}
	}
	return q, q.code != ""
}

// demand is the number of vCPUs that a spec needs of a quota.
type demand struct {
	quota
	field    string // empty when several groups share the quota
	now, max int
}

// demands adds up the vCPUs of all groups by quota, in the order of the spec.
func demands(machines []cloud.MachineNeeds, flavors []cloud.Flavor) []demand {
	var out []demand
	for _, m := range machines {
		f := slices.IndexFunc(flavors, func(f cloud.Flavor) bool { return f.Name == m.Flavor })
		q, known := quotaOf(m.Flavor, m.Spot)
		if f < 0 || !known {
			continue
		}
		n := slices.IndexFunc(out, func(d demand) bool { return d.quota == q })
		if n < 0 {
			out = append(out, demand{quota: q, field: m.Field + ".flavor"})
			n = len(out) - 1
		} else {
			out[n].field = ""
		}
		out[n].now += m.Now * flavors[f].VCPUs
		out[n].max += max(m.Now, m.Max) * flavors[f].VCPUs
	}
	return out
}

// checkQuotas compares the demand of the groups with the free part of the quotas.
func (c *accountCheck) checkQuotas(ctx context.Context, n cloud.Needs, flavors []cloud.Flavor) ([]cloud.AccountProblem, error) {
	wanted := demands(n.Machines, flavors)
	if len(wanted) == 0 {
		return nil, nil
	}
	used, err := c.vcpusInUse(ctx, n, flavors)
	if err != nil {
		return nil, err
	}
	var out []cloud.AccountProblem
	for _, d := range wanted {
		limit, known, err := c.limit(ctx, "ec2", d.code)
		if err != nil {
			return nil, err
		}
		free := limit - used[d.code]
		if !known || d.max <= free {
			continue
		}
		problem := cloud.AccountProblem{
			Field: d.field, Later: d.now <= free,
			Problem: fmt.Sprintf("the quota for %s instances in %s is %d vCPUs, of which %d are in use; the cluster needs %d",
				d.name, c.region, limit, used[d.code], d.now),
			Remedy: remedy.RaiseQuota(c.region, d.code, used[d.code]+d.max),
		}
		if d.max > d.now {
			problem.Problem += fmt.Sprintf(", and %d with all groups at their max", d.max)
		}
		out = append(out, problem)
	}
	return out, nil
}

// limit reads a quota. It is not known if the account does not return it to this caller.
func (c *accountCheck) limit(ctx context.Context, service, code string) (value int, known bool, err error) {
	out, err := read(ctx, c.calls, "read quota "+code, c.quotas.GetServiceQuota,
		&servicequotas.GetServiceQuotaInput{ServiceCode: sdk.String(service), QuotaCode: sdk.String(code)})
	switch {
	case notReadable(err):
		return 0, false, nil
	case err != nil:
		return 0, false, err
	case out.Quota == nil || out.Quota.Value == nil:
		return 0, false, nil
	}
	return int(*out.Quota.Value), true, nil
}

// vcpusInUse adds up the vCPUs of all running instances of the account in the region, by the code
// of their quota. If the needs are those of a whole cluster, they include the instances that it has already, so these are left out.
func (c *accountCheck) vcpusInUse(ctx context.Context, needs cloud.Needs, flavors []cloud.Flavor) (map[string]int, error) {
	in := &ec2.DescribeInstancesInput{Filters: []types.Filter{filter("instance-state-name", "pending", "running")}, MaxResults: sdk.Int32(pageSize)}
	running, err := pages(ctx, c.calls, "list instances of the account", c.ec2.DescribeInstances, in, &in.NextToken,
		func(page *ec2.DescribeInstancesOutput) ([]types.Instance, *string) {
			var out []types.Instance
			for _, r := range page.Reservations {
				out = append(out, r.Instances...)
			}
			return out, page.NextToken
		})
	used := map[string]int{}
	for n := range running {
		i := &running[n]
		q, known := quotaOf(string(i.InstanceType), i.InstanceLifecycle == types.InstanceLifecycleTypeSpot)
		if !known || belongsTo(needs, tagMap(i.Tags)) && !needs.Exists {
			continue
		}
		if f := slices.IndexFunc(flavors, func(f cloud.Flavor) bool { return f.Name == string(i.InstanceType) }); f >= 0 {
			used[q.code] += flavors[f].VCPUs
		} else if o := i.CpuOptions; o != nil {
			used[q.code] += int(sdk.ToInt32(o.CoreCount) * sdk.ToInt32(o.ThreadsPerCore))
		}
	}
	return used, err
}
