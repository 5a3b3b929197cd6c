# expect: storage.disk | applies only to dedicated hosts
# expect: storage.disk.dc2 | is not the path of a disk in /dev/disk/by-id
config:
  ha-cluster:storage: { size: 10, disk: { dc1: /dev/disk/by-id/virtio-shared, dc2: /dev/sdb } }
