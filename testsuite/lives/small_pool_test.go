package lives

// isSmall says which lives on a pool have a small one: three of five. A draw would change the others.
func isSmall(seed uint64) bool { return seed%5%2 == 0 }
