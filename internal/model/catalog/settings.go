package catalog

// Environment is how the worker and commands are set up for a cloud.
type Environment struct {
	// Prefix begins the variables that the cloud's SDK and tools read. ichor up saves them for the worker.
	Prefix string
	// OpensStores says that the store may need them. Otherwise ichor up withholds them from the console.
	OpensStores bool
	// Identity are variables that are replaced together, as soon as one of IdentityKeys is set: a saved session token would override a new key.
	Identity, IdentityKeys []string
	// Paths are variables that name files. ichor up makes them absolute, since the worker runs in another folder.
	Paths []string
	// Region are the variables from which ichor init takes a region.
	Region []string
	// Settings are flags of the worker, each with its variable ICHOR_NAME. The provider finds their values in cloud.Access.
	Settings []Setting
	// OneDocument is the setting with which user data has only the first YAML document, as NAME=VALUE; empty if there is none.
	OneDocument string
}

// Setting is a flag of the worker for one cloud.
type Setting struct {
	// Name begins with that of the cloud.
	Name, Usage, Default string
	// Variable is the vendor's own for the same value. It is read, too.
	Variable string
	// Values are all that are allowed; empty for any.
	Values []string
	// ForLists says that reading machines needs it, so that the provider of the autoscaler has it, too.
	ForLists bool
}
