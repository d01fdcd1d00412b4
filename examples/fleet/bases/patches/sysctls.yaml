machine:
  sysctls:
    fs.inotify.max_user_instances: "8192"
