package lives

// keepLedger begins one for a cluster at rest.
func (l *Life) keepLedger() {
	l.ledger = &ledger{judged: len(l.ownEvents()), files: map[string]File{}, changes: map[string]*change{}, machines: map[string]*history{}}
	l.ledger.settle(l.File, 0)
	l.updateLedger()
	for _, h := range l.ledger.machines {
		h.used = true
	}
}
