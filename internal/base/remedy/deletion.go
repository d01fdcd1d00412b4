package remedy

// DropTables is the SQL that frees the database of a deleted cluster with kine. It does nothing in the database of another cluster, to
// which the spec of a failed creation may refer.
func DropTables(uid string) Remedy {
	return Remedy("DO $$ BEGIN IF (SELECT uid FROM ichor_cluster) = '" + uid + "' THEN DROP TABLE kine, ichor_cluster; END IF; END $$;")
}
