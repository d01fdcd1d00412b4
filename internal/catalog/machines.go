package catalog

// Machines is the provider of people's own machines. Zones and flavors are the names in the pool.
func Machines() Cloud { return Cloud{Name: "machines", Zone: "default", Pool: true} }
