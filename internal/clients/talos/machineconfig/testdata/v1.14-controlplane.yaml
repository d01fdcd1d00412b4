version: v1alpha1
debug: false
persist: true
machine:
    type: controlplane
    token: SECRET
    ca:
        crt: TALOS-CA
        key: U0VDUkVU
    certSANs:
        - 2001:db8::7
    features:
        diskQuotaSupport: true
cluster:
    token: SECRET
    etcd:
        ca:
            crt: ETCD-CA
            key: U0VDUkVU
        advertisedSubnets:
            - 10.100.0.0/24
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
hostname: demo-cp-a1b2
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
    example.com/role: cp
    node-role.kubernetes.io/control-plane: ""
    node.kubernetes.io/exclude-from-external-load-balancers: ""
taints:
    node-role.kubernetes.io/control-plane: NoSchedule
---
apiVersion: v1alpha1
kind: KubeletConfig
image: ghcr.io/siderolabs/kubelet:v1.37.0
config: {}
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
issuingCA:
    cert: |
        CERTIFICATE
    key: SECRET
---
apiVersion: v1alpha1
kind: KubePrismConfig
port: 7445
---
apiVersion: v1alpha1
kind: KubeAggregatorCAConfig
issuingCA:
    cert: |
        CERTIFICATE
    key: SECRET
---
apiVersion: v1alpha1
kind: KubeAdmissionControlConfig
name: PodSecurity
configuration:
    apiVersion: pod-security.admission.config.k8s.io/v1alpha1
    defaults:
        audit: restricted
        audit-version: latest
        enforce: baseline
        enforce-version: latest
        warn: restricted
        warn-version: latest
    exemptions:
        namespaces:
            - kube-system
        runtimeClasses: []
        usernames: []
    kind: PodSecurityConfiguration
---
apiVersion: v1alpha1
kind: KubeAuditPolicyConfig
configuration:
    apiVersion: audit.k8s.io/v1
    kind: Policy
    rules:
        - level: Metadata
---
apiVersion: v1alpha1
kind: KubeAuthenticationConfig
configuration:
    anonymous:
        conditions:
            - path: /livez
            - path: /readyz
            - path: /healthz
        enabled: true
    jwt: []
---
apiVersion: v1alpha1
kind: KubeAuthorizerConfig
name: node
type: Node
---
apiVersion: v1alpha1
kind: KubeAuthorizerConfig
name: rbac
type: RBAC
---
apiVersion: v1alpha1
kind: KubeEtcdEncryptionConfig
config:
    resources:
        - providers:
            - secretbox:
                keys:
                    - name: key2
                      secret: SECRET
          resources:
            - secrets
---
apiVersion: v1alpha1
kind: KubeServiceAccountConfig
issuer:
    privateKey: SECRET
    issuerURL: https://198.51.100.7:6443
---
apiVersion: v1alpha1
kind: KubeAPIServerConfig
image: registry.k8s.io/kube-apiserver:v1.37.0
certExtraSANs:
    - 2001:db8::7
---
apiVersion: v1alpha1
kind: KubeControllerManagerConfig
image: registry.k8s.io/kube-controller-manager:v1.37.0
---
apiVersion: v1alpha1
kind: KubeSchedulerConfig
image: registry.k8s.io/kube-scheduler:v1.37.0
config: {}
---
apiVersion: v1alpha1
kind: KubeProxyConfig
image: registry.k8s.io/kube-proxy:v1.37.0
config: {}
---
apiVersion: v1alpha1
kind: KubeFlannelCNIConfig
backendType: vxlan
backendPort: 4789
extraArgs:
    - --iface-can-reach=10.100.0.0
---
apiVersion: v1alpha1
kind: KubeCoreDNSConfig
enabled: true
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
---
apiVersion: v1alpha1
kind: NetworkRuleConfig
name: ichor-kubernetes-api
portSelector:
    ports:
        - 6443
    protocol: tcp
ingress:
    - subnet: 10.100.0.0/24
    - subnet: 10.244.0.0/16
    - subnet: 192.0.2.0/28
    - subnet: 203.0.113.0/24
    - subnet: 2001:db8::/32
---
apiVersion: v1alpha1
kind: NetworkRuleConfig
name: ichor-trustd
portSelector:
    ports:
        - 50001
    protocol: tcp
ingress:
    - subnet: 10.100.0.0/24
---
apiVersion: v1alpha1
kind: NetworkRuleConfig
name: ichor-etcd
portSelector:
    ports:
        - 2379-2380
        - 2383
    protocol: tcp
ingress:
    - subnet: 10.100.0.0/24
