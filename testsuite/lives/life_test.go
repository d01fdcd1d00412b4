package lives

// weighted draws one of all, each as often as its weight says.
func weighted[T any](l *Life, all []T, weight func(T) int) T {
	var pool []T
	for _, x := range all {
		for range weight(x) {
			pool = append(pool, x)
		}
	}
	return oneOf(l, pool...)
}
