package lifecycle

// changeOverlap is the change id for runbook.BarOlderWorkers. Histories hold it, so it never changes.
const changeOverlap = "overlapping-steps"
