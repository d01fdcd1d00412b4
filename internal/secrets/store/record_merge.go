package store

import (
	"bytes"
	"encoding/json"
	"reflect"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/model/cluster"
)

// encodeRecord is next as JSON, with the fields of the stored version that this Ichor
// does not know: while versions are mixed, or after a return to an older one, what a
// newer Ichor noted is not lost. have is the stored version as it was understood.
// Another cluster of the name begins without them.
func encodeRecord(stored []byte, have, next cluster.Record) ([]byte, error) {
	const op = "write the cluster record"
	body, err := json.Marshal(next)
	if err != nil || have.Ref != next.Ref {
		return body, fault.Wrap(fault.Invalid, op, err)
	}
	understood, err := json.Marshal(have)
	if err != nil {
		return nil, fault.Wrap(fault.Internal, op, err)
	}
	var trees [3]any
	for i, text := range [][]byte{stored, understood, body} {
		d := json.NewDecoder(bytes.NewReader(text))
		d.UseNumber() // a number that is not understood stays as it is written
		if err := d.Decode(&trees[i]); err != nil {
			return nil, fault.New(fault.Internal, op, "it cannot be compared with the stored one")
		}
	}
	body, err = json.Marshal(keepUnknown(trees[0], trees[1], trees[2]))
	return body, fault.Wrap(fault.Internal, op, err)
}

// keepUnknown adds to next what is in stored and not in known, which is stored after it was
// read and written by this Ichor.
func keepUnknown(stored, known, next any) any {
	switch s := stored.(type) {
	case map[string]any:
		k, isKnown := known.(map[string]any)
		n, isNext := next.(map[string]any)
		if !isKnown || !isNext {
			return next
		}
		for field, v := range s {
			was, understood := k[field]
			now, there := n[field]
			switch {
			case understood && there:
				n[field] = keepUnknown(v, was, now)
			case !understood && !there:
				n[field] = v
			}
		}
	case []any:
		k, isKnown := known.([]any)
		n, isNext := next.([]any)
		if !isKnown || !isNext || len(k) != len(s) {
			return next
		}
		for i := range n {
			if at := counterpart(k, n[i]); at >= 0 {
				n[i] = keepUnknown(s[at], k[at], n[i])
			}
		}
	}
	return next
}

// counterpart finds the element of a list that another one was: the same, or one with
// the same name.
func counterpart(list []any, element any) int {
	named := -1
	for i, e := range list {
		switch {
		case reflect.DeepEqual(e, element):
			return i
		case named < 0 && sameName(e, element):
			named = i
		}
	}
	return named
}

// sameName compares the fields by which elements of lists in a record are told apart.
func sameName(a, b any) bool {
	x, isX := a.(map[string]any)
	y, isY := b.(map[string]any)
	if !isX || !isY {
		return false
	}
	named := false
	for _, field := range []string{"machineID", "namespace", "name", "key", "image", "role"} {
		if x[field] != y[field] {
			return false
		}
		named = named || x[field] != nil
	}
	return named
}
