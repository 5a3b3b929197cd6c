/**
 * Renders the PHP class `DatabaseSessions`, which stores sessions in the group's database. It has a connection of its
 * own, so the application's transactions don't affect it. session-login.sh provides its variables.
 *
 * The table and the derivation of its keys are a stored format. Every value in the SQL is a number or hexadecimal.
 *
 * @param group keeps apart the sessions of groups that share a database
 */
export function renderSessionHandler(group: string): string {
  return String.raw`
// There is no updateTimestamp(). PHP would keep calling it after the application has registered its own six callbacks.
final class DatabaseSessions implements \SessionHandlerInterface
{
    /** Long enough for the database to fail over. */
    private const RETRY_SECONDS = 30;

    private ?\PDO $database = null;
    private ?string $savePath = null;
    private ?\Throwable $validationError = null;
    // The loaded session. Its data is null if it is new, expired or destroyed.
    private ?string $id = null;
    private string $key;
    private ?string $data;
    private int $expires;

    public static function getSetting(string $name): string
    {
        return (string) getenv("HA_SESSIONS_$name", true);
    }

    public function open(string $path, string $name): bool
    {
        $this->savePath = $path;
        return true;
    }

    public function validateId(string $id): bool
    {
        // PHP keeps this callback too for the application's handler. Without it, PHP would accept every visitor's ID.
        if ($this->savePath === null) {
            $caller = debug_backtrace(DEBUG_BACKTRACE_IGNORE_ARGS, 2)[1]["function"] ?? "";
            return $caller !== "session_regenerate_id" && $caller !== "session_create_id";
        }
        if ($this->id !== null) return $id === $this->id;
        try {
            $this->load($id);
        } catch (\RuntimeException $error) {
            // PHP would replace the visitor's cookie if this failed, so read() fails instead.
            $this->validationError = $error;
            return true;
        }
        return $this->data !== null;
    }

    public function read(string $id): string
    {
        if ($this->validationError) throw $this->validationError;
        if ($id !== $this->id) $this->load($id);
        return $this->data ?? "";
    }

    public function write(string $id, string $data): bool
    {
        // Only strict mode needs to know that an empty session exists.
        $stored = $this->data ?? (filter_var(ini_get("session.use_strict_mode"), FILTER_VALIDATE_BOOL) ? null : "");
        if ($data !== $stored || ($this->data !== null && $this->expires < time() + self::getLifetime())) $this->store($data);
        return true;
    }

    /** The row stays without data until it expires, so that no server adopts an old file of this session. */
    public function destroy(string $id): bool
    {
        $this->store(null);
        return true;
    }

    /** Each row has its own expiry time, and store() deletes the expired ones. */
    public function gc(int $lifetime): int
    {
        return 0;
    }

    public function close(): bool
    {
        $this->database = $this->savePath = $this->id = $this->validationError = null;
        return true;
    }

    private static function isPostgresql(): bool
    {
        return self::getSetting("ENGINE") === "postgresql";
    }

    private static function getLifetime(): int
    {
        $seconds = (int) ini_get("session.gc_maxlifetime");
        return $seconds > 0 ? min($seconds, 2 ** 40) : 1440;
    }

    /** Locks a session and reads it. As with files, each save path has its own sessions, but in all releases the same. */
    private function load(string $id): void
    {
        $this->database = $this->id = null;
        $path = preg_replace("~/srv/app/(current|releases/[^/]+)~", "", $this->savePath);
        $this->key = hash("sha256", "${group}\0$path\0$id");
        // A Galera node that has just become the writer may still be applying the previous writer's transactions.
        $select = (self::isPostgresql() ? "" : "SET STATEMENT wsrep_sync_wait = 1 FOR ")
            . "SELECT data, expires FROM ha_cluster_sessions WHERE id = '$this->key'";
        [$this->data, $this->expires] = [null, 0];
        $row = $this->run($select);
        if (!$row && $this->adoptFile($id)) $row = $this->run($select);
        [$data, $expires] = $row ?: [null, 0];
        $this->expires = $expires;
        $this->data = $expires < time() ? null : (is_resource($data) ? stream_get_contents($data) : $data);
        $this->id = $id;
    }

    /** Moves a session from PHP's own file into the database. The save path has the form [DEPTH;[MODE;]]FOLDER. */
    private function adoptFile(string $id): bool
    {
        if (!preg_match('~^[a-zA-Z0-9,-]+$~D', $id)) return false;
        $parts = explode(";", $this->savePath, 3);
        $subfolders = chunk_split(substr($id, 0, isset($parts[1]) ? (int) $parts[0] : 0), 1, "/");
        $file = (end($parts) ?: sys_get_temp_dir()) . "/{$subfolders}sess_$id";
        $data = quietly(static fn () => is_writable($file) && filemtime($file) >= time() - self::getLifetime()
            ? file_get_contents($file) : "");
        if (!$data) return false;
        $this->store($data);
        quietly(static fn () => unlink($file));
        return true;
    }

    /** Writes the session and releases its lock. */
    private function store(?string $data): void
    {
        $now = time();
        // The margin spares most requests that change nothing a write.
        $expires = $now + self::getLifetime() + min(60, intdiv(self::getLifetime(), 10));
        [$literal, $onConflict, $new, $expired] = self::isPostgresql()
            ? ["decode('%s', 'hex')", "ON CONFLICT (id) DO UPDATE SET", "EXCLUDED.data",
                "id IN (SELECT id FROM ha_cluster_sessions WHERE expires < $now LIMIT 500 FOR UPDATE SKIP LOCKED)"]
            : ["x'%s'", "ON DUPLICATE KEY UPDATE", "VALUES(data)", "expires < $now ORDER BY expires LIMIT 500"];
        if ($this->expires === 0 && random_int(1, 20) === 1) $this->run("DELETE FROM ha_cluster_sessions WHERE $expired");
        // A request that has lost its lock in a failover must not undo a logout.
        if ($this->data !== null) $new = "CASE WHEN ha_cluster_sessions.data IS NOT NULL THEN $new END";
        $value = $data === null ? "NULL" : sprintf($literal, bin2hex($data));
        $change = $data !== null && $data === $this->data ? "" : ", data = $new";
        $this->run("INSERT INTO ha_cluster_sessions (id, data, expires) VALUES ('$this->key', $value, $expires)
            $onConflict expires = $expires$change" . (self::isPostgresql() ? "; COMMIT" : ""));
        $this->database = null;
    }

    /** Runs a statement under the session's lock, and returns its first row. After an error, connects and locks again. */
    private function run(string $statement): array|false
    {
        for ($deadline = null, $isTableMissing = false; ; ) {
            try {
                return quietly(function () use ($statement, $isTableMissing) {
                    $this->database ??= $this->connectAndLock($isTableMissing);
                    $result = $this->database->query($statement);
                    return $result->columnCount() ? $result->fetch(\PDO::FETCH_NUM) : false;
                });
            } catch (\PDOException $error) {
                $this->database = null;
                $isTableMissing = in_array($error->getCode(), ["42S02", "42P01"], true);
                if ($deadline) usleep(250000);
                if (time() > ($deadline ??= time() + self::RETRY_SECONDS)) {
                    throw new \RuntimeException("Cannot use the table ha_cluster_sessions, which holds PHP's sessions: "
                        . "{$error->getMessage()}. Check the database with ha-cluster verify.");
                }
            }
        }
    }

    /**
     * The lock ends with the PDO object, even after a fatal error: PDO closes the connection to MariaDB, and rolls back
     * on the one to PostgreSQL. That one is persistent if possible, because opening it costs more than most pages.
     */
    private function connectAndLock(bool $createsTable): \PDO
    {
        [$host, $port, $name, $user, $password, $passwordFile, $ca] =
            array_map(self::getSetting(...), ["HOST", "PORT", "NAME", "USER", "PASSWORD", "PASSWORD_FILE", "CA_FILE"]);
        if ($passwordFile) $password = trim(file_get_contents($passwordFile));
        $address = "host=$host;port=$port;dbname=$name";
        $options = [\PDO::ATTR_TIMEOUT => 5, \PDO::ATTR_EMULATE_PREPARES => true];
        if (self::isPostgresql()) {
            $tls = $ca ? ";sslmode=verify-full;sslrootcert=$ca" : "";
            $options[\PDO::ATTR_PERSISTENT] = self::getSetting("POOL");
            $database = new \PDO("pgsql:$address$tls", $user, $password, $options);
            if ($createsTable) {
                $database->exec("CREATE TABLE IF NOT EXISTS ha_cluster_sessions (id text PRIMARY KEY, data bytea, expires bigint NOT NULL);
                    CREATE INDEX IF NOT EXISTS ha_cluster_sessions_expires ON ha_cluster_sessions (expires)");
            }
            $database->exec("BEGIN ISOLATION LEVEL READ COMMITTED; SET LOCAL statement_timeout = 0; SET LOCAL lock_timeout = 0;
                SET LOCAL idle_in_transaction_session_timeout = 0; SELECT pg_advisory_xact_lock(" . hexdec(substr($this->key, 0, 15)) . ")");
            return $database;
        }
        $database = new \PDO("mysql:$address", $user, $password, $options + ($ca ? [\PDO::MYSQL_ATTR_SSL_CA => $ca] : []));
        if ($createsTable) {
            $database->exec("CREATE TABLE IF NOT EXISTS ha_cluster_sessions (id char(64) CHARACTER SET ascii PRIMARY KEY,
                data longblob, expires bigint NOT NULL, KEY (expires)) ENGINE = InnoDB");
        }
        if (!$database->query("SELECT GET_LOCK('$this->key', 3600)")->fetchColumn()) throw new \PDOException("the session is locked");
        return $database;
    }
}
`;
}
