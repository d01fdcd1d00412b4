package remedy

// AllowRole extends the worker's policy to a role of machines that it does not cover.
func AllowRole(arn string) Remedy {
	return "in the worker's policy, add " + Remedy(arn) + " to each statement that names role/ichor-*"
}
