package cloud

import "context"

type comparisonKey struct{}

// ForComparison returns a context for lists of machines that are compared again and again with the machines that
// a caller knows. Provider.ListMachines may leave out machines that a release with other tags has created, if its last
// list had none: of a machine that it knows, the caller believes the absence only after it has read the machine by itself.
func ForComparison(ctx context.Context) context.Context {
	return context.WithValue(ctx, comparisonKey{}, true)
}

// IsComparison reports whether ctx comes from ForComparison.
func IsComparison(ctx context.Context) bool {
	is, _ := ctx.Value(comparisonKey{}).(bool)
	return is
}
