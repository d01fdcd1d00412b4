package remedy

// RepairStore puts damaged objects of the store back from their copies.
func RepairStore() Remedy { return ichor("store", "repair") }
