# shellcheck shell=bash disable=SC2034
# The releases that belong together. A change here makes a new toolchain beside the old one.
pulumi_version=3.281.0
pulumi_minimum=3.274.0     # also in Pulumi.yaml, which says why
plugins="openstack:3.15.2 command:1.2.1"
go_minimum=1.27.0          # what the modules' go.mod asks for
go_version=1.27.5          # what is fetched where Go is missing or older
