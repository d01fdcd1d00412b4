# The smallest cluster on AWS that is of use: one control plane and one worker, with four
# vCPUs together. A new account may have five. docs/guides/aws.md goes through all steps.
# yaml-language-server: $schema=../../docs/reference/cluster.schema.json
apiVersion: ichor.dev/v1alpha1
kind: Cluster
metadata:
  name: small
spec:
  cloud:
    provider: aws # the worker finds credentials as the AWS CLI does
    zone: eu-central-1a # the region is the zone without its letter
  talos:
    version: v1.14.1
    # With this extension and no other, machines start from the image that Talos
    # publishes; any other set is imported first, which takes some minutes.
    extensions:
      - siderolabs/ecr-credential-provider
  kubernetes:
    version: v1.36.3
  network:
    adminCIDRs:
      - 203.0.113.7/32 # the worker's public address, and yours; replace it
  controlPlane:
    # Highly available are three, one in each zone. They need 6 vCPUs, and the quota for
    # that:
    #   replicas: 3
    #   zones: [eu-central-1a, eu-central-1b, eu-central-1c]
    replicas: 1
    flavor: t3.medium
  nodeGroups:
    - name: worker
      flavor: t3.medium
      min: 1
      max: 1
  # Leaves what there is when something goes wrong, so that you can look at it.
  onFailure: keep
