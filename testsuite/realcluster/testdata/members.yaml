# Control planes with etcd and without Kubernetes. Talos calls them ready, since it waits for no Node and sees no static pod.
machine:
  kubelet: {image: "registry.example.com/idle-kubelet:v1.36.2", skipNodeRegistration: true}
  registries:
    mirrors:
      "*": {endpoints: ["http://10.77.0.1:5000"], skipFallback: true}
cluster:
  discovery:
    enabled: true
    registries: {service: {endpoint: "http://10.77.0.1:5001"}}
  # The timers of a busy machine run up to 30 times slower than those of an idle one, which must not miss its leader meanwhile.
  etcd: {extraArgs: {heartbeat-interval: "250", election-timeout: "10000"}}
