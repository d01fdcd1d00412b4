version: v1alpha1
debug: false
persist: true
machine:
    type: worker
    token: SECRET
    ca:
        crt: TALOS-CA
        key: ""
    certSANs:
        - 2001:db8::7
    features:
        diskQuotaSupport: true
cluster:
    token: SECRET
    externalCloudProvider:
        enabled: true
---
apiVersion: v1alpha1
kind: DiscoveryServiceConfig
name: default
endpoint: https://discovery.talos.dev/
---
apiVersion: v1alpha1
kind: DiscoveryIdentityConfig
clusterID: CLUSTER-ID
clusterSecret: SECRET
---
apiVersion: v1alpha1
kind: ResolverConfig
hostDNS:
    enabled: true
    forwardKubeDNSToHost: true
---
apiVersion: v1alpha1
kind: VolumeConfig
name: EPHEMERAL
mount:
    secure: true
---
apiVersion: v1alpha1
kind: FilesystemTrimConfig
interval: 168h0m0s
---
apiVersion: v1alpha1
kind: SecurityProfileConfig
workloadIsolation: true
---
apiVersion: v1alpha1
kind: HostnameConfig
hostname: demo-workers-a1b2
---
apiVersion: v1alpha1
kind: KubeClusterConfig
clusterName: demo
endpoint: https://198.51.100.7:6443
---
apiVersion: v1alpha1
kind: KubeNodeConfig
nodeIP:
    validSubnets:
        - 10.100.0.0/24
labels:
    example.com/pool: workers
---
apiVersion: v1alpha1
kind: KubeletConfig
image: ghcr.io/siderolabs/kubelet:v1.37.0
config:
    registerWithTaints:
        - effect: NoSchedule
          key: example.com/batch
          value: 'yes'
        - effect: NoExecute
          key: example.com/batch
defaultRuntimeSeccompProfileEnabled: true
---
apiVersion: v1alpha1
kind: KubeNetworkConfig
dnsDomain: cluster.local
podSubnets:
    - 10.244.0.0/16
serviceSubnets:
    - 10.96.0.0/12
---
apiVersion: v1alpha1
kind: KubeAPIServerCAConfig
acceptedCAs:
    - |
      CERTIFICATE
---
apiVersion: v1alpha1
kind: KubePrismConfig
port: 7445
---
apiVersion: v1alpha1
kind: TimeSyncConfig
ntp:
    servers:
        - time.cloudflare.com
    useNTS: false
---
apiVersion: v1alpha1
kind: NetworkDefaultActionConfig
ingress: block
---
apiVersion: v1alpha1
kind: NetworkRuleConfig
name: ichor-machine-api
portSelector:
    ports:
        - 50000
    protocol: tcp
ingress:
    - subnet: 10.100.0.0/24
    - subnet: 203.0.113.0/24
    - subnet: 2001:db8::/32
---
apiVersion: v1alpha1
kind: NetworkRuleConfig
name: ichor-kubelet
portSelector:
    ports:
        - 10250
    protocol: tcp
ingress:
    - subnet: 10.100.0.0/24
    - subnet: 10.244.0.0/16
---
apiVersion: v1alpha1
kind: NetworkRuleConfig
name: ichor-vxlan
portSelector:
    ports:
        - 4789
        - 8472
    protocol: udp
ingress:
    - subnet: 10.100.0.0/24
---
apiVersion: v1alpha1
kind: NetworkRuleConfig
name: ichor-nodeport-tcp
portSelector:
    ports:
        - 30000-32767
    protocol: tcp
ingress:
    - subnet: 10.100.0.0/24
    - subnet: 10.244.0.0/16
---
apiVersion: v1alpha1
kind: NetworkRuleConfig
name: ichor-nodeport-udp
portSelector:
    ports:
        - 30000-32767
    protocol: udp
ingress:
    - subnet: 10.100.0.0/24
    - subnet: 10.244.0.0/16
