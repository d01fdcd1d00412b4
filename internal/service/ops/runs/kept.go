package runs

import "sync"

// ResultCache has the last result of a costly read for each cluster. Pages repeat their reads every few seconds.
type ResultCache[T any] struct{ byName sync.Map }

type keptResult[T any] struct {
	of    string
	value T
}

// Of reads unless the last result for a cluster has the same key, which must name all that the result depends on. Errors are not kept.
func (k *ResultCache[T]) Of(name, key string, read func() (T, error)) (T, error) {
	if last, ok := k.byName.Load(name); ok && last.(keptResult[T]).of == key {
		return last.(keptResult[T]).value, nil
	}
	value, err := read()
	if err == nil {
		k.byName.Store(name, keptResult[T]{key, value})
	}
	return value, err
}
