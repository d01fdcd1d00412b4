# The machines have neither the Internet's registries nor a time server.
machine:
  registries:
    mirrors:
      "*": {endpoints: ["http://10.77.0.1:5000"], skipFallback: true}
---
apiVersion: v1alpha1
kind: TimeSyncConfig
enabled: false
