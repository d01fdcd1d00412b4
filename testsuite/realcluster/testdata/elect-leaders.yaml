# A second of a busy machine lasts ten. So the leases are short, and the API server does not wait for its watches when it is stopped.
cluster:
  apiServer: {extraArgs: {shutdown-send-retry-after: "true"}}
  controllerManager: {extraArgs: {leader-elect: "true", leader-elect-lease-duration: 20s, leader-elect-renew-deadline: 18s}}
  scheduler: {extraArgs: {leader-elect: "true", leader-elect-lease-duration: 20s, leader-elect-renew-deadline: 18s}}
