# Rails reads the host, the database name and the credentials from DATABASE_URL.
production:
  adapter: mysql2
  encoding: utf8mb4
  pool: 12 # one connection per Puma thread
