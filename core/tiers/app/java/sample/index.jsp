<%--
The sample application: shows who answered, for whom, and that the database keeps what it is given.

    GET  /              this server, the client as the load balancer saw it, and a row written and read back
    POST /rows/TOKEN    writes a row (PUT as well); once more is harmless
    GET  /rows/TOKEN    reads it, through whichever server; 404 when there is none
    GET  /healthz       200 while this server works

/healthz leaves the database out on purpose: a load balancer that asks it would take every application server away at once when
the database stutters.
--%><%@ page contentType="application/json; charset=UTF-8" session="false" trimDirectiveWhitespaces="true"
import="java.io.IOException,java.nio.file.*,java.sql.*,java.util.UUID" %><%!
static final boolean POSTGRESQL = "postgresql".equals(System.getenv("DATABASE_ENGINE"));
static final String NO_SUCH_TABLE = POSTGRESQL ? "42P01" : "42S02";

interface Work { String[] with(Connection database) throws SQLException; }

static String env(String name) { return System.getenv(name); }

// Read for each connection: the file is exchanged while this runs.
static String password() throws SQLException {
    if (env("DATABASE_PASSWORD_FILE") == null) return env("DATABASE_PASSWORD");
    try {
        return Files.readString(Path.of(env("DATABASE_PASSWORD_FILE"))).strip();
    } catch (IOException error) {
        throw new SQLException(error);
    }
}

static Connection connect() throws SQLException {
    String where = env("DATABASE_HOST") + ":" + env("DATABASE_PORT") + "/" + env("DATABASE_NAME");
    String url = POSTGRESQL ? "jdbc:postgresql://" + where + "?connectTimeout=2&socketTimeout=4"
        : "jdbc:mariadb://" + where + "?connectTimeout=2000&socketTimeout=4000";
    if (env("DATABASE_CA_FILE") != null) url += (POSTGRESQL ? "&sslmode=verify-full&sslrootcert=" : "&useSsl=true&serverSslCert=") + env("DATABASE_CA_FILE");
    Connection database = DriverManager.getConnection(url, env("DATABASE_USER"), password());
    if (POSTGRESQL) return database;
    // A read sees every write that was confirmed before, through whichever node (Galera: causality check).
    try (Statement statement = database.createStatement()) { statement.execute("SET SESSION wsrep_sync_wait = 1"); }
    return database;
}

/** What the work returns of a fresh connection; tried three times, so it must bear a repetition. */
static String[] withDatabase(Work work) throws SQLException {
    for (int attempt = 1; ; attempt++) {
        try (Connection database = connect()) {
            try {
                return work.with(database);
            } catch (SQLException error) {
                if (!NO_SUCH_TABLE.equals(error.getSQLState())) throw error;
                createTable(database);
                return work.with(database);
            }
        } catch (SQLException error) {
            if (attempt == 3) throw error;
        }
    }
}

static void createTable(Connection database) throws SQLException {
    try (Statement statement = database.createStatement()) {
        statement.execute("CREATE TABLE IF NOT EXISTS ha_cluster_rows ("
            + "token VARCHAR(64) " + (POSTGRESQL ? "" : "CHARACTER SET ascii COLLATE ascii_bin") + " PRIMARY KEY, server VARCHAR(255) NOT NULL,"
            + "datacenter VARCHAR(255) NOT NULL, written TIMESTAMP(3) NOT NULL DEFAULT CURRENT_TIMESTAMP(3),"
            + (POSTGRESQL ? "UNIQUE (written, token))" : "KEY (written)) CHARACTER SET utf8mb4"));
    }
}

static void write(Connection database, String token) throws SQLException {
    forgetOldRows(database);
    try (PreparedStatement statement = database.prepareStatement(
            "INSERT INTO ha_cluster_rows (token, server, datacenter) VALUES (?, ?, ?)"
            + (POSTGRESQL ? " ON CONFLICT (token) DO UPDATE SET server = EXCLUDED.server, datacenter = EXCLUDED.datacenter"
                : " ON DUPLICATE KEY UPDATE server = VALUES(server), datacenter = VALUES(datacenter)"))) {
        statement.setString(1, token);
        statement.setString(2, env("SERVER_NAME"));
        statement.setString(3, env("DATACENTER"));
        statement.execute();
    }
}

