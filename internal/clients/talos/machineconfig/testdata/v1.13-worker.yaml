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
    kubelet:
        image: ghcr.io/siderolabs/kubelet:v1.36.3
        extraConfig:
            registerWithTaints:
                - effect: NoSchedule
                  key: example.com/batch
                  value: 'yes'
                - effect: NoExecute
                  key: example.com/batch
        defaultRuntimeSeccompProfileEnabled: true
        nodeIP:
            validSubnets:
                - 10.100.0.0/24
        disableManifestsDirectory: true
    install:
        image: factory.talos.dev/openstack-installer/abc:v1.13.5
        wipe: false
        grubUseUKICmdline: true
    features:
        diskQuotaSupport: true
        kubePrism:
            enabled: true
            port: 7445
        hostDNS:
            enabled: true
            forwardKubeDNSToHost: true
    nodeLabels:
        example.com/pool: workers
cluster:
    id: CLUSTER-ID
    secret: SECRET
    controlPlane:
        endpoint: https://198.51.100.7:6443
    clusterName: demo
    network:
        dnsDomain: cluster.local
        podSubnets:
            - 10.244.0.0/16
        serviceSubnets:
            - 10.96.0.0/12
    token: SECRET
    ca:
        crt: KUBERNETES-CA
        key: ""
    discovery:
        enabled: true
        registries:
            kubernetes:
                disabled: true
            service: {}
    externalCloudProvider:
        enabled: true
---
apiVersion: v1alpha1
kind: HostnameConfig
hostname: demo-workers-a1b2
---
apiVersion: v1alpha1
kind: TimeSyncConfig
ntp:
    servers:
        - time.cloudflare.com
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
