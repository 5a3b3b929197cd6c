# shellcheck shell=bash disable=SC2034
# The pinned tool versions. After any change to this file, the toolchain is installed again in a new folder.
pulumi_version=3.278.0
pulumi_minimum=3.274.0     # must match Pulumi.yaml, which gives the reason
plugins="openstack:3.15.2 command:1.2.1"
go_minimum=1.26.6          # required by the modules' go.mod files
go_version=1.26.8          # downloaded if Go is missing or too old
