package cluster

import (
	"errors"
	"fmt"
)

// mostPoolProblems limits a list of problems, since one mistake may be in every entry.
const mostPoolProblems = 50

// DecodePool reads the file of a pool as Decode reads a spec, and validates it. MAC addresses, UUIDs and IP addresses are returned in
// their canonical form. The error is Problems, with paths and lines of that file.
func DecodePool(body []byte) (Pool, error) {
	p, _, err := DecodePoolAt(body)
	return p, err
}

// DecodePoolAt is DecodePool with the lines of the fields.
func DecodePoolAt(body []byte) (Pool, Positions, error) { return decodePool(body, DecodeInto) }

// DecodeStoredPool is DecodePool for a pool that may come from the store; see DecodeStored.
func DecodeStoredPool(body []byte) (Pool, error) {
	p, _, err := decodePool(body, DecodeStored)
	return p, err
}

func decodePool(body []byte, decode func([]byte, any) (Positions, error)) (Pool, Positions, error) {
	if why := ForeignFile(body); why != "" {
		return Pool{}, nil, Problems{{Reason: why}}
	}
	var p Pool
	pos, err := decode(body, &p)
	problems, _ := errors.AsType[Problems](err)
	switch n := len(p.Spec.Machines); {
	case n > MaxPoolMachines:
		problems = Problems{{Field: poolMachines, Reason: fmt.Sprintf("has %d machines; the limit is %d; split the pool", n, MaxPoolMachines)}}
	case p.Kind == Kind:
		problems = Problems{{Field: "kind", Reason: "must be " + PoolKind + "; this is the spec of a cluster, which names its pool in spec.cloud.pool"}}
	case len(pos) > 0 && len(problems) <= mostPoolProblems:
		problems = problems.With(p.validate())
	}
	if len(problems) == 0 {
		return p, pos, nil
	}
	problems = pos.Locate(problems).ByLine()
	if more := len(problems) - mostPoolProblems; more > 0 {
		problems = append(problems[:mostPoolProblems], Problem{Reason: fmt.Sprintf("has %d more problems", more)})
	}
	return Pool{}, pos, problems
}
