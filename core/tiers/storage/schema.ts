import { buildServerSchemaFields } from "../../base/serverFields.ts";
import {
  booleanSchema,
  docs,
  listOf,
  patternStringSchema,
  perDatacenterSchema,
  section,
  text,
  wholeNumber,
} from "../../base/fields.ts";

const VOLUME_EFFECT =
  "nothing: Existing volumes keep their setting. A data node that `mayReplace` recreates gets a new volume with the new setting, and copies the data from the other data node";

const MAX_SIZE_GIB = 16384;

const DISK_PATTERN = /^\/dev\/disk\/by-id\/\w[\w.:@+=-]*$/;

const NFS_EXPORT_PATTERN = /^[A-Za-z0-9][A-Za-z0-9.-]*:\/[\w.@+=/-]*$/;

export const storageSchema = section("a map that describes the shared storage", "{ size: 50 }", {
  nfs: patternStringSchema(NFS_EXPORT_PATTERN, "an NFS export, as HOST:/PATH", "nas.example.com:/export/acme")
    .optional()
    .register(docs, {
      description: "[Your own NFS export](storage.md#use-your-own-nfs-server), instead of storage servers",
      limits: "a host name or an IPv4 address; NFS version 4; no other key under `storage`",
      effect:
        "refused: The export can change only while no group has shared folders, and no files are copied. See [Move the files to other storage](storage.md#move-the-files-to-other-storage)",
    }),
  size: wholeNumber("a size in GiB", 1, MAX_SIZE_GIB, 50).optional().register(docs, {
    description:
      "The size of each of the two Cinder volumes, in GiB. On dedicated hosts, the size that each `disk` must at least have",
    default: "**required** without `nfs`",
    limits: "can only grow",
    effect:
      "reload: The volumes and the file system grow while they are in use. A smaller size is refused. On dedicated hosts, enlarge both disks first",
  }),
  disk: perDatacenterSchema(
    patternStringSchema(DISK_PATTERN, "the path of a disk in /dev/disk/by-id", "/dev/disk/by-id/virtio-shared"),
  )
    .optional()
    .register(docs, {
      description: "The [empty disk](storage.md#on-dedicated-hosts) of each data node, optionally per datacenter",
      default: "**required** on dedicated hosts, without `nfs`",
      limits: "a path in `/dev/disk/by-id`; only on dedicated hosts",
      effect:
        "refused: A data node gets another disk only when its host is [reinstalled](storage.md#on-dedicated-hosts)",
    }),
  datacenters: listOf(text("the name of a datacenter", "dc1"), "two datacenters", "[dc1, dc2]")
    .optional()
    .register(docs, {
      description: "The two datacenters that store the data. The third datacenter gets the quorum node",
      default: "the keys of `disk`, or else the two datacenters with the lowest slots, excluding a witness",
      limits: "not a witness; cannot be changed after creation",
      effect:
        "refused: To move a data node, change its datacenter's `availabilityZone` and list the server in `mayReplace`",
    }),
  ...buildServerSchemaFields("the storage servers", {
    resizing:
      "Servers are resized one at a time. Access to shared folders pauses while NFS moves to the other data node",
  }),
  volumeType: text("the name of a volume type", "ssd").optional().register(docs, {
    description: "The Cinder volume type",
    default: "the cloud's default type",
    effect: VOLUME_EFFECT,
  }),
  volumeZone: perDatacenterSchema(text("the name of a Cinder zone", "nova")).optional().register(docs, {
    description: "The Cinder availability zone, optionally per datacenter",
    default: "the datacenter's `availabilityZone`",
    effect: VOLUME_EFFECT,
  }),
  backup: booleanSchema().optional().register(docs, {
    description: "Whether the shared folders are backed up",
    default: "`true` with `backup`",
    limits: "needs `backup`",
    effect: "reload: Turning backups off does not delete existing backups",
  }),
}).optional();
