clouds:
  PCP-ABC-dc3-a:
    auth: &auth
      auth_url: https://api.example.com/identity/v3
      username: PCU-ABC
      password: 's3cret#1'
      project_name: PCP-ABC
      project_domain_name: default
      user_domain_name: default
    region_name: dc3-a
  PCP-ABC-dc4-a:
    auth:
      <<: *auth
      username: PCU-DEF
    region_name: dc4-a
