# Who may do what through the server. See docs/reference/access.md.
# yaml-language-server: $schema=../../docs/reference/access.schema.json
grants:
  - groups: [platform]
    role: admin
  - groups: [shop]
    role: operator
    labels:
      team: shop
    kubernetesGroups: [shop]
  - users: [sam@example.com]
    role: viewer
    clusters: [shop-staging]
  - users: [eve@example.com]
    role: auditor
