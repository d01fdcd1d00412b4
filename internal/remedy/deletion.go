package remedy

// DropTables frees the database of a deleted cluster with kine for another cluster. It is a statement for the database's owner.
func DropTables() Remedy { return "DROP TABLE kine, ichor_cluster;" }
