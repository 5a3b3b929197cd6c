import { testFullDisks } from "../harness/fullDiskSuite.ts";

testFullDisks({
  engine: "galera",
  folders: ["/var/lib/mysql"],
  listDaemons: "pgrep -x mariadbd",
  superuser: "mariadb app",
  insertRows: (count) => `INSERT INTO big (words) SELECT REPEAT('x', 1000) FROM seq_1_to_${count}`,
  hugeSort: "SELECT COUNT(*) FROM (SELECT DISTINCT CONCAT(seq, REPEAT('x', 5000)) FROM seq_1_to_3000000) sorted",
  override: "SET SESSION TRANSACTION READ WRITE",
  refusal: /ERROR 1290/,
});
