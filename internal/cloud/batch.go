package cloud

import (
	"context"
	"sync"
)

type batchKey struct{}

// InBatch returns a context for one call of DeleteMachine for each of several machines, or for ConnectMachines and ListMachines.
// A provider may serve these calls by one complete list, which it reads after the first of them has begun. Each further round needs a new context.
func InBatch(ctx context.Context) context.Context {
	return context.WithValue(ctx, batchKey{}, &sync.Map{})
}

// batchList is a list of a batch. It is complete when done is closed.
type batchList[T any] struct {
	done  chan struct{}
	items []T
	err   error
}

// OncePerBatch returns the result of list, which callers must not change. In a context of InBatch, list runs once for each key.
func OncePerBatch[T any](ctx context.Context, key string, list func() ([]T, error)) ([]T, error) {
	batch, ok := ctx.Value(batchKey{}).(*sync.Map)
	if !ok {
		return list()
	}
	mine := &batchList[T]{done: make(chan struct{})}
	stored, _ := batch.LoadOrStore(key, mine)
	first, ok := stored.(*batchList[T])
	switch {
	case !ok:
		return list()
	case first == mine:
		defer close(mine.done)
		mine.items, mine.err = list()
	default:
		<-first.done
	}
	return first.items, first.err
}