/** Token, server, datacenter, time, and the database that said so. */
static String[] read(Connection database, String token) throws SQLException {
    try (PreparedStatement statement = database.prepareStatement(
            "SELECT token, server, datacenter, CONCAT(written), " + (POSTGRESQL ? "host(inet_server_addr())" : "@@hostname")
            + " FROM ha_cluster_rows WHERE token = ?")) {
        statement.setString(1, token);
        ResultSet rows = statement.executeQuery();
        if (!rows.next()) return null;
        return new String[] { rows.getString(1), rows.getString(2), rows.getString(3), rows.getString(4), rows.getString(5) };
    }
}

/** Anybody may write, and shall not fill the disks: now and then rows go that are not among the newest 100,000. */
static void forgetOldRows(Connection database) throws SQLException {
    if (Math.random() >= 0.01) return;
    try (Statement find = database.createStatement();
            PreparedStatement forget = database.prepareStatement("DELETE FROM ha_cluster_rows WHERE token = ?")) {
        ResultSet old = find.executeQuery("SELECT token FROM ha_cluster_rows ORDER BY written DESC LIMIT 1000 OFFSET 100000");
        while (old.next()) {
            forget.setString(1, old.getString(1));
            forget.addBatch();
        }
        forget.executeBatch();
    }
}

static String text(String value) {
    if (value == null) return "null";
    StringBuilder quoted = new StringBuilder("\"");
    for (char letter : value.toCharArray()) {
        if (letter == '"' || letter == '\\') quoted.append('\\').append(letter);
        else if (letter < ' ') quoted.append(String.format("\\u%04x", (int) letter));
        else quoted.append(letter);
    }
    return quoted.append('"').toString();
}

static String shown(String[] row) {
    return "{\"token\":" + text(row[0]) + ",\"writtenBy\":{\"server\":" + text(row[1]) + ",\"datacenter\":" + text(row[2])
        + "},\"writtenAt\":" + text(row[3]) + ",\"database\":" + text(row[4]) + "}";
}
%><%
String server = "\"server\":" + text(env("SERVER_NAME")) + ",\"datacenter\":" + text(env("DATACENTER"));
String path = request.getRequestURI();
response.setHeader("Cache-Control", "no-store");
try {
    if (path.equals("/healthz")) {
        out.print("{" + server + "}");
    } else if (path.equals("/")) {
        String token = "visit-" + UUID.randomUUID();
        String[] row = withDatabase(database -> { write(database, token); return read(database, token); });
        out.print("{" + server + ",\"client\":{\"realIp\":" + text(request.getRemoteAddr()) + ",\"forwardedFor\":"
            + text(request.getHeader("X-Forwarded-For")) + ",\"forwardedProto\":" + text(request.getHeader("X-Forwarded-Proto"))
            + "},\"database\":{\"server\":" + text(row[4]) + ",\"written\":" + text(token) + ",\"read\":" + text(row[0]) + "}}");
    } else if (!path.matches("/rows/[^/]+")) {
        response.setStatus(404);
        out.print("{\"error\":\"no such page\"}");
    } else if (!path.matches("/rows/[A-Za-z0-9._-]{1,64}")) {
        response.setStatus(400);
        out.print("{\"error\":\"a token has 1 to 64 letters, digits, dots, dashes or underscores\"}");
    } else {
        String token = path.substring("/rows/".length());
        boolean writes = request.getMethod().equals("POST") || request.getMethod().equals("PUT");
        String[] row = withDatabase(database -> { if (writes) write(database, token); return read(database, token); });
        response.setStatus(row == null ? 404 : writes ? 201 : 200);
        out.print(row == null ? "{\"error\":\"no such row\",\"token\":" + text(token) + "}" : "{" + server + ",\"row\":" + shown(row) + "}");
    }
} catch (SQLException error) {
    // The client learns that the database is away, the journal learns why.
    application.log("database: " + error.getMessage());
    response.setStatus(503);
    out.print("{" + server + ",\"error\":\"the database does not answer; try again in a few seconds\"}");
}
%>
