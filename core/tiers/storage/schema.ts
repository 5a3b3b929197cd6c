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

const VOLUME_EFFECT = "nothing: Applies when `mayReplace` recreates a data node";

const MAX_SIZE_GIB = 16384;

const DISK_PATTERN = /^\/dev\/disk\/by-id\/\w[\w.:@+=-]*$/;

const NFS_EXPORT_PATTERN = /^[A-Za-z0-9][A-Za-z0-9.-]*:\/[\w.@+=/-]*$/;

export const storageSchema = section("a map that describes the shared storage", "{ size: 50 }", {
  nfs: patternStringSchema(NFS_EXPORT_PATTERN, "an NFS export, as HOST:/PATH", "nas.example.com:/export/acme")
    .optional()
    .register(docs, {
      description: "[Your own NFS export](storage.md#use-your-own-nfs-server), instead of storage servers",
      limits: "a host name or an IPv4 address; NFS version 4; no other key under `storage`",
      effect: "refused: Unless [no folder is shared](storage.md#move-the-files-to-other-storage)",
    }),
  size: wholeNumber("a size in GiB", 1, MAX_SIZE_GIB, 50).optional().register(docs, {
    description: "The size of each volume, in GiB",
    default: "**required** without `nfs`",
    limits: "can only grow",
    effect: "reload",
  }),
  disk: perDatacenterSchema(
    patternStringSchema(DISK_PATTERN, "the path of a disk in /dev/disk/by-id", "/dev/disk/by-id/virtio-shared"),
  )
    .optional()
    .register(docs, {
      description: "The [empty disk](storage.md#on-dedicated-hosts) of each data node, optionally per datacenter",
      default: "**required** on dedicated hosts, without `nfs`",
      limits: "a path in `/dev/disk/by-id`; only on dedicated hosts",
      effect: "refused: Except when the host is reinstalled",
    }),
  datacenters: listOf(text("the name of a datacenter", "dc1"), "two datacenters", "[dc1, dc2]")
    .optional()
    .register(docs, {
      description: "The two datacenters that store the data. The third datacenter gets the quorum node",
      default: "the keys of `disk`, or else the two datacenters with the lowest slots, excluding a witness",
      limits: "not a witness",
      effect: "refused: Change the datacenter's zone instead",
    }),
  ...buildServerSchemaFields(),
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
    effect: "reload",
  }),
}).optional();
