# Generated from docs/reference/cluster.schema.json by: go generate ./internal/specs/check
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  annotations:
    helm.sh/resource-policy: keep
  name: clusters.ichor.dev
spec:
  group: ichor.dev
  names:
    kind: Cluster
    listKind: ClusterList
    plural: clusters
    singular: cluster
  scope: Namespaced
  versions:
  - additionalPrinterColumns:
    - jsonPath: .status.conditions[?(@.type=="Ready")].status
      name: Ready
      priority: 0
      type: string
    - jsonPath: .status.conditions[?(@.type=="Ready")].reason
      name: Reason
      priority: 0
      type: string
    - jsonPath: .status.phase
      name: Phase
      priority: 0
      type: string
    - jsonPath: .status.kubernetesVersion
      name: Kubernetes
      priority: 0
      type: string
    - jsonPath: .status.talosVersion
      name: Talos
      priority: 0
      type: string
    - jsonPath: .metadata.creationTimestamp
      name: Age
      priority: 0
      type: date
    - jsonPath: .status.endpoint
      name: Endpoint
      priority: 1
      type: string
    - jsonPath: .status.conditions[?(@.type=="Ready")].message
      name: Message
      priority: 1
      type: string
    name: v1alpha1
    schema:
      openAPIV3Schema:
        description: Cluster is a Talos cluster that Ichor creates and changes.
        properties:
          apiVersion:
            type: string
          bases:
            description: Only files can have bases. Use the merged spec that ichor
              spec publish prints.
            items:
              pattern: '^$nothing: a custom resource cannot have bases; use the output
                of ichor spec publish'
              type: string
            type: array
          kind:
            type: string
          metadata:
            properties:
              name:
                description: Name is a DNS label of at most 30 characters, unique
                  in the installation of Ichor. On a cloud, names of nodes begin with
                  it.
                maxLength: 30
                pattern: ^[a-z0-9]([-a-z0-9]*[a-z0-9])?$
                type: string
            type: object
          spec:
            description: Spec is the wanted state of the cluster.
            properties:
              addons:
                description: Addons are Helm releases, in the order in which they
                  are installed.
                items:
                  description: Addon is a Helm release that belongs to the cluster.
                  properties:
                    addresses:
                      description: Addresses are those that the preset metallb gives
                        to Services, as ranges such as 192.168.1.240-192.168.1.250.
                      items:
                        type: string
                      type: array
                    chart:
                      description: Chart names the archive of a Helm chart, in a repository
                        or in a file.
                      properties:
                        file:
                          description: 'File is an archive (.tgz) instead of a repository:
                            a path, relative to the spec file.'
                          type: string
                        login:
                          description: 'Login is for a private repository: env: and
                            the name of an environment variable with user:password,
                            or with a token. The name begins with CHARTS_LOGIN. The
                            command line reads it. A spec from a source has any reference
                            that the source allows.'
                          type: string
                        name:
                          description: Name of the chart in the repository.
                          type: string
                        repository:
                          description: Repository is the URL of a chart repository,
                            or of a folder of charts in an OCI registry (oci://).
                          type: string
                        sha256:
                          description: SHA256 is the digest of the archive in hexadecimal.
                            Another archive is refused.
                          pattern: ^[0-9a-f]{64}$
                          type: string
                        version:
                          description: Version is complete, as the repository writes
                            it.
                          type: string
                      type: object
                    name:
                      description: 'Name is a DNS label of at most 53 characters,
                        unique in the cluster; default: that of the preset. It is
                        the name of the release.'
                      maxLength: 53
                      pattern: ^[a-z0-9]([-a-z0-9]*[a-z0-9])?$
                      type: string
                    namespace:
                      description: Namespace of the release; required without a preset.
                        It is created unless it exists.
                      type: string
                    namespaceLabels:
                      additionalProperties:
                        type: string
                      description: NamespaceLabels are labels of the namespace, such
                        as that of its pod security.
                      type: object
                    permanent:
                      description: Permanent says that a cluster keeps the addon from
                        its creation to its end, such as its CNI. An apply cannot
                        add or remove it.
                      type: boolean
                    preset:
                      description: Preset is a chart with settings for clusters of
                        Ichor; "ichor addons list" shows all. The other fields override
                        its own, and the values here win over its values.
                      type: string
                    rendered:
                      description: Rendering is what Ichor adds to an addon when it
                        publishes the spec.
                      properties:
                        apis:
                          description: APIs are the versions and kinds of APIs that
                            its definitions add, such as monitoring.coreos.com/v1.
                          items:
                            type: string
                          type: array
                        archive:
                          description: Archive is the chart.
                          oneOf:
                          - required:
                            - file
                          - required:
                            - url
                          - required:
                            - inline
                          - required:
                            - ref
                            - sha256
                          properties:
                            file:
                              description: File is a path, relative to the spec file.
                              type: string
                            inline:
                              description: Inline is the document itself.
                              type: string
                            ref:
                              description: Ref is the key of the document in the store,
                                as "ichor spec publish" prints it.
                              type: string
                            sha256:
                              description: SHA256 is the digest of the document in
                                hexadecimal. It is required with Ref; with File and
                                URL another document is refused.
                              pattern: ^[0-9a-f]{64}$
                              type: string
                            url:
                              description: URL is downloaded once, by the command
                                ichor; https, or http with SHA256.
                              type: string
                          type: object
                        from:
                          description: From is the digest of the chart, the values
                            and the minor version of Kubernetes. The release is upgraded
                            when it changes.
                          type: string
                        installs:
                          description: Installs says that an earlier Ichor has rendered
                            it for an installation, not for an upgrade.
                          type: boolean
                        kubernetes:
                          description: Kubernetes is the minor version it is for.
                          type: string
                        manifest:
                          description: Manifest has the objects that an earlier Ichor
                            has rendered for this chart and these values. Without
                            Archive it takes the place of the chart.
                          oneOf:
                          - required:
                            - file
                          - required:
                            - url
                          - required:
                            - inline
                          - required:
                            - ref
                            - sha256
                          properties:
                            file:
                              description: File is a path, relative to the spec file.
                              type: string
                            inline:
                              description: Inline is the document itself.
                              type: string
                            ref:
                              description: Ref is the key of the document in the store,
                                as "ichor spec publish" prints it.
                              type: string
                            sha256:
                              description: SHA256 is the digest of the document in
                                hexadecimal. It is required with Ref; with File and
                                URL another document is refused.
                              pattern: ^[0-9a-f]{64}$
                              type: string
                            url:
                              description: URL is downloaded once, by the command
                                ichor; https, or http with SHA256.
                              type: string
                          type: object
                        patches:
                          description: Patches are the preset's strategic merge patches
                            for the chart's objects. Each applies to all objects of
                            its kind.
                          type: string
                        preset:
                          description: Preset is the one of which the addon has its
                            settings.
                          type: string
                        serviceAccount:
                          description: ServiceAccount is that of the controller, if
                            the preset has permissions in the cloud.
                          type: string
                      required:
                      - from
                      type: object
                    skipCRDs:
                      description: SkipCRDs leaves out the CustomResourceDefinitions
                        in the chart's folder crds.
                      type: boolean
                    values:
                      description: Values are documents with values for the chart.
                        They are merged, and later ones win.
                      items:
                        description: 'Source is a document of the spec: a file, a
                          URL or a text.'
                        oneOf:
                        - required:
                          - file
                        - required:
                          - url
                        - required:
                          - inline
                        - required:
                          - ref
                          - sha256
                        properties:
                          file:
                            description: File is a path, relative to the spec file.
                            type: string
                          inline:
                            description: Inline is the document itself.
                            type: string
                          ref:
                            description: Ref is the key of the document in the store,
                              as "ichor spec publish" prints it.
                            type: string
                          sha256:
                            description: SHA256 is the digest of the document in hexadecimal.
                              It is required with Ref; with File and URL another document
                              is refused.
                            pattern: ^[0-9a-f]{64}$
                            type: string
                          url:
                            description: URL is downloaded once, by the command ichor;
                              https, or http with SHA256.
                            type: string
                        type: object
                      type: array
                  type: object
                type: array
              backup:
                description: Backup says how often etcd is backed up and how long
                  backups stay; by default every hour.
                properties:
                  afterDelete:
                    description: AfterDelete is how long the backups stay when the
                      cluster is deleted; default "720h".
                    type: string
                  every:
                    description: Every is the time between two backups; default "1h".
                    type: string
                  keep:
                    description: Keep says which backups stay when newer ones exist.
                    properties:
                      daily:
                        description: Daily is the number of days.
                        maximum: 1000
                        minimum: 0
                        type: integer
                      hourly:
                        description: Hourly is the number of hours.
                        maximum: 1000
                        minimum: 0
                        type: integer
                      weekly:
                        description: Weekly is the number of weeks, which begin on
                          Monday.
                        maximum: 1000
                        minimum: 0
                        type: integer
                    type: object
                  "off":
                    description: Off switches backups by schedule off. "ichor backup"
                      still works.
                    type: boolean
                  where:
                    description: Where is the URL of a store for the backups, written
                      as that of the worker's store, in which they are by default.
                    type: string
                type: object
              cloud:
                anyOf:
                - required:
                  - zone
                - required:
                  - pool
                description: Cloud is the cloud account and the zone of the machines.
                properties:
                  credentials:
                    description: 'Credentials is a reference (env:, file:, kube:,
                      store:) that the worker resolves, never the credential itself.
                      Default: env:CLOUDSCALE_API_TOKEN on cloudscale.ch, "chain:"
                      on AWS and OpenStack.'
                    type: string
                  pool:
                    description: Pool is the file that lists the machines, for the
                      provider "machines".
                    oneOf:
                    - required:
                      - file
                    - required:
                      - url
                    - required:
                      - inline
                    - required:
                      - ref
                      - sha256
                    properties:
                      file:
                        description: File is a path, relative to the spec file.
                        type: string
                      inline:
                        description: Inline is the document itself.
                        type: string
                      ref:
                        description: Ref is the key of the document in the store,
                          as "ichor spec publish" prints it.
                        type: string
                      sha256:
                        description: SHA256 is the digest of the document in hexadecimal.
                          It is required with Ref; with File and URL another document
                          is refused.
                        pattern: ^[0-9a-f]{64}$
                        type: string
                      url:
                        description: URL is downloaded once, by the command ichor;
                          https, or http with SHA256.
                        type: string
                    type: object
                  provider:
                    description: Provider is the name of a registered cloud, for example
                      "cloudscale".
                    type: string
                  region:
                    description: 'Region selects one of the regions of the credentials,
                      on OpenStack. Default: the one that the credentials name, or
                      the only one.'
                    type: string
                  shareCredentials:
                    description: ShareCredentials allows the cluster's controllers
                      to hold the same cloud credentials as those of another cluster.
                    type: boolean
                  volumeType:
                    description: VolumeType is the type of the volumes from which
                      machines boot, on OpenStack. With it, every machine boots from
                      a volume; without it, only those whose flavor's disk is smaller
                      than diskGiB.
                    type: string
                  zone:
                    description: Zone is the default zone of every machine, for example
                      "lpg1". Clouds require it; on a pool it defaults to "default".
                    type: string
                required:
                - provider
                type: object
              cloudControllerManager:
                description: CloudControllerManager is "builtin" to always install
                  the one that comes with Ichor, or "none" to never do so. By default
                  it is installed unless the spec has its own.
                enum:
                - builtin
                - none
                type: string
              controlPlane:
                description: ControlPlane is the group of control plane nodes.
                properties:
                  antiAffinity:
                    description: AntiAffinity spreads machines over hosts; default
                      true.
                    type: boolean
                  diskGiB:
                    description: DiskGiB is the size of the root volume; default 50.
                    minimum: 10
                    type: integer
                  flavor:
                    description: Flavor is the cloud's name of a machine size, for
                      example "flex-8-4".
                    minLength: 1
                    type: string
                  labels:
                    additionalProperties:
                      type: string
                    description: Labels of the Kubernetes nodes.
                    type: object
                  namespaces:
                    description: 'Namespaces says whose pods may run on dedicated
                      control planes: "privileged" (default) for kube-system and namespaces
                      with that Pod Security level, or "all".'
                    enum:
                    - privileged
                    - all
                    type: string
                  patches:
                    description: Patches are strategic-merge config patches for the
                      control plane, applied after those for all nodes.
                    items:
                      description: 'Source is a document of the spec: a file, a URL
                        or a text.'
                      oneOf:
                      - required:
                        - file
                      - required:
                        - url
                      - required:
                        - inline
                      - required:
                        - ref
                        - sha256
                      properties:
                        file:
                          description: File is a path, relative to the spec file.
                          type: string
                        inline:
                          description: Inline is the document itself.
                          type: string
                        ref:
                          description: Ref is the key of the document in the store,
                            as "ichor spec publish" prints it.
                          type: string
                        sha256:
                          description: SHA256 is the digest of the document in hexadecimal.
                            It is required with Ref; with File and URL another document
                            is refused.
                          pattern: ^[0-9a-f]{64}$
                          type: string
                        url:
                          description: URL is downloaded once, by the command ichor;
                            https, or http with SHA256.
                          type: string
                      type: object
                    type: array
                  repair:
                    description: Repair is "auto" to replace a control plane that
                      is lost while all others work, if there are three or more, or
                      a time span as for groups; default "never".
                    pattern: ^(auto|never|([0-9]+[hms])+)$
                    type: string
                  replicas:
                    description: Replicas is 1, 3 or 5.
                    enum:
                    - 1
                    - 3
                    - 5
                    type: integer
                  tags:
                    additionalProperties:
                      type: string
                    description: Tags of the machines in the cloud, beside those that
                      Ichor sets.
                    type: object
                  zone:
                    description: Zone defaults to the cluster's zone.
                    type: string
                  zones:
                    description: Zones are several zones, over which the machines
                      are spread evenly. Give them or Zone.
                    items:
                      type: string
                    type: array
                required:
                - replicas
                - flavor
                type: object
              datastore:
                description: 'Datastore holds the objects of Kubernetes: "etcd" (default),
                  "kine" for a PostgreSQL database, or "sqlite" for a file on the
                  only control plane that is replicated to an S3 bucket. It cannot
                  be changed.'
                enum:
                - etcd
                - kine
                - sqlite
                type: string
              endpoint:
                description: 'Endpoint is the address of the Kubernetes API: a load
                  balancer (default) or a given address.'
                properties:
                  address:
                    description: Address is a host name or IP address that forwards
                      port 6443 to the control planes.
                    type: string
                  dnsName:
                    description: DNSName is a name that you point at the endpoint.
                      Certificates and kubeconfigs get it. Unlike the other fields,
                      it can change.
                    type: string
                  loadBalancer:
                    description: LoadBalancer is a load balancer of the cloud.
                    properties:
                      flavor:
                        description: Flavor defaults to the cloud's own default.
                        type: string
                      private:
                        description: Private gives the load balancer no public address.
                          It needs private nodes.
                        type: boolean
                      provider:
                        description: Provider is one of the providers of load balancers
                          on OpenStack, such as "amphora" or "ovn". It defaults to
                          the cloud's own default.
                        type: string
                      subnets:
                        description: Subnets are public subnets, one for each zone,
                          for the public load balancer of private nodes on AWS.
                        items:
                          description: PublicSubnet is the subnet of a load balancer
                            in one zone.
                          properties:
                            cidr:
                              description: CIDR is the range of the subnet, from which
                                control planes accept the load balancer's connections.
                              type: string
                            id:
                              description: ID is the cloud's id of the subnet.
                              type: string
                            zone:
                              description: Zone is the zone of the subnet.
                              type: string
                          required:
                          - zone
                          - id
                          - cidr
                          type: object
                        type: array
                    type: object
                  vip:
                    description: VIP is an unused IP address in spec.network.cidr
                      that the control planes share, for the provider "machines".
                      Address defaults to it.
                    type: string
                type: object
              iam:
                description: IAM says which roles of the cloud account the cluster's
                  machines and service accounts have, on AWS.
                properties:
                  nodePolicies:
                    description: NodePolicies are the ARNs of managed policies for
                      the roles of all nodes.
                    items:
                      type: string
                    maxItems: 10
                    type: array
                  roles:
                    description: Roles is "serviceAccounts" (default) for roles of
                      this cluster, which service accounts assume by its OIDC issuer;
                      "controlPlanes" for such roles without an issuer; or "shared"
                      for the worker's instance profiles.
                    enum:
                    - serviceAccounts
                    - controlPlanes
                    - shared
                    type: string
                  serviceAccounts:
                    description: ServiceAccounts get a role each.
                    items:
                      description: ServiceAccount is a Kubernetes service account
                        with the permissions of its role.
                      properties:
                        allow:
                          description: Allow are the statements of an inline policy.
                          items:
                            description: Permission allows actions on resources.
                            properties:
                              actions:
                                description: Actions are those of IAM, for example
                                  "s3:GetObject".
                                items:
                                  type: string
                                minItems: 1
                                type: array
                              resources:
                                description: Resources are ARNs, which may have wildcards,
                                  or "*".
                                items:
                                  type: string
                                minItems: 1
                                type: array
                            required:
                            - actions
                            - resources
                            type: object
                          type: array
                        name:
                          description: Name of the service account, which Ichor does
                            not create.
                          type: string
                        namespace:
                          description: Namespace of the service account.
                          type: string
                        policies:
                          description: Policies are the ARNs of managed policies.
                          items:
                            type: string
                          maxItems: 10
                          type: array
                      required:
                      - namespace
                      - name
                      type: object
                    maxItems: 100
                    type: array
                type: object
              kine:
                description: Kine names the database of the datastore "kine", or the
                  bucket of "sqlite".
                properties:
                  allowLostWrites:
                    description: 'AllowLostWrites accepts a server that can lose confirmed
                      writes: PostgreSQL with only asynchronous standbys or without
                      fsync, or a bucket whose lifecycle rules expire the replica.'
                    type: boolean
                  ca:
                    description: CA is a reference to the CA certificates of that
                      server, in PEM. By default, public CAs are trusted.
                    type: string
                  image:
                    description: Image is the image ichor-kine in your registry, with
                      a tag or digest.
                    type: string
                  url:
                    description: 'URL is a reference (env:, file:, kube:, store:)
                      to a URL, never the URL itself: postgres://USER:PASSWORD@HOST/DATABASE,
                      or for sqlite that of its replica, s3://KEY:SECRET@BUCKET/PREFIX?region=REGION.'
                    type: string
                required:
                - url
                - image
                type: object
              kubernetes:
                description: Kubernetes is the Kubernetes of the cluster.
                properties:
                  oidc:
                    description: OIDC lets people sign in to the Kubernetes API with
                      the ID tokens of an OpenID Connect provider.
                    properties:
                      ca:
                        description: CA has the certificates of the provider's CA
                          in PEM; by default public CAs are trusted.
                        type: string
                      clientID:
                        description: ClientID is the audience that tokens must have.
                        type: string
                      groupsClaim:
                        description: GroupsClaim is the claim with the user's groups;
                          default "groups".
                        type: string
                      issuerURL:
                        description: IssuerURL is the provider's https URL, as its
                          tokens name it.
                        type: string
                      prefix:
                        description: Prefix precedes the names of users and groups
                          in Kubernetes, so that the provider cannot name those of
                          the system; default "oidc:".
                        type: string
                      usernameClaim:
                        description: UsernameClaim is the claim with the name of the
                          user; default "email".
                        type: string
                    required:
                    - issuerURL
                    - clientID
                    type: object
                  version:
                    description: Version is a complete version, for example "v1.36.3".
                    pattern: ^v?[0-9]+\.[0-9]+\.[0-9]+
                    type: string
                required:
                - version
                type: object
              manifests:
                description: Manifests are applied in this order when the Kubernetes
                  API is ready, such as that of a CNI.
                items:
                  description: Manifest is a Kubernetes manifest that is applied when
                    the cluster is created.
                  oneOf:
                  - required:
                    - file
                  - required:
                    - url
                  - required:
                    - inline
                  - required:
                    - ref
                    - sha256
                  properties:
                    builtinFor:
                      description: 'BuiltinFor is set by Ichor on the built-in cloud
                        controller manager: the minor version of Kubernetes for which
                        it was chosen.'
                      type: string
                    file:
                      description: File is a path, relative to the spec file.
                      type: string
                    inline:
                      description: Inline is the document itself.
                      type: string
                    name:
                      description: Name is a DNS label, unique in the cluster, by
                        which messages name the manifest.
                      type: string
                    ref:
                      description: Ref is the key of the document in the store, as
                        "ichor spec publish" prints it.
                      type: string
                    sha256:
                      description: SHA256 is the digest of the document in hexadecimal.
                        It is required with Ref; with File and URL another document
                        is refused.
                      pattern: ^[0-9a-f]{64}$
                      type: string
                    url:
                      description: URL is downloaded once, by the command ichor; https,
                        or http with SHA256.
                      type: string
                  required:
                  - name
                  type: object
                type: array
              network:
                description: Network is the private network of the cluster, and the
                  addresses with access to it.
                not:
                  required:
                  - cidr
                  - existing
                properties:
                  adminCIDRs:
                    description: AdminCIDRs are the ranges with access to the machine
                      API (port 50000) and the Kubernetes API (port 6443). The address
                      of the Ichor worker must be in one of them. They are required
                      unless spec.talos.base is "plain".
                    items:
                      type: string
                    minItems: 1
                    type: array
                  allowWorld:
                    description: AllowWorld must be true when AdminCIDRs has the whole
                      internet, such as 0.0.0.0/0 or ::/0, or when Ichor cannot restrict
                      the endpoint to them.
                    type: boolean
                  cidr:
                    description: CIDR of the private subnet to create; default 10.200.0.0/24
                      on cloudscale.ch, 10.200.0.0/16 on AWS. On a pool it is the
                      network of the machines, and required.
                    type: string
                  existing:
                    description: Existing is a network to use instead of creating
                      one.
                    properties:
                      cidr:
                        description: CIDR is the range of that subnet, or one that
                          contains all Subnets, for the firewall of the nodes.
                        type: string
                      network:
                        description: Network is the cloud's id of the network.
                        type: string
                      subnet:
                        description: Subnet is the cloud's id of the subnet in which
                          machines get addresses.
                        type: string
                      subnets:
                        description: 'Subnets replace Subnet where a subnet is in
                          one zone: one for each zone.'
                        items:
                          description: ZoneSubnet is the subnet of the machines in
                            one zone.
                          properties:
                            id:
                              description: ID is the cloud's id of the subnet.
                              type: string
                            zone:
                              description: Zone is the zone of the subnet.
                              type: string
                          required:
                          - zone
                          - id
                          type: object
                        type: array
                    required:
                    - network
                    - cidr
                    type: object
                  nameServers:
                    description: 'NameServers are the addresses of the DNS servers
                      of the subnet that Ichor creates, on OpenStack. Default: those
                      of the cloud.'
                    items:
                      type: string
                    type: array
                  podCIDR:
                    description: PodCIDR is the range of pod addresses, a /24 of it
                      per node; default 10.244.0.0/16.
                    type: string
                  podMetadata:
                    description: PodMetadata is "deny" (default) to keep pods outside
                      the host's network from the cloud's metadata service, which
                      has the node's machine config and role, or "allow".
                    enum:
                    - deny
                    - allow
                    type: string
                  ports:
                    description: Ports are opened on all nodes, in their own firewall
                      and in that of the cloud.
                    items:
                      description: Port is a port of nodes, or a range of them, that
                        their own firewall and that of the cloud open to clients outside
                        the cluster.
                      properties:
                        endPort:
                          description: EndPort is the last of a range.
                          maximum: 65535
                          minimum: 1
                          type: integer
                        from:
                          description: From are the ranges of the clients; 0.0.0.0/0
                            is the whole internet.
                          items:
                            type: string
                          minItems: 1
                          type: array
                        port:
                          description: Port is the number, or the first of a range.
                          maximum: 65535
                          minimum: 1
                          type: integer
                        protocol:
                          description: Protocol is "tcp" (default) or "udp".
                          enum:
                          - tcp
                          - udp
                          - TCP
                          - UDP
                          type: string
                      required:
                      - port
                      - from
                      type: object
                    type: array
                  privateNodes:
                    description: PrivateNodes gives machines no public address. It
                      needs Existing, with NAT and a route from the Ichor worker.
                    type: boolean
                  publicAddresses:
                    description: 'PublicAddresses says how machines and the load balancer
                      get theirs on OpenStack: as "floating" IPs (default), or "direct"
                      by a port in a shared network.'
                    enum:
                    - floating
                    - direct
                    type: string
                  publicNetwork:
                    description: PublicNetwork is the name or id of the network that
                      has the public addresses, on OpenStack. It is required if the
                      project has several.
                    type: string
                  serviceCIDR:
                    description: ServiceCIDR is the range of service addresses; default
                      10.96.0.0/12.
                    type: string
                type: object
              nodeGroups:
                description: NodeGroups are the groups of worker nodes.
                items:
                  description: NodeGroup is a group of worker nodes with the same
                    settings and one size.
                  properties:
                    alternatives:
                      description: Alternatives are tried in this order when the cloud
                        has no capacity for a machine.
                      items:
                        anyOf:
                        - required:
                          - zone
                        - required:
                          - flavor
                        description: Alternative is another zone or flavor for a machine
                          of a group.
                        properties:
                          flavor:
                            description: Flavor defaults to the group's flavor.
                            type: string
                          zone:
                            description: Zone defaults to the group's zone.
                            type: string
                        type: object
                      type: array
                    antiAffinity:
                      description: AntiAffinity spreads machines over hosts; default
                        true.
                      type: boolean
                    autoscaling:
                      description: Autoscaling overrides defaults of the Cluster Autoscaler
                        for this group.
                      properties:
                        ignoreDaemonSetsUtilization:
                          description: IgnoreDaemonSetsUtilization ignores pods of
                            DaemonSets when utilization is computed.
                          type: boolean
                        maxNodeProvisionTime:
                          description: MaxNodeProvisionTime is how long the autoscaler
                            waits for a node.
                          type: string
                        scaleDownGPUUtilizationThreshold:
                          description: ScaleDownGPUUtilizationThreshold is the same
                            for nodes with GPUs.
                          maximum: 1
                          minimum: 0
                          type: number
                        scaleDownUnneededTime:
                          description: ScaleDownUnneededTime is how long a node must
                            be unneeded before it is removed, for example "10m".
                          type: string
                        scaleDownUnreadyTime:
                          description: ScaleDownUnreadyTime is how long a node must
                            be not ready before it is removed, for example "20m".
                          type: string
                        scaleDownUtilizationThreshold:
                          description: ScaleDownUtilizationThreshold is a fraction;
                            a node whose utilization is below it may be removed.
                          maximum: 1
                          minimum: 0
                          type: number
                      required:
                      - scaleDownUtilizationThreshold
                      - scaleDownGPUUtilizationThreshold
                      - scaleDownUnneededTime
                      - scaleDownUnreadyTime
                      - maxNodeProvisionTime
                      type: object
                    count:
                      description: Count is the initial number of machines; default
                        Min.
                      minimum: 0
                      type: integer
                    dataDisks:
                      description: DataDisks are further disks of each machine, with
                        their user volumes.
                      items:
                        description: DataDisk is a further disk of each machine of
                          a group on a cloud.
                        properties:
                          name:
                            description: Name is that of its user volume, which Talos
                              mounts at /var/mnt/NAME.
                            maxLength: 34
                            pattern: ^[a-z0-9]([-a-z0-9]*[a-z0-9])?$
                            type: string
                          sizeGiB:
                            description: SizeGiB is its size.
                            maximum: 16384
                            minimum: 1
                            type: integer
                        required:
                        - name
                        - sizeGiB
                        type: object
                      type: array
                    diskGiB:
                      description: DiskGiB is the size of the root volume; default
                        50.
                      minimum: 10
                      type: integer
                    extensions:
                      description: Extensions are system extensions of this group
                        instead of the cluster's, for example a driver.
                      items:
                        type: string
                      type: array
                    flavor:
                      description: Flavor is the cloud's name of a machine size, for
                        example "flex-8-4".
                      minLength: 1
                      type: string
                    image:
                      description: Image is the cloud's id of an image to use instead
                        of the cluster's.
                      type: string
                    kernelArgs:
                      description: KernelArgs are kernel arguments of this group instead
                        of the cluster's.
                      items:
                        type: string
                      type: array
                    labels:
                      additionalProperties:
                        type: string
                      description: Labels of the Kubernetes nodes.
                      type: object
                    max:
                      description: Max is the largest size of the group when it is
                        scaled.
                      maximum: 500
                      minimum: 1
                      type: integer
                    min:
                      description: Min is the smallest size of the group when it is
                        scaled.
                      minimum: 0
                      type: integer
                    name:
                      description: Name is a DNS label of at most 20 characters, unique
                        in the cluster.
                      maxLength: 20
                      pattern: ^[a-z0-9]([-a-z0-9]*[a-z0-9])?$
                      type: string
                    networks:
                      description: Networks are further networks (the cloud's ids)
                        beside the cluster's.
                      items:
                        type: string
                      type: array
                    patches:
                      description: Patches are strategic-merge config patches for
                        this group, applied after those for all nodes.
                      items:
                        description: 'Source is a document of the spec: a file, a
                          URL or a text.'
                        oneOf:
                        - required:
                          - file
                        - required:
                          - url
                        - required:
                          - inline
                        - required:
                          - ref
                          - sha256
                        properties:
                          file:
                            description: File is a path, relative to the spec file.
                            type: string
                          inline:
                            description: Inline is the document itself.
                            type: string
                          ref:
                            description: Ref is the key of the document in the store,
                              as "ichor spec publish" prints it.
                            type: string
                          sha256:
                            description: SHA256 is the digest of the document in hexadecimal.
                              It is required with Ref; with File and URL another document
                              is refused.
                            pattern: ^[0-9a-f]{64}$
                            type: string
                          url:
                            description: URL is downloaded once, by the command ichor;
                              https, or http with SHA256.
                            type: string
                        type: object
                      type: array
                    ports:
                      description: Ports are opened on the nodes of this group, beside
                        those of spec.network.
                      items:
                        description: Port is a port of nodes, or a range of them,
                          that their own firewall and that of the cloud open to clients
                          outside the cluster.
                        properties:
                          endPort:
                            description: EndPort is the last of a range.
                            maximum: 65535
                            minimum: 1
                            type: integer
                          from:
                            description: From are the ranges of the clients; 0.0.0.0/0
                              is the whole internet.
                            items:
                              type: string
                            minItems: 1
                            type: array
                          port:
                            description: Port is the number, or the first of a range.
                            maximum: 65535
                            minimum: 1
                            type: integer
                          protocol:
                            description: Protocol is "tcp" (default) or "udp".
                            enum:
                            - tcp
                            - udp
                            - TCP
                            - UDP
                            type: string
                        required:
                        - port
                        - from
                        type: object
                      type: array
                    repair:
                      description: Repair is "auto" to reboot and then replace nodes
                        that stay not ready, a time span such as "20m" to do so after
                        another time than 10 minutes, "reboot" to reboot but never
                        replace them, or "never".
                      pattern: ^(auto|reboot|never|([0-9]+[hms])+)$
                      type: string
                    resources:
                      additionalProperties:
                        type: string
                      description: 'Resources tell the Cluster Autoscaler what else
                        each node will offer, such as the devices of a plugin: example.com/fpga:
                        "2". They change no node.'
                      type: object
                    schematic:
                      description: Schematic is the id of a schematic of the Image
                        Factory for this group. Give it or Extensions.
                      pattern: ^[0-9a-f]{64}$
                      type: string
                    spot:
                      description: 'Spot requests spot instances: cheaper machines
                        that the cloud may end at any time. The group replaces them.
                        Only on clouds that have them.'
                      type: boolean
                    tags:
                      additionalProperties:
                        type: string
                      description: Tags of the machines in the cloud, beside those
                        that Ichor sets.
                      type: object
                    taints:
                      description: Taints of the Kubernetes nodes.
                      items:
                        x-kubernetes-preserve-unknown-fields: true
                      type: array
                    zone:
                      description: Zone defaults to the cluster's zone.
                      type: string
                    zones:
                      description: Zones are several zones, over which the machines
                        are spread evenly. Give them or Zone.
                      items:
                        type: string
                      type: array
                  required:
                  - name
                  - flavor
                  - min
                  - max
                  type: object
                type: array
              notify:
                description: Notify are the receivers of messages about the cluster,
                  instead of those in the worker's settings.
                items:
                  description: 'Receiver gets messages about a cluster: what needs
                    a person, and when it is over.'
                  properties:
                    key:
                      description: Key is a reference to the integration key of PagerDuty,
                        to the key that signs the messages of a webhook, or to a bearer
                        token of Alertmanager.
                      type: string
                    kind:
                      description: Kind is "webhook", "slack", "alertmanager" or "pagerduty".
                      enum:
                      - webhook
                      - slack
                      - alertmanager
                      - pagerduty
                      type: string
                    url:
                      description: URL is a reference (env:, file:, kube:, store:)
                        to the URL, which the worker resolves. PagerDuty has a default.
                      type: string
                  required:
                  - kind
                  type: object
                type: array
              onFailure:
                description: 'OnFailure says what happens when the creation fails:
                  "rollback" (default) deletes what was created, "keep" leaves it.'
                enum:
                - rollback
                - keep
                type: string
              secrets:
                description: Secrets are created as Kubernetes Secrets before the
                  manifests are applied.
                items:
                  description: KubeSecret is one key of a Kubernetes Secret, with
                    its value from a reference.
                  properties:
                    from:
                      description: From is a reference (env:, file:, kube:, store:)
                        that the worker resolves. On OpenStack, "cloud:" before a
                        reference to credentials gives the file with the name Key
                        for the cloud's controllers; with "cloud:own:" it has a credential
                        that these create for the cluster.
                      type: string
                    key:
                      description: Key in the Secret.
                      type: string
                    name:
                      description: Name of the Secret.
                      type: string
                    namespace:
                      description: Namespace of the Secret, for example "kube-system".
                      type: string
                  required:
                  - namespace
                  - name
                  - key
                  - from
                  type: object
                type: array
              talos:
                description: Talos is the operating system of the nodes.
                properties:
                  base:
                    description: 'Base is "plain" for an imported cluster: its patches
                      apply to the configs that talosctl generates, without Ichor''s
                      firewall and other settings.'
                    enum:
                    - plain
                    type: string
                  contract:
                    description: Contract is the version contract of machine configs
                      ("v1.13"), by default that of Version. It is pinned when the
                      cluster is created.
                    pattern: ^v[0-9]+\.[0-9]+$
                    type: string
                  extensions:
                    description: Extensions are official system extensions, for example
                      "siderolabs/intel-ucode".
                    items:
                      type: string
                    type: array
                  kernelArgs:
                    description: KernelArgs are further arguments of the kernel, for
                      example "net.ifnames=0". They become part of the image, like
                      Extensions.
                    items:
                      type: string
                    type: array
                  patches:
                    description: Patches are strategic-merge config patches for all
                      nodes.
                    items:
                      description: 'Source is a document of the spec: a file, a URL
                        or a text.'
                      oneOf:
                      - required:
                        - file
                      - required:
                        - url
                      - required:
                        - inline
                      - required:
                        - ref
                        - sha256
                      properties:
                        file:
                          description: File is a path, relative to the spec file.
                          type: string
                        inline:
                          description: Inline is the document itself.
                          type: string
                        ref:
                          description: Ref is the key of the document in the store,
                            as "ichor spec publish" prints it.
                          type: string
                        sha256:
                          description: SHA256 is the digest of the document in hexadecimal.
                            It is required with Ref; with File and URL another document
                            is refused.
                          pattern: ^[0-9a-f]{64}$
                          type: string
                        url:
                          description: URL is downloaded once, by the command ichor;
                            https, or http with SHA256.
                          type: string
                      type: object
                    type: array
                  references:
                    description: 'References is set by Ichor: the references to secrets
                      in all patches. The worker resolves only these.'
                    items:
                      type: string
                    type: array
                  schematic:
                    description: Schematic is the id of a schematic of the Image Factory.
                      Give it or Extensions.
                    pattern: ^[0-9a-f]{64}$
                    type: string
                  version:
                    description: Version is a complete version, for example "v1.13.5".
                    pattern: ^v?[0-9]+\.[0-9]+\.[0-9]+
                    type: string
                required:
                - version
                type: object
              updates:
                description: 'Updates says how changes go over the nodes of a cluster
                  that exists: how many at once, when, and what must hold after each.'
                properties:
                  approve:
                    description: Approve demands an operator's approval before each
                      "stage" or each "node"; default is none.
                    enum:
                    - stage
                    - node
                    type: string
                  canary:
                    description: Canary changes one worker first.
                    type: boolean
                  drainTimeout:
                    description: DrainTimeout is how long a drain may take before
                      the upgrade of the node is blocked and waits for an operator;
                      default "10m".
                    type: string
                  failureBudget:
                    description: FailureBudget is how many workers may fail before
                      no further node is started.
                    minimum: 0
                    type: integer
                  gates:
                    description: Gates are checked after each node.
                    items:
                      description: 'Gate is a health check of the user''s own: a CEL
                        expression over Kubernetes objects, an HTTP request, or a
                        Prometheus query.'
                      properties:
                        expression:
                          description: Expression is CEL over the variable object
                            and must be true for each of them.
                          type: string
                        name:
                          description: Name by which messages name the gate.
                          type: string
                        namespace:
                          description: Namespace of the objects; default all.
                          type: string
                        objectName:
                          description: ObjectName selects a single object.
                          type: string
                        prometheus:
                          anyOf:
                          - required:
                            - min
                          - required:
                            - max
                          description: Prometheus is a query whose samples must lie
                            within limits.
                          oneOf:
                          - required:
                            - service
                          - required:
                            - url
                          properties:
                            max:
                              description: Max is the highest value that passes.
                              type: number
                            min:
                              description: Min is the lowest value that passes.
                              type: number
                            query:
                              description: Query is PromQL that returns an instant
                                vector or a scalar. CLUSTER_NAME is replaced.
                              type: string
                            service:
                              description: Service is a Prometheus in the cluster,
                                as NAMESPACE/NAME:PORT and optionally a path prefix,
                                for example "monitoring/prometheus-operated:9090".
                                It is reached through the API server's proxy.
                              type: string
                            token:
                              description: Token is a reference to a bearer token
                                for the URL.
                              type: string
                            url:
                              description: URL is a Prometheus that the worker reaches,
                                without /api/v1/query. CLUSTER_NAME is replaced.
                              type: string
                          required:
                          - query
                          type: object
                        resource:
                          description: Resource selects objects, such as "apps/v1/deployments".
                          type: string
                        selector:
                          description: Selector selects objects by their labels.
                          type: string
                        status:
                          description: Status is the HTTP status that the URL must
                            answer with; default 200.
                          type: integer
                        url:
                          description: URL must answer with Status.
                          type: string
                      required:
                      - name
                      type: object
                    type: array
                  groups:
                    description: Groups has other settings for single node groups.
                    items:
                      description: GroupStrategy has the settings of one node group.
                      properties:
                        deleteEmptyDir:
                          description: DeleteEmptyDir evicts pods with an emptyDir,
                            whose data is lost; default true.
                          type: boolean
                        deleteLocalVolumes:
                          description: DeleteLocalVolumes deletes machines with local
                            PersistentVolumes too, whose data is lost.
                          type: boolean
                        force:
                          description: Force evicts pods without a controller too,
                            which are not started again.
                          type: boolean
                        grace:
                          description: Grace overrides the pods' own grace period
                            when it is positive.
                          type: string
                        group:
                          description: Group is the name of the node group.
                          type: string
                        maxUnavailable:
                          description: MaxUnavailable is that of the group.
                          type: string
                        surge:
                          description: 'Surge replaces machines instead of changing
                            them, that many at a time: a new machine is ready before
                            the old one is drained. 0 changes machines.'
                          minimum: 0
                          type: integer
                      required:
                      - group
                      type: object
                    type: array
                  maxUnavailable:
                    description: 'MaxUnavailable is how many nodes of a node group
                      are changed at once: a number, or a percentage of the group,
                      rounded down but at least one; default "1".'
                    type: string
                  singleControlPlane:
                    description: SingleControlPlane allows the upgrade of a cluster
                      with one control plane, whose Kubernetes API is down meanwhile.
                    type: boolean
                  soak:
                    description: Soak is how long the canary must be healthy before
                      other nodes follow.
                    type: string
                  stable:
                    description: Stable is for how long the gates must hold after
                      a node; default "10s".
                    type: string
                  windows:
                    description: Windows are the times at which a node may be started;
                      none means always.
                    items:
                      description: Window is a maintenance window.
                      properties:
                        days:
                          description: Days are "mon" … "sun"; none means every day.
                          items:
                            type: string
                          type: array
                        length:
                          description: Length is how long it is open on the clocks
                            of its time zone, for example "6h".
                          type: string
                        start:
                          description: Start is the time at which it opens, for example
                            "22:00".
                          type: string
                        timeZone:
                          description: TimeZone is an IANA name, for example "Europe/Zurich";
                            default UTC.
                          type: string
                      required:
                      - start
                      - length
                      type: object
                    type: array
                type: object
            required:
            - cloud
            - talos
            - kubernetes
            - network
            - controlPlane
            type: object
          status:
            default:
              observedGeneration: -1
            properties:
              conditions:
                items:
                  properties:
                    lastTransitionTime:
                      format: date-time
                      type: string
                    message:
                      type: string
                    observedGeneration:
                      format: int64
                      type: integer
                    reason:
                      type: string
                    status:
                      enum:
                      - "True"
                      - "False"
                      - Unknown
                      type: string
                    type:
                      type: string
                  required:
                  - type
                  - status
                  - lastTransitionTime
                  - reason
                  - message
                  type: object
                type: array
              endpoint:
                description: URL of the cluster's Kubernetes API.
                type: string
              kubernetesVersion:
                description: Version that the cluster got last.
                type: string
              lastCheckTime:
                description: When a worker last confirmed the status.
                format: date-time
                type: string
              observedGeneration:
                format: int64
                type: integer
              phase:
                description: Phase of the cluster, as ichor status shows it.
                type: string
              talosVersion:
                description: Version that the cluster got last.
                type: string
            type: object
          without:
            description: Only files can have bases. Use the merged spec that ichor
              spec publish prints.
            items:
              pattern: '^$nothing: a custom resource cannot have bases; use the output
                of ichor spec publish'
              type: string
            type: array
        required:
        - spec
        type: object
    served: true
    storage: true
    subresources:
      status: {}
