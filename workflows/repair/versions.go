package repair

// changeKeepOld is the change id for runbook.BarOlderWorkers. Histories hold it, so it never changes.
const changeKeepOld = "keep-old-control-planes"
