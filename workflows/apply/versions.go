package apply

// changeCorrects is the change id for runbook.BarOlderWorkers. Histories hold it, so it never changes.
const changeCorrects = "apply-corrects"
