# This is a clouds.yaml file, as the dashboard offers it. The password was added.
clouds:
  openstack:
    auth:
      auth_url: https://keystone.example.com:5000
      username: "ada"
      password: "s3cret pass"
      project_id: 0123456789abcdef0123456789abcdef
      project_name: "demo"
      user_domain_name: "Default"
    regions:
    - ZH
    - LS
    interface: "public"
    identity_api_version: 3
