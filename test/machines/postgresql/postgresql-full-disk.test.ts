import { testFullDisks } from "../harness/fullDiskSuite.ts";

testFullDisks({
  engine: "postgresql",
  folders: ["/var/lib/postgresql", "/var/lib/etcd"],
  listDaemons: "pgrep -x 'etcd|patroni' && pgrep -f ': [c]heckpointer'",
  superuser: "runuser -u postgres -- psql -v ON_ERROR_STOP=1 app",
  insertRows: (count) => `INSERT INTO big (words) SELECT repeat('x', 1000) FROM generate_series(1, ${count})`,
  hugeSort: "SELECT count(*) FROM (SELECT n || repeat('x', 1000) FROM generate_series(1, 3000000) n ORDER BY 1) sorted",
  override: "SET default_transaction_read_only = off",
  tableSize: "SELECT pg_total_relation_size('big') / 1048576",
  refusal: /in a read-only transaction/,
});
