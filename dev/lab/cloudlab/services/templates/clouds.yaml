# Made by `lab up`. export OS_CLIENT_CONFIG_FILE=<this file> OS_CLOUD=lab-dev
clouds:
${clouds}
