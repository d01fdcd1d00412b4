package api

import (
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/cluster/input"
)

// emptyFields refuses fields with a default that are written and empty, as they are when a variable was not set. After decoding they
// look like absent ones. Go clients omit them.
func emptyFields(s cluster.Spec, written input.Positions) error {
	var out input.Problems
	check := func(field string, empty bool) {
		if _, ok := written[field]; ok && empty {
			out.Add(field, "is empty; set a value, or remove the field to use the default")
		}
	}
	check("spec.cloud.credentials", s.Cloud.Credentials == "")
	check("spec.network.cidr", s.Network.CIDR == "" && s.Network.Existing == nil)
	return out.Err()
}
