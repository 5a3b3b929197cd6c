  lab-${project}:
    region_name: ${region}
    identity_api_version: 3
    auth:
      auth_url: ${keystone_url}
      username: ${project}
      password: ${password}
      project_name: ${project}
      user_domain_name: Default
      project_domain_name: Default
