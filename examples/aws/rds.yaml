# A cluster on AWS whose Kubernetes objects are in RDS for PostgreSQL. It has not been tried
# with RDS itself. docs/guides/datastore.md goes through all steps.
# yaml-language-server: $schema=../../docs/reference/cluster.schema.json
apiVersion: ichor.dev/v1alpha1
kind: Cluster
metadata:
  name: shop
spec:
  cloud:
    provider: aws
    zone: eu-central-1a
  talos:
    version: v1.14.1
    extensions:
      - siderolabs/ecr-credential-provider
  kubernetes:
    version: v1.36.3
  network:
    # The database exists before the cluster, so the cluster joins its VPC. Replace the ids.
    privateNodes: true
    existing:
      network: vpc-0123456789abcdef0
      cidr: 10.200.0.0/22 # the database's security group admits this range on port 5432
      subnets:
        - {zone: eu-central-1a, id: subnet-0123456789abcdef1}
        - {zone: eu-central-1b, id: subnet-0123456789abcdef2}
        - {zone: eu-central-1c, id: subnet-0123456789abcdef3}
    adminCIDRs:
      - 10.200.255.0/24 # Ichor's workers, which connect to the database, too
  endpoint:
    loadBalancer: {private: true}
  datastore: kine
  kine:
    url: env:KINE_URL # postgres://kubernetes:PASSWORD@INSTANCE.eu-central-1.rds.amazonaws.com/kubernetes
    ca: file:/etc/ichor/secrets/rds/eu-central-1-bundle.pem # of the region; the global bundle is too large
    image: registry.example.com/ichor/ichor-kine:v1 # replace it with the one that you have pushed
  controlPlane:
    replicas: 3 # Talos still needs the quorum of its own etcd
    flavor: m6i.large
    zones: [eu-central-1a, eu-central-1b, eu-central-1c]
  nodeGroups:
    - name: general
      flavor: m6i.large
      min: 2
      max: 5
