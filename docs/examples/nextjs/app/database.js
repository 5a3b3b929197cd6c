import { createPool } from "mysql2/promise";

let pool;

// Connects on first use, because the build imports this file too.
export function database() {
  return (pool ??= createPool(process.env.DATABASE_URL));
}
