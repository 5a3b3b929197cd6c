# expect: storage.backup | a cluster with `storage.nfs` has none
# expect: storage.nfs | is not an NFS export
# expect: storage.size | a cluster with `storage.nfs` has none
config:
  ha-cluster:storage: { nfs: "nas:/my files", size: 10, backup: true }
