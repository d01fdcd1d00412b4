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
    kubelet:
        image: ghcr.io/siderolabs/kubelet:v1.36.3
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
        example.com/role: cp
        node.kubernetes.io/exclude-from-external-load-balancers: ""
cluster:
    id: CLUSTER-ID
    secret: SECRET
    controlPlane:
        endpoint: https://198.51.100.7:6443
    clusterName: demo
    network:
        cni:
            name: flannel
            flannel:
                extraArgs:
                    - --iface-can-reach=10.100.0.0
        dnsDomain: cluster.local
        podSubnets:
            - 10.244.0.0/16
        serviceSubnets:
            - 10.96.0.0/12
    token: SECRET
    secretboxEncryptionSecret: SECRET
    ca:
        crt: KUBERNETES-CA
        key: U0VDUkVU
    aggregatorCA:
        crt: AGGREGATOR-CA
        key: U0VDUkVU
    serviceAccount:
        key: U0VDUkVU
    apiServer:
        image: registry.k8s.io/kube-apiserver:v1.36.3
        certSANs:
            - 2001:db8::7
        admissionControl:
            - name: PodSecurity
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
        auditPolicy:
            apiVersion: audit.k8s.io/v1
            kind: Policy
            rules:
                - level: Metadata
    controllerManager:
        image: registry.k8s.io/kube-controller-manager:v1.36.3
    proxy:
        image: registry.k8s.io/kube-proxy:v1.36.3
    scheduler:
        image: registry.k8s.io/kube-scheduler:v1.36.3
    discovery:
        enabled: true
        registries:
            kubernetes:
                disabled: true
            service: {}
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
kind: HostnameConfig
hostname: demo-cp-a1b2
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
