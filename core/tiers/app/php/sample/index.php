<?php
/*
 * The sample application: shows who answered, for whom, and that the database keeps what it is given.
 *
 *     GET  /              this server, the client as the load balancer saw it, and a row written and read back
 *     POST /rows/TOKEN    writes a row (PUT as well); once more is harmless
 *     GET  /rows/TOKEN    reads it, through whichever server; 404 when there is none
 *     GET  /healthz       200 while this server works
 *
 * /healthz leaves the database out on purpose: a load balancer that asks it would take every application server away at once when
 * the database stutters.
 *
 * Environment, of which a web server's own SERVER_NAME hides ours unless getenv() is told to look there alone: SERVER_NAME, DATACENTER, DATABASE_HOST, DATABASE_PORT, DATABASE_NAME, DATABASE_USER, DATABASE_PASSWORD or DATABASE_PASSWORD_FILE; DATABASE_ENGINE where it is not MariaDB, DATABASE_CA_FILE for TLS.
 */
declare(strict_types=1);

define('POSTGRESQL', getenv('DATABASE_ENGINE') === 'postgresql');
const NO_SUCH_TABLE = ['42S02', '42P01'];

function connect(): PDO
{
    $where = sprintf('host=%s;port=%d;dbname=%s', getenv('DATABASE_HOST'), getenv('DATABASE_PORT'), getenv('DATABASE_NAME'));
    ini_set('mysqlnd.net_read_timeout', '4');
    $ca = getenv('DATABASE_CA_FILE');
    $database = new PDO(
        POSTGRESQL ? "pgsql:$where;tcp_user_timeout=4000" . ($ca ? ";sslmode=verify-full;sslrootcert=$ca" : '') : "mysql:$where",
        getenv('DATABASE_USER'),
        getenv('DATABASE_PASSWORD') ?: trim(file_get_contents(getenv('DATABASE_PASSWORD_FILE'))),
        [PDO::ATTR_TIMEOUT => 2] + ($ca && !POSTGRESQL ? [PDO::MYSQL_ATTR_SSL_CA => $ca] : []),
    );
    if (!POSTGRESQL) {
        /* A read sees every write that was confirmed before, through whichever node (Galera: causality check). */
        $database->exec('SET SESSION wsrep_sync_wait = 1');
    }
    return $database;
}

/** What $work returns of a fresh connection; tried three times, so it must bear a repetition. */
function with_database(callable $work): mixed
{
    for ($attempt = 1, $missing = false; ; $attempt++) {
        try {
            $database = connect();
            if ($missing) {
                create_table($database);
            }
            return $work($database);
        } catch (PDOException $error) {
            if ($attempt === 3) {
                throw $error;
            }
            $missing = in_array($error->getCode(), NO_SUCH_TABLE, true);
        }
    }
}

function create_table(PDO $database): void
{
    [$ascii, $index, $charset] = POSTGRESQL
        ? ['', 'UNIQUE (written, token)', '']
        : ['CHARACTER SET ascii COLLATE ascii_bin', 'KEY (written)', 'CHARACTER SET utf8mb4'];
    $database->exec("CREATE TABLE IF NOT EXISTS ha_cluster_rows (
        token VARCHAR(64) $ascii PRIMARY KEY,
        server VARCHAR(255) NOT NULL,
        datacenter VARCHAR(255) NOT NULL,
        written TIMESTAMP(3) NOT NULL DEFAULT CURRENT_TIMESTAMP(3),
        $index
    ) $charset");
}

function write_row(PDO $database, string $token): void
{
    forget_old_rows($database);
    $again = POSTGRESQL
        ? 'ON CONFLICT (token) DO UPDATE SET server = EXCLUDED.server, datacenter = EXCLUDED.datacenter'
        : 'ON DUPLICATE KEY UPDATE server = VALUES(server), datacenter = VALUES(datacenter)';
    $database
        ->prepare("INSERT INTO ha_cluster_rows (token, server, datacenter) VALUES (?, ?, ?) $again")
        ->execute([$token, getenv('SERVER_NAME', true), getenv('DATACENTER')]);
}

function read_row(PDO $database, string $token): ?array
{
    $host = POSTGRESQL ? 'host(inet_server_addr())' : '@@hostname';
    $rows = $database->prepare("SELECT token, server, datacenter, written, $host AS host FROM ha_cluster_rows WHERE token = ?");
    $rows->execute([$token]);
    $row = $rows->fetch();
    return $row === false ? null : [
        'token' => $row['token'],
        'writtenBy' => ['server' => $row['server'], 'datacenter' => $row['datacenter']],
        'writtenAt' => $row['written'],
        'database' => $row['host'],
    ];
}

/** Anybody may write, and shall not fill the disks: now and then rows go that are not among the newest 100,000. */
function forget_old_rows(PDO $database): void
{
    if (random_int(1, 100) > 1) {
        return;
    }
    $old = $database->query('SELECT token FROM ha_cluster_rows ORDER BY written DESC LIMIT 1000 OFFSET 100000')->fetchAll(PDO::FETCH_COLUMN);
    if ($old) {
        $database->prepare('DELETE FROM ha_cluster_rows WHERE token IN (?' . str_repeat(', ?', count($old) - 1) . ')')->execute($old);
    }
}

function answer(int $status, array $body): never
{
    http_response_code($status);
    header('Content-Type: application/json');
    header('Cache-Control: no-store');
    echo json_encode($body, JSON_UNESCAPED_SLASHES), "\n";
    exit;
}

$server = ['server' => getenv('SERVER_NAME', true), 'datacenter' => getenv('DATACENTER')];
$path = parse_url($_SERVER['REQUEST_URI'], PHP_URL_PATH);
$method = $_SERVER['REQUEST_METHOD'];

if ($path === '/healthz') {
    answer(200, $server);
}
try {
    if ($path === '/') {
        $token = 'visit-' . bin2hex(random_bytes(16));
        $row = with_database(function (PDO $database) use ($token): ?array {
            write_row($database, $token);
            return read_row($database, $token);
        });
        answer(200, $server + [
            'client' => [
                'realIp' => $_SERVER['REMOTE_ADDR'],
                'forwardedFor' => $_SERVER['HTTP_X_FORWARDED_FOR'] ?? null,
                'forwardedProto' => $_SERVER['HTTP_X_FORWARDED_PROTO'] ?? null,
            ],
            'database' => ['server' => $row['database'], 'written' => $token, 'read' => $row['token']],
        ]);
    }
    if (!preg_match('~^/rows/([^/]+)$~', $path, $matches)) {
        answer(404, ['error' => 'no such page']);
    }
    $token = rawurldecode($matches[1]);
    if (!preg_match('~^[A-Za-z0-9._-]{1,64}$~D', $token)) {
        answer(400, ['error' => 'a token has 1 to 64 letters, digits, dots, dashes or underscores']);
    }
    if ($method === 'POST' || $method === 'PUT') {
        $row = with_database(function (PDO $database) use ($token): ?array {
            write_row($database, $token);
            return read_row($database, $token);
        });
        answer(201, $server + ['row' => $row]);
    }
    $row = with_database(fn (PDO $database): ?array => read_row($database, $token));
    answer($row === null ? 404 : 200, $row === null ? ['error' => 'no such row', 'token' => $token] : $server + ['row' => $row]);
} catch (PDOException $error) {
    /* The client learns that the database is away, the journal learns why. */
    error_log('database: ' . $error->getMessage());
    answer(503, $server + ['error' => 'the database does not answer; try again in a few seconds']);
}
