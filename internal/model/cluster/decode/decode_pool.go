package decode

import (
	"errors"
	"fmt"

	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/cluster/input"
	"github.com/ichor-project/ichor/internal/model/cluster/validate"
)

// mostPoolProblems limits a list of problems, since one mistake may be in every entry.
const mostPoolProblems = 50

// Pool reads the file of a pool as Decode reads a spec, and validates it. MAC addresses, UUIDs and IP addresses are returned in
// their canonical form. The error is Problems, with paths and lines of that file.
func Pool(body []byte) (cluster.Pool, error) {
	p, _, err := PoolAt(body)
	return p, err
}

// PoolAt is DecodePool with the lines of the fields.
func PoolAt(body []byte) (cluster.Pool, input.Positions, error) { return decodePool(body, Into) }

// StoredPool is DecodePool for a pool that may come from the store; see DecodeStored.
func StoredPool(body []byte) (cluster.Pool, error) {
	p, _, err := decodePool(body, Stored)
	return p, err
}

func decodePool(body []byte, decode func([]byte, any) (input.Positions, error)) (cluster.Pool, input.Positions, error) {
	if why := ForeignFile(body); why != "" {
		return cluster.Pool{}, nil, input.Problems{{Reason: why}}
	}
	var p cluster.Pool
	pos, err := decode(body, &p)
	problems, _ := errors.AsType[input.Problems](err)
	switch n := len(p.Spec.Machines); {
	case n > validate.MaxPoolMachines:
		problems = input.Problems{
			{Field: validate.PoolMachines, Reason: fmt.Sprintf("has %d machines; the limit is %d; split the pool", n, validate.MaxPoolMachines)},
		}
	case p.Kind == cluster.Kind:
		problems = input.Problems{
			{Field: "kind", Reason: "must be " + cluster.PoolKind + "; this is the spec of a cluster, which names its pool in spec.cloud.pool"},
		}
	case len(pos) > 0 && len(problems) <= mostPoolProblems:
		problems = problems.With(validate.Pool(p))
	}
	if len(problems) == 0 {
		return p, pos, nil
	}
	problems = pos.Locate(problems).ByLine()
	if more := len(problems) - mostPoolProblems; more > 0 {
		problems = append(problems[:mostPoolProblems], input.Problem{Reason: fmt.Sprintf("has %d more problems", more)})
	}
	return cluster.Pool{}, pos, problems
}
