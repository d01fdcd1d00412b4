package cloudact

// Most tests of this package are external, since their fixture imports it. These are the unexported names that they use.
var (
	Lacks               = (*Cloud).lacks
	SmallerAlternatives = smallerAlternatives
)
